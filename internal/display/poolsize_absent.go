package display

import (
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// AwaitsAbsent reports whether a pool's absent workers are worth waiting for: the pool has some, and with them it has
// enough workers for a builder and its validators.
func AwaitsAbsent(all []*gavelv1.Worker, pool *gavelv1.Pool, t *build.Terms) bool {
	members := slices.DeleteFunc(slices.Clone(all), func(w *gavelv1.Worker) bool {
		return w.Draining || w.Pool != pool.GetName() && w.Pool != pool.GetShares()
	})
	return len(members) > int(t.Validators) && slices.ContainsFunc(members, (*gavelv1.Worker).GetAbsent)
}
