package build

import (
	"slices"

	"gavel/raftfsm/escrow"
)

// This file has what RulesSecured changed of who pays whom: a requester always pays what an
// ordinary build costs, so nobody builds for less by making a rival look guilty, and long work
// and held stake have a price. docs/spec/PROTOCOL.md, 9.1, has the table.

// oddFine is the most that a validator or a panel seat is fined for a result that others do not
// have, as a multiple of the validator's fee: what the dispute costs the requester is then at
// most what it costs the author.
func (b *Build) oddFine() escrow.Credits {
	if !b.Rules.Has(RuleFineGrowsWithValidators) {
		return oddFees
	}
	return max(oddFees, (3*escrow.Credits(b.Terms.Validators)+2)/2)
}

// shareDispute raises fines so that they pay for rechecks and a full panel together, since RulesGuarded.
// A worker that starts a dispute alone then costs the requester nothing but time.
func (b *Build) shareDispute(e *Env, losses map[int]escrow.Credits) {
	if !b.Rules.Has(RuleFinesPayDispute) || b.Contest != nil || len(losses) == 0 {
		return
	}
	n := escrow.Credits(len(losses))
	for i := range b.Attempts {
		if loss, ok := losses[i]; ok && !b.oddTwice(&b.Attempts[i]) {
			losses[i] = max(loss, min(b.Stake, (b.Terms.leastStake(b.finedBy(e, &b.Attempts[i]), b.Rules)+n-1)/n))
		}
	}
}

// disputed says that a fee is owed only because results differed. Slashes and fines pay these
// fees; before RulesSecured they paid all.
func (b *Build) disputed(d *due) bool {
	return !b.Rules.Has(RuleRequesterAlwaysPays) || d.purpose == "recheck" || d.purpose == "panel"
}

// unearned is the price that the requester owes although the builder has not earned it. It pays
// what the dispute costs, and the rest goes to the treasury.
func (b *Build) unearned(e *Env) escrow.Credits {
	a := b.Builder()
	if !b.Rules.Has(RuleRequesterAlwaysPays) || e.house() || !b.Delivers || a == nil {
		return 0
	}
	if b.Verdict == NonDeterministic || b.Verdict == EnvironmentDependent {
		return b.bidPrice(e)
	}
	return max(0, b.earned(e, a))
}

// withheld is the fee for an upload that the builder owes, because it had the delivered result
// and left the upload to another worker. Nobody else pays for uploads: a fee from the requester
// would pay a builder and a validator that belong together for a claimed timeout.
func (b *Build) withheld(e *Env) escrow.Credits {
	a := b.Builder()
	if e.house() || a == nil || !b.leftUpload(a) {
		return 0
	}
	return min(b.Stake, b.finedBy(e, a).UploadFee)
}

// leftUpload says that a worker was asked for the delivered result and left the upload to another, who
// was asked after it. A validator or a panel seat then earns no fee.
func (b *Build) leftUpload(a *Attempt) bool {
	if !b.Rules.Has(RuleUploadIsWork) || !b.Delivers || !a.UploadTried || a.Stored {
		return false
	}
	after := false
	for _, i := range b.holders() {
		if after && b.Attempts[i].UploadTried {
			return true
		}
		after = after || &b.Attempts[i] == a
	}
	return false
}

// payBuilder moves what the builder is paid, or owes if price is negative, the fee for an upload
// that it withheld, and its fine if it lacked the bytes.
func (b *Build) payBuilder(e *Env, price, withheld escrow.Credits) {
	a := b.Builder()
	if price > 0 {
		b.pay(e, due{to: a.Worker, amount: price, purpose: "price"})
	}
	var parts []due
	if price < 0 {
		b.Payment = -min(-price, b.Stake-withheld)
		parts = append(parts, due{to: b.Requester, amount: -b.Payment, purpose: "failure"})
	}
	if withheld > 0 {
		parts = append(parts, due{to: b.Attempts[b.Uploader].Worker, amount: withheld, purpose: "upload"})
	}
	if a.LackedBytes {
		parts = append(parts, due{to: e.Treasury, amount: min(b.lackingFine(e, a), b.Stake+b.Payment-withheld), purpose: "fine"})
	}
	if len(parts) > 0 {
		b.post(e, &a.Hold, a.Worker, parts)
	}
}

const (
	// longMillis is for how long a build may run for one fee. A validator of a longer one earns
	// another fee for each such time that has begun.
	longMillis = 600_000
	// rentMillis is for how long a thousandth of the value at risk pays each whose stake it holds.
	rentMillis = 3_600_000
)

// workedMillis is the median of the times that builder and validators measured, each at most the farm
// time that passed from its start to its commitment. A clock alone cannot make a build long.
func (b *Build) workedMillis() int64 {
	var times []int64
	for _, a := range b.parties() {
		if a.State == AttemptOpened {
			times = append(times, min(max(0, a.Opening.FinishedWallMillis-a.Opening.StartedWallMillis), a.CommittedAt-a.StartedAt))
		}
	}
	return median(times)
}

// sitsUnstaked says that a worker sits without a stake of its own.
func (b *Build) sitsUnstaked(worker ID) bool {
	return slices.ContainsFunc(b.Unstaked, func(i uint32) bool { return b.Attempts[i].Worker == worker })
}

// mostSupplement keeps the sum of a build's supplements in range.
const mostSupplement = 1 << 50

// supplements lists what long work and held stake earn, beyond the given fees and the price. They
// are paid out of what is left of the budget. If that is too little, all get the same part.
func (b *Build) supplements(e *Env, fees []due, left escrow.Credits) []due {
	if !b.Rules.Has(RuleSupplements) || e.house() || b.Contest != nil {
		return nil
	}
	took := b.workedMillis()
	longer := escrow.Credits(max(1, (took+longMillis-1)/longMillis) - 1)
	if e.Pool.Lane == LaneRate { // it pays for time anyway, and nobody's report may enter their own rent
		took, longer = b.Terms.Size.Millis, 0
	}
	rent, err := b.Terms.ValueAtRisk.MulDivCeil(took/rentMillis+1, 1_000)
	must(err) // a day of the greatest value at risk is in range
	var all []due
	total := escrow.Credits(0)
	add := func(worker ID, round Round, more escrow.Credits) {
		if more = min(more, mostSupplement); more > 0 {
			all = append(all, due{to: worker, amount: more, purpose: "supplement", round: round})
			total += more
		}
	}
	if a := b.Builder(); a != nil && !a.Slashed && b.Delivers && b.Confirms(a) && !b.KeptBack {
		add(a.Worker, RoundFirst, rent)
	}
	for i := range fees {
		f := &fees[i]
		if f.purpose != seatPurposes[f.round] || f.to == e.Treasury {
			continue
		}
		held := rent
		if f.round == RoundRecheck || !b.Rules.Has(RuleSeatsLeaveHalf) && b.sitsUnstaked(f.to) { // a recheck's stake is held for the first round
			held = 0
		}
		add(f.to, f.round, longer*f.amount+held)
	}
	if total <= left {
		return all
	}
	for i := range all {
		all[i].amount, err = all[i].amount.MulDivFloor(int64(max(0, left)), int64(total))
		must(err)
	}
	return all
}
