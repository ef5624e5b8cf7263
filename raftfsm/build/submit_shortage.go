package build

import (
	"fmt"
	"slices"

	"gavel/internal/base/plural"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/draw"
)

// A pool takes a build for which it has too few workers, if enough workers may come (RuleBuildsAwaitWorkers).

// ReasonNoWorkers is the Reason of a build that expired while it waited for enough workers.
const ReasonNoWorkers = "too few workers came in time: start some (gavel worker list shows them), and submit it again"

// Outlook describes the workers that may still join a pool or return to it.
type Outlook struct {
	Away       []*Worker // that have stopped, are sick or are drained, and may come back
	Places     []Places  // that reusable invitations have beside them
	Empty      bool      // the pool has no worker on record, so nobody knows which platforms will come
	WaitMillis int64     // how long a build waits for them
}

// Places is the number of further workers that a reusable invitation still admits for an operator.
type Places struct {
	Operator string
	Free     int
}

// fits reports whether a worker has the platform and the machine kind that t asks for, and does not belong to the
// requester's operator. In a pool with prices its machine must also be large enough.
func (e *Env) fits(w *Worker, t *Terms, operator string) bool {
	if n := needOf(e.Rules, t); n != (Need{}) && !e.house() && !e.Sandbox(w.ID).Room.Holds(n) {
		return false
	}
	return e.runs(w, t.Platform) && e.ofKind(w, t.Kind) && (operator == "" || w.Operator != operator)
}

// waitForWorkersMillis returns how long a build may wait for more workers to arrive. The argument `refusal` says why
// the build cannot begin now. The result is 0 if the cause is not a lack of workers, or if too few workers are expected
// to come.
func (e *Env) waitForWorkersMillis(t *Terms, operator string, refusal Outcome) int64 {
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
	add(slices.DeleteFunc(slices.Clone(e.Workers()), func(w *Worker) bool { return w.Absent || w.Draining || !e.supportsProfile(w, e.Profile, t.Platform) }))
	if enough() {
		return 0
	}
	add(o.Away)
	architecture, assigned := SplitKind(t.Kind)
	foreign := architecture != "" && e.poolArchitecture() != "" && architecture != e.poolArchitecture()
	for _, p := range o.Places {
		switch {
		case assigned != "" || foreign || p.Operator == operator || refusal.Code == CodePlatform && !o.Empty:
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

// awaitWorkers gives a new build an earlier deadline if its pool has too few workers, so that it waits only a limited
// time for more.
func (b *Build) awaitWorkers(e *Env) {
	if e.Outlook == nil || b.State != Queued {
		return
	}
	if o := e.Outlook(); len(o.Away)+len(o.Places) == 0 {
		return
	}
	out := e.servable(&b.Terms, b.Requester, b.Operator)
	if wait := e.waitForWorkersMillis(&b.Terms, b.Operator, out); wait > 0 {
		b.Deadline = min(b.Deadline, e.Now+wait)
	}
}

// LacksWorkers reports whether a queued build cannot begin, because too few workers of its pool take work.
func (b *Build) LacksWorkers(e *Env) bool { return b.State == Queued && !e.kindField(b).ok }

// AwaitsWorkers reports whether the build's pool had too few workers when the build was submitted, and still has too
// few. The build stays in the queue meanwhile.
func (b *Build) AwaitsWorkers(e *Env) bool {
	return b.Rules.Has(RuleBuildsAwaitWorkers) && b.Deadline < b.Terms.DeadlineMillis && b.LacksWorkers(e)
}

// endWaitForWorkers is called when a build has waited for more workers for as long as it may. If the pool still has too
// few, the build expires. Otherwise the build stays in the queue, until the deadline in its terms. The result is false
// if the build was not waiting for workers.
func (b *Build) endWaitForWorkers(e *Env) bool {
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

// LeastDomains returns the minimum number of independent parties (domains) for a build with the given number of
// validators. A pool with prices also needs parties for a panel.
func (p *Pool) LeastDomains(validators uint32) int {
	if p.Lane == LaneHouse {
		return 1 + int(validators)
	}
	return 1 + int(validators) + leastPanel
}

// maxLacking is the highest number of further sellers that sellersLacking considers.
const maxLacking = 64

// sellersLacking says how many sellers a market lacks, if it has too few for a build with any terms. Otherwise it returns
// "", and other terms may help. A seller counts if one of its workers is among the members, has stake and does not rest.
func (e *Env) sellersLacking(rules Rules, members []*Worker, stake stakeOf) string {
	if !rules.Has(RuleSellersCounted) || e.house() {
		return ""
	}
	sellers := e.fieldOf(slices.DeleteFunc(slices.Clone(members), func(w *Worker) bool { return stake(w) <= RestingLimit })).Domains
	for needed := sellers; needed <= sellers+maxLacking; needed++ {
		others, validators := needed-1, min(needed-1-leastPanel, MaxSeats) // the most validators give the best odds
		if validators < 1 || !auction.AcceptableOdds(auction.Colluders(uint64(e.Params.GammaPPM), others), validators, others, uint64(e.Params.PMaxPPM)) {
			continue
		}
		if needed == sellers {
			break
		}
		return fmt.Sprintf("the market lacks %s: a build needs workers with stake from %d independent %ss, and pool %q has %d",
			plural.Count(needed-sellers, "seller"), needed, e.Pool.Domain, e.Pool.Name, sellers)
	}
	return ""
}

// RunsLeftPPM returns the expected number of runs that a build without a verdict still needs, in millionths. It uses
// only public data about the build, so it reveals nothing about hidden validators. Rebuilds that wait for idle time are
// not counted.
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
