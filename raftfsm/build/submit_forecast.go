package build

import "slices"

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
}

// Prospect asks the rules of Acceptable about terms. It changes nothing.
func (e *Env) Prospect(t *Terms) Prospect {
	if out := e.checkTerms(t); out.Code != Done {
		return Prospect{Obstacle: out}
	}
	f, out := e.Field(t, ID{}, "", e.wholeStake)
	p := Prospect{Obstacle: out, WaitMillis: min(e.patience(t, "", out), t.DeadlineMillis-e.Now)}
	p.Domains, p.Suspended = e.countDomains(&f)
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
