package build

import (
	"slices"

	"gavel/raftfsm/draw"
)

// A pool takes a build for which it has too few workers, if enough workers may come (RuleBuildsAwaitWorkers).

// ReasonNoWorkers is the Reason of a build that has waited for workers in vain.
const ReasonNoWorkers = "too few workers came in time: start some (gavel worker list shows them), and submit it again"

// Outlook says which workers a pool may get.
type Outlook struct {
	Away       []*Worker // that have stopped or are sick, and may come back
	Places     []Places  // that reusable invitations have beside them
	Empty      bool      // the pool has no worker on record, so nobody knows which platforms will come
	WaitMillis int64     // how long a build waits for them
}

// Places is how many more workers of an operator an invitation admits.
type Places struct {
	Operator string
	Free     int
}

// fits says that a worker has the platform and the kind for terms, and is not of the requester's operator.
func (e *Env) fits(w *Worker, t *Terms, operator string) bool {
	return w.Offers(t.Platform) && e.ofKind(w, t.Kind) && (operator == "" || w.Operator != operator)
}

// patience is how long terms whose field was refused may wait for workers. It is 0 if more workers would not help,
// or if too few are expected.
func (e *Env) patience(t *Terms, operator string, refusal Outcome) int64 {
	if e.Outlook == nil || refusal.Code != CodeTooFew && refusal.Code != CodePlatform {
		return 0
	}
	o, domains, more := e.Outlook(), map[string]bool{}, 0
	enough := func() bool {
		_, out := e.requiredStake(e.Rules, t, len(domains)+more, fullMargin)
		return out.Code == Done
	}
	add := func(workers []*Worker) {
		for _, w := range workers {
			if e.fits(w, t, operator) {
				domains[w.DomainIn(e.Pool)] = true
			}
		}
	}
	add(slices.DeleteFunc(slices.Clone(e.Workers()), func(w *Worker) bool { return w.Absent || w.Draining || !e.gives(w, e.Profile, t.Platform) }))
	if enough() {
		return 0
	}
	add(o.Away)
	for _, p := range o.Places {
		switch {
		case t.Kind != "" || p.Operator == operator || refusal.Code == CodePlatform && !o.Empty:
		case e.Pool.Domain == DomainMachine:
			more += p.Free
		default:
			domains[p.Operator] = true
		}
	}
	if !enough() {
		return 0
	}
	return o.WaitMillis
}

// awaitWorkers gives a new build an earlier deadline if its pool has too few workers.
func (b *Build) awaitWorkers(e *Env) {
	if e.Outlook == nil || b.State != Queued {
		return
	}
	out := e.servable(&b.Terms, b.Requester, b.Operator)
	if wait := e.patience(&b.Terms, b.Operator, out); wait > 0 {
		b.Deadline = min(b.Deadline, e.Now+wait)
	}
}

// LacksWorkers says that a queued build cannot begin, because too few workers of its pool take work.
func (b *Build) LacksWorkers(e *Env) bool { return b.State == Queued && !e.kindField(b).ok }

// AwaitsWorkers says that a build has lacked workers since its submission. It stays in the queue meanwhile.
func (b *Build) AwaitsWorkers(e *Env) bool {
	return b.Rules.Has(RuleBuildsAwaitWorkers) && b.Deadline < b.Terms.DeadlineMillis && b.LacksWorkers(e)
}

// endPatience acts at the earlier deadline. If the workers have come, the build waits for its turn as any other.
func (b *Build) endPatience(e *Env) bool {
	switch {
	case !b.Rules.Has(RuleBuildsAwaitWorkers) || e.Now >= b.Terms.DeadlineMillis:
		return false
	case b.LacksWorkers(e):
		b.conclude(e, Expired, ReasonNoWorkers)
	default:
		b.Deadline = b.Terms.DeadlineMillis
	}
	return true
}

// LeastDomains is how many domains a build with so many validators needs at least. A pool with prices needs a panel too.
func (p *Pool) LeastDomains(validators uint32) int {
	if p.Lane == LaneHouse {
		return 1 + int(validators)
	}
	return 1 + int(validators) + leastPanel
}

// RunsLeftPPM is how many runs a build without a verdict is expected to need, in millionths. It follows from what
// everybody sees of the build, so it tells nothing about hidden seats. Rebuilds that wait for idle time need none.
func (b *Build) RunsLeftPPM() uint64 {
	rebuilds := uint64(b.Terms.Validators) * uint64(b.Terms.SamplePPM)
	if b.Terms.Provisional && !b.Due {
		rebuilds = 0
	}
	if builder := b.Builder(); builder == nil || builder.Active() {
		return draw.PPM + rebuilds
	}
	return rebuilds
}
