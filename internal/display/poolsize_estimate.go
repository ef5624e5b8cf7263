package display

import (
	"bytes"
	"fmt"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
)

// EstimateLoss returns a warning if a pool would fall below its minimum size without the given worker, and otherwise
// "". It is a fallback for coordinators of earlier releases, which give no such forecast. It only counts machines or
// operators, and ignores stakes, tools and profiles.
func EstimateLoss(pool *gavelv1.Pool, all []*gavelv1.Worker, worker []byte) string {
	least := panel
	if pool.Lane == build.LaneHouse.String() {
		least = 1 + UsualValidators
	}
	if pool.Closed || int(pool.Domains) != least {
		return ""
	}
	working := slices.DeleteFunc(slices.Clone(all), func(w *gavelv1.Worker) bool {
		return w.Absent || w.Draining || len(w.Platforms) == 0 || w.Pool != pool.Name && w.Pool != pool.Shares
	})
	at := slices.IndexFunc(working, func(w *gavelv1.Worker) bool { return bytes.Equal(w.Id, worker) })
	if at < 0 {
		return ""
	}
	domainOf := (*gavelv1.Worker).GetOperator
	if pool.Domain == build.DomainMachine.String() {
		domainOf = (*gavelv1.Worker).GetMachine
	}
	leaving := working[at]
	if slices.ContainsFunc(working, func(w *gavelv1.Worker) bool { return w != leaving && domainOf(w) == domainOf(leaving) }) {
		return ""
	}
	return fmt.Sprintf("pool %s probably falls below its minimum: it then counts %s, and a build with %d validators needs %d", pool.Name, words.Count(least-1, pool.Domain), UsualValidators, least)
}
