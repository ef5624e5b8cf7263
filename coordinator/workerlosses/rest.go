package workerlosses

import (
	"slices"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/poolhealth"
	"gavel/internal/display"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// A machine that is too slow or too small would win the next build too, and fail again. So a worker is advised to rest
// after a run that only it ended at a limit. The worker follows the advice with build.RestingLimit. Its fine stays,
// because a feigned failure would otherwise be cheap.
//
// A failure shows only when its build settles, and in a burst a worker wins many builds before then. So after a rest the
// worker is on probation: it also rests while it has an unsettled build.

const (
	// firstRest is the length of a worker's first rest. Each further rest is twice as long, up to longestRest.
	firstRest   = 10 * time.Minute
	longestRest = time.Hour
	// restForgotten is how long after the end of a rest the next one counts as the first again.
	restForgotten = 24 * time.Hour
	// probationBuilds is how many builds a worker must finish after a rest, one at a time.
	probationBuilds = 10
	// awayShare lets at most a quarter of a pool's parties be away after a rest begins. A buyer can craft builds that fail
	// only on a rival's machine, and must not get to choose the validators in that way.
	awayShare = 4
)

// rest is a worker's newest rest.
type rest struct {
	Build           build.ID
	Pool, Platform  string // of the build
	Status          build.Status
	Millis          int64
	UntilWallMillis int64
	Finished        int // builds since the rest's end, up to probationBuilds
}

func (r *rest) lasts(wallMillis int64) bool { return r != nil && wallMillis < r.UntilWallMillis }

func (r *rest) forgotten(wallMillis int64) bool {
	return r == nil || wallMillis > r.UntilWallMillis+restForgotten.Milliseconds()
}

func (r *rest) onProbation(wallMillis int64) bool {
	return !r.forgotten(wallMillis) && !r.lasts(wallMillis) && r.Finished < probationBuilds
}

// nextMillis returns the length of a rest that follows r and begins at the given time. r may be nil.
func (r *rest) nextMillis(wallMillis int64) int64 {
	if r.forgotten(wallMillis) {
		return firstRest.Milliseconds()
	}
	return min(2*r.Millis, longestRest.Milliseconds())
}

// aloneAtLimit returns a run of the only worker that hit a limit in a build that other workers finished, or nil.
func aloneAtLimit(b *build.Build) (alone *build.Attempt) {
	finished := false
	for i := range b.Attempts {
		switch a := &b.Attempts[i]; {
		case a.State != build.AttemptOpened && a.State != build.AttemptLimited:
		case !a.Opening.Summary.Status.ResourceLimit():
			finished = finished || a.Result() == b.Delivered
		case alone != nil && alone.Worker != a.Worker:
			return nil
		default:
			alone = a
		}
	}
	if !finished || !b.Delivers {
		return nil
	}
	return alone
}

// beginRests records the rests that follow from the builds which an entry has settled. The caller holds b.mu.
func (b *Book) beginRests(st *raftfsm.State, a *raftfsm.Applied) {
	for _, t := range a.Transcripts {
		settled, ok := st.Build(t.Build)
		if !ok {
			continue
		}
		b.countFinished(st, settled, a.WallMillis)
		run := aloneAtLimit(settled)
		if run == nil {
			continue
		}
		last := b.restOf(run.Worker)
		if last.lasts(a.WallMillis) { // the worker had this build before its rest began
			continue
		}
		next := &rest{Build: settled.ID, Pool: settled.Terms.Pool, Platform: settled.Terms.Platform, Status: run.Opening.Summary.Status, Millis: last.nextMillis(a.WallMillis)}
		next.UntilWallMillis = a.WallMillis + next.Millis
		if b.canSpare(st, run.Worker, next, a.WallMillis) {
			b.account(st, run.Worker).Rest = next
		}
	}
}

// countFinished counts a settled build for each worker on probation that has run it to its end. The caller holds b.mu.
func (b *Book) countFinished(st *raftfsm.State, settled *build.Build, wallMillis int64) {
	finished := map[build.ID]bool{}
	for i := range settled.Attempts {
		a := &settled.Attempts[i]
		if a.State == build.AttemptOpened && !a.Opening.Summary.Status.ResourceLimit() && b.restOf(a.Worker).onProbation(wallMillis) {
			finished[a.Worker] = true
		}
	}
	for worker := range finished {
		next := *b.restOf(worker)
		next.Finished++
		b.account(st, worker).Rest = &next
	}
}

// hasUnsettled reports whether a worker has a run in a build that has not settled.
func hasUnsettled(st *raftfsm.State, worker build.ID) bool {
	return slices.ContainsFunc(st.Live(), func(b *build.Build) bool {
		return slices.ContainsFunc(b.Attempts, func(a build.Attempt) bool { return a.Worker == worker })
	})
}

// restOf returns a worker's newest rest, or nil. The caller holds b.mu.
func (b *Book) restOf(worker build.ID) *rest {
	if own := b.saved.Workers[keyOf(worker)]; own != nil {
		return own.Rest
	}
	return nil
}

// canSpare reports whether the pool of the failed build and the worker's own pool can do without the worker. A leased
// worker never rests, because it must serve the holder of its lease. The caller holds b.mu.
func (b *Book) canSpare(st *raftfsm.State, worker build.ID, r *rest, wallMillis int64) bool {
	w, ok := st.Worker(worker)
	if !ok || w.LeasedTo != (build.ID{}) {
		return false
	}
	for _, name := range slices.Compact([]string{r.Pool, w.Pool}) {
		pool, ok := st.Pool(name)
		if closed, _ := st.PoolStanding(name); name != r.Pool && (!ok || closed || pool.Lane == build.LaneHouse) {
			continue
		}
		if !ok || pool.Lane == build.LaneHouse { // a private pool has suspensions instead
			return false
		}
		all, working := b.partiesWithout(st, pool, worker, r.onProbation(wallMillis), wallMillis)
		if (all-working)*awayShare > all || working < pool.LeastDomains(buildterms.DefaultValidators) {
			return false
		}
		t, err := poolhealth.OrdinaryTerms(st, pool)
		if err != nil {
			return false
		}
		t.Platform = r.Platform
		if after := st.ProspectAfter(build.Departure{Worker: worker}, t); after.Obstacle.Code != build.Done {
			return false
		}
	}
	return true
}

// partiesWithout counts a pool's independent parties, and the parties that still take work while a worker rests. A party
// that has been gone for longer than longestRest is not counted, or old records would prevent every rest.
//
// Others on probation count as away only if the worker is on probation too, so that a full rest goes first.
func (b *Book) partiesWithout(st *raftfsm.State, pool *build.Pool, worker build.ID, probation bool, wallMillis int64) (all, working int) {
	works, parties := poolhealth.Working(st, pool), map[string]bool{}
	for _, w := range st.Workers() {
		p := st.Presence(w.ID)
		if !w.In(pool) || poolhealth.Removed(st, w) || p.Gone && st.Now()-p.Since > longestRest.Milliseconds() {
			continue
		}
		party := w.DomainIn(pool)
		away := w.ID == worker || b.restOf(w.ID).lasts(wallMillis) || probation && st.Rests(w.ID)
		parties[party] = parties[party] || works(w) && !away
	}
	for _, works := range parties {
		if works {
			working++
		}
	}
	return len(parties), working
}

// Rest returns the rest that a worker should take at the given time, or nil. A rest on probation has no length.
//
// A rest is interrupted while the worker's pool cannot do without it. It does not begin while a batch pool has allotted
// builds to the worker, because the worker would be fined for them.
func (b *Book) Rest(st *raftfsm.State, worker build.ID, now time.Time) *gavelv1.Rest {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.restOf(worker)
	waits := r.onProbation(now.UnixMilli()) && hasUnsettled(st, worker)
	if !waits && !r.lasts(now.UnixMilli()) || b.saved.Recovery != st.Rosters().RecoveryID(st.Cluster()) || !b.canSpare(st, worker, r, now.UnixMilli()) {
		return nil
	}
	allotted := func(of *build.Build) bool { return of.State == build.Queued && of.Allotted == worker }
	if (waits || !st.Rests(worker)) && slices.ContainsFunc(st.Builds(), allotted) {
		return nil
	}
	advice := &gavelv1.Rest{Build: slices.Clone(r.Build[:]), Reason: limitReason(r.Status)}
	if !waits {
		advice.Millis, advice.UntilWallMillis = r.Millis, r.UntilWallMillis
	}
	return advice
}

// limitReason says which limit a worker's run has hit.
func limitReason(s build.Status) string {
	return "its run hit " + display.LimitOf(s.String()) + ", and other runs did not"
}
