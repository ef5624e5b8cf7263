package build

import (
	"slices"

	"gavel/raftfsm/escrow"
)

// Since RulesGuarded a build does not wait for ever for a cheap builder. Otherwise one decoy on the cheapest
// worker of a batch pool would stop all builds that are allotted to it. docs/spec/PROTOCOL.md, 10.3.

// overdueAt is when a build has waited for half of its time, or for ten minutes.
func (b *Build) overdueAt() int64 {
	return b.SubmittedAt + min((b.Terms.DeadlineMillis-b.SubmittedAt)/2, longMillis)
}

// free says that a worker can begin a build with this stake now.
func (b *Build) free(e *Env, worker ID, stake escrow.Credits) bool {
	w := e.Peek(worker)
	return w != nil && w.Idle() && w.Serves(b.Requester) && e.FreeStake(w) >= stake
}

// allottedUntil is how long a build waits for the worker to which it is allotted now. Being allotted
// counts as the award, so its own deadline no longer applies. It is taken back at most once, and only if
// an epoch is left in which to allot it again.
func (p *Epoch) allottedUntil(e *Env, b *Build) int64 {
	epoch := e.Pool.Batch.EpochMillis
	if until := max(b.overdueAt(), p.Deadline+epoch); b.Rules.Has(RuleOverdueMoves) && e.Now < b.overdueAt() && until+epoch < b.Terms.DeadlineMillis {
		return until
	}
	return p.Deadline + e.Params.MaxDeadlineMillis
}

// takeBack lets an allotted build wait again after its worker has not begun it in time. It returns false
// for a build that has expired.
func (b *Build) takeBack(e *Env) bool {
	if !b.Rules.Has(RuleOverdueMoves) || b.Allotted == (ID{}) || e.Now >= b.Terms.DeadlineMillis {
		return false
	}
	e.Market.unplace(e, b)
	b.withdraw(e)
	return true
}

// giveToFree allots an overdue build to the cheapest ask whose worker can begin it now. lots caches the
// lot of these asks for each kind of build, −1 for none.
func (p *Epoch) giveToFree(e *Env, b *Build, lots map[kind]int) bool {
	if !b.Rules.Has(RuleOverdueMoves) || e.Now < b.overdueAt() {
		return false
	}
	k := kindOf(b)
	lot, ok := lots[k]
	if !ok {
		f := e.kindField(b)
		free := slices.DeleteFunc(slices.Clone(f.Eligible), func(c Candidate) bool { return !b.free(e, c.Worker, f.Stake) })
		if lot, ok = p.lot(e, free); !ok {
			lot = -1
		}
		lots[k] = lot
	}
	return lot >= 0 && p.allotToCheapest(e, b, lot)
}
