package build

import (
	"slices"

	"gavel/raftfsm/escrow"
)

// Prospect is what would become of terms that were submitted now, by a requester who has the credits and owns no
// worker. It is no part of the farm state.
type Prospect struct {
	// Obstacle says why the build could not begin. Its code is Done if the build only needs a free worker.
	Obstacle Outcome
	// WaitMillis is how long the build would wait for the obstacle to go. It is 0 if the obstacle refuses the build.
	WaitMillis int64
	// Leased says that all eligible workers are leased, and build only for their holders.
	Leased bool
	// Domains counts the domains from which the builder, the validators and a panel would come. If classes of tools
	// build apart, it counts the smallest. Suspended of these domains have only suspended workers.
	Domains, Suspended int
	// AcrossClasses says that no class of tools is large enough, so the build would be compared across classes.
	AcrossClasses bool
}

// Departure is a change that takes a worker out of its pools. The zero value changes nothing.
type Departure struct {
	Worker ID
	// Unstaked, if above 0, is the stake that the worker withdraws. Otherwise the worker takes no more work.
	Unstaked escrow.Credits
}

// Suppose makes an environment that is only read look as it would after the departure. The farm state stays as it is.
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
	}
}

// drained returns a list of workers in which a draining copy stands for the departing worker.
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

// Prospect asks the rules of Acceptable about terms. It changes nothing.
func (e *Env) Prospect(t *Terms) Prospect {
	if out := e.checkTerms(t); out.Code != Done {
		return Prospect{Obstacle: out}
	}
	f, out := e.Field(t, ID{}, "", e.wholeStake)
	p := Prospect{Obstacle: out, WaitMillis: min(e.patience(t, "", out), t.DeadlineMillis-e.Now)}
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

// countDomains returns the counts of a Prospect.
func (e *Env) countDomains(f *Field) (all, suspended int) {
	if len(f.Classes.Of) < 2 || f.Classes.across() {
		return f.Domains, f.Domains - e.trustedDomains(f.Eligible)
	}
	classes, sizes := f.classSizes(func(int) bool { return true })
	_, trusted := f.classSizes(func(i int) bool { return !e.suspended(f.Eligible[i].Worker) })
	smallest := slices.MinFunc(classes, func(a, b string) int { return trusted[a] - trusted[b] })
	return sizes[smallest], sizes[smallest] - trusted[smallest]
}
