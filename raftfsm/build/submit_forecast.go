package build

import (
	"slices"

	"gavel/raftfsm/escrow"
)

// Prospect predicts what would happen to a build if it were submitted now, by a requester that has enough credits and
// owns no worker. It is not part of the farm state.
type Prospect struct {
	// Obstacle is the reason why the build could not begin. Its code is Done if the build only needs a free worker.
	Obstacle Outcome
	// WaitMillis is how long the build would wait for the obstacle to disappear. It is 0 if the build would be refused at
	// once.
	WaitMillis int64
	// Leased is true if all eligible workers are leased, and so build only for the holders of their leases.
	Leased bool
	// Domains is the number of independent parties (operators or machines) that could supply the build's workers. If the
	// build would use only workers with the same installed tools, Domains counts only the smallest such group.
	//
	// Suspended is how many of the counted parties have only suspended workers.
	Domains, Suspended int
	// AcrossClasses is true if no tool class is large enough, so that results from machines with different tools would be
	// compared.
	AcrossClasses bool
}

// Departure is a hypothetical change in which a worker stops working or withdraws stake. It is used to predict the
// effect on builds. The zero value changes nothing.
type Departure struct {
	Worker ID
	// Unstaked is the amount of stake that the worker would withdraw. If it is 0, the worker would stop taking work
	// instead.
	Unstaked escrow.Credits
	// Returns is true if the worker would only be drained, and not removed. It matters under RuleDrainedAwaited.
	Returns bool
}

// Suppose modifies the read-only Env e, so that it shows the farm as it would be after the departure. The farm state is
// not changed.
func (d Departure) Suppose(e *Env) {
	if d.Unstaked > 0 {
		unbonding := e.Unbonding
		e.Unbonding = func(worker ID) escrow.Credits {
			if worker == d.Worker {
				return unbonding(worker) + d.Unstaked
			}
			return unbonding(worker)
		}
	} else if d.Worker != (ID{}) {
		e.Workers, e.ByDomain = d.drained(e.Workers), d.drained(e.ByDomain)
		if w := e.Peek(d.Worker); w != nil && d.Returns && e.Rules.Has(RuleDrainedAwaited) {
			e.Outlook = awaiting(e.Outlook, w)
		}
	}
}

// DefaultWaitMillis is how long a build waits for stopped or drained workers to come back. If the pool has reusable
// invitations, their WaitMillis is used instead.
const DefaultWaitMillis = 10 * 60_000

// awaiting returns an Env.Outlook that also lists w among the workers that may come back.
func awaiting(outlook func() Outlook, w *Worker) func() Outlook {
	o := outlook()
	o.Away = append(o.Away, w)
	if len(o.Places) == 0 {
		o.WaitMillis = DefaultWaitMillis
	}
	return func() Outlook { return o }
}

// drained wraps a function that lists workers, so that the departing worker appears as draining. The real worker is not
// changed.
func (d Departure) drained(list func() []*Worker) func() []*Worker {
	workers := slices.Clone(list())
	for i, w := range workers {
		if w.ID == d.Worker {
			draining := *w
			draining.Draining = true
			workers[i] = &draining
		}
	}
	return func() []*Worker { return workers }
}

// Prospect predicts whether a build with terms t would be accepted and could begin, by the same rules as Acceptable. It
// changes nothing.
func (e *Env) Prospect(t *Terms) Prospect {
	if out := e.checkTerms(t); out.Code != Done {
		return Prospect{Obstacle: out}
	}
	f, out := e.Field(t, ID{}, "", e.wholeStake)
	p := Prospect{Obstacle: out, WaitMillis: min(e.waitForWorkersMillis(t, "", out), t.DeadlineMillis-e.Now)}
	p.Domains, p.Suspended = e.countDomains(&f)
	p.AcrossClasses = f.Classes.across()
	if out.Code != Done {
		return p
	}
	builders := slices.DeleteFunc(f.Eligible, func(c Candidate) bool {
		_, stands := e.Market.Rate(c.Worker)
		return e.Pool.Lane == LaneRate && !stands
	})
	if len(builders) == 0 {
		p.Obstacle, p.WaitMillis = Refuse(CodeTooFew, "no worker that could serve it has a rate in this pool yet"), t.DeadlineMillis-e.Now
		return p
	}
	p.Leased = !slices.ContainsFunc(builders, func(c Candidate) bool { return e.Peek(c.Worker).Serves(ID{}) })
	return p
}

// countDomains returns how many independent parties among the eligible workers f could serve a build, and how many of
// them have only suspended workers. If the build would stay among workers with the same installed tools, it counts only
// the smallest such group.
func (e *Env) countDomains(f *Field) (all, suspended int) {
	if len(f.Classes.Of) < 2 || f.Classes.across() {
		return f.Domains, f.Domains - e.trustedDomains(f.Eligible)
	}
	classes, sizes := f.classSizes(func(int) bool { return true })
	_, trusted := f.classSizes(func(i int) bool { return !e.suspended(f.Eligible[i].Worker) })
	smallest := slices.MinFunc(classes, func(a, b string) int { return trusted[a] - trusted[b] })
	return sizes[smallest], sizes[smallest] - trusted[smallest]
}
