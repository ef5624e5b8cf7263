package poolhealth

import (
	"slices"

	"gavel/internal/display"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// Removed reports whether a worker has left the farm. Its owner removes it by draining it with an empty offer.
func Removed(st *raftfsm.State, w *build.Worker) bool {
	p := st.Presence(w.ID)
	return p.Drains && len(w.Platforms) == 0 || p.Expired || st.KeyRevoked(w.ID)
}

// Drained reports whether builds wait for a worker because its owner or the admin has drained it.
func Drained(st *raftfsm.State, w *build.Worker) bool {
	p := st.Presence(w.ID)
	return (p.Drains || p.Held) && !Removed(st, w) && st.Rules().Has(build.RuleDrainedAwaited)
}

// Sick names the part of a worker that has failed. It returns "" for a healthy worker, and for a worker that has gone
// or was removed.
func Sick(st *raftfsm.State, w *build.Worker) string {
	switch p := st.Presence(w.ID); {
	case p.Gone || Removed(st, w):
		return ""
	case p.Sickness == build.Healthy && len(w.Platforms) == 0:
		return display.UnknownSickPart
	default:
		return p.Sickness.String()
	}
}

// Working returns a function that reports whether a worker accepts at least some builds of the pool. The function
// ignores a build's terms, so it does not check the worker's stake. That makes it cheap enough to call whenever the
// farm is described.
func Working(st *raftfsm.State, pool *build.Pool) func(*build.Worker) bool {
	profile, _ := st.Profile(pool.Name)
	return func(w *build.Worker) bool {
		if !w.In(pool) || w.Absent || w.Draining || AsksTooMuch(st, pool, w) {
			return false
		}
		stated := st.Sandbox(w.ID)
		return slices.ContainsFunc(w.Platforms, func(platform string) bool { return stated.Gives(profile, platform, pool.Lane) })
	}
}

// AsksTooMuch reports whether a spot pool leaves a worker out, because the worker's rate is above that of the validators.
func AsksTooMuch(st *raftfsm.State, pool *build.Pool, w *build.Worker) bool {
	rate := st.SpotRate(pool)
	return rate > 0 && st.StatedRate(w.ID) > rate
}
