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

const (
	// firstRest is the length of a worker's first rest. Each further rest is twice as long, up to longestRest.
	firstRest   = 10 * time.Minute
	longestRest = time.Hour
	// restForgotten is how long after the end of a rest the next one counts as the first again.
	restForgotten = 24 * time.Hour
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
}

func (r *rest) lasts(wallMillis int64) bool { return r != nil && wallMillis < r.UntilWallMillis }

// nextMillis returns the length of a rest that follows r and begins at the given time. r may be nil.
func (r *rest) nextMillis(wallMillis int64) int64 {
	if r == nil || wallMillis > r.UntilWallMillis+restForgotten.Milliseconds() {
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
		all, working := b.partiesWithout(st, pool, worker, wallMillis)
		if (all-working)*awayShare > all || working < pool.LeastDomains(buildterms.DefaultValidators) {
			return false
		}
		t, err := poolhealth.DefaultTerms(st, pool)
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
func (b *Book) partiesWithout(st *raftfsm.State, pool *build.Pool, worker build.ID, wallMillis int64) (all, working int) {
	works, parties := poolhealth.Working(st, pool), map[string]bool{}
	for _, w := range st.Workers() {
		p := st.Presence(w.ID)
		if !w.In(pool) || poolhealth.Removed(st, w) || p.Gone && st.Now()-p.Since > longestRest.Milliseconds() {
			continue
		}
		party := w.DomainIn(pool)
		parties[party] = parties[party] || w.ID != worker && works(w) && !b.restOf(w.ID).lasts(wallMillis)
	}
	for _, works := range parties {
		if works {
			working++
		}
	}
	return len(parties), working
}

// Rest returns the rest that a worker should take at the given time, or nil. A rest is interrupted while the worker's
// pool cannot do without it. It does not begin while a batch pool has allotted builds to the worker, because the
// worker would be fined for them.
func (b *Book) Rest(st *raftfsm.State, worker build.ID, now time.Time) *gavelv1.Rest {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.restOf(worker)
	if !r.lasts(now.UnixMilli()) || b.saved.Recovery != st.Rosters().RecoveryID(st.Cluster()) || !b.canSpare(st, worker, r, now.UnixMilli()) {
		return nil
	}
	allotted := func(of *build.Build) bool { return of.State == build.Queued && of.Allotted == worker }
	if !st.Rests(worker) && slices.ContainsFunc(st.Builds(), allotted) {
		return nil
	}
	return &gavelv1.Rest{Build: slices.Clone(r.Build[:]), Reason: limitReason(r.Status), Millis: r.Millis, UntilWallMillis: r.UntilWallMillis}
}

// limitReason says which limit a worker's run has hit.
func limitReason(s build.Status) string {
	return "its run hit " + display.LimitOf(s.String()) + ", and other runs did not"
}
