package ability

import (
	"slices"

	"gavel/internal/protocol/sickness"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// Removed reports whether a worker has left the farm. Its owner removes it by draining it with an empty offer.
func Removed(st *raftfsm.State, w *build.Worker) bool {
	p := st.Presence(w.ID)
	return p.Drains && len(w.Platforms) == 0 || p.Expired || st.KeyRevoked(w.ID)
}

// Sick returns the part that has failed on a worker. It is "" for a healthy worker, and for one that has gone or was removed.
func Sick(st *raftfsm.State, w *build.Worker) string {
	switch p := st.Presence(w.ID); {
	case p.Gone || Removed(st, w):
		return ""
	case p.Sickness == build.Healthy && len(w.Platforms) == 0:
		return sickness.Unknown
	default:
		return p.Sickness.String()
	}
}

// Working returns a test for the workers that take some of a pool's builds. It does not look at the terms of a
// build, and so not at stakes. In return it is cheap enough for each description of the farm.
func Working(st *raftfsm.State, pool *build.Pool) func(*build.Worker) bool {
	profile, _ := st.Profile(pool.Name)
	return func(w *build.Worker) bool {
		if !w.In(pool) || w.Absent || w.Draining {
			return false
		}
		stated := st.Sandbox(w.ID)
		return slices.ContainsFunc(w.Platforms, func(platform string) bool { return stated.Gives(profile, platform, pool.Lane) })
	}
}
