package pipeline_test

import (
	"slices"
	"sync"
	"testing"
)

// Actions that are in the cache run again, with the same results, and short ones share shifts.
func TestRepeat(t *testing.T) {
	onFarm(t, nil, func(r *rig) {
		calls := r.beginAll(jobs("a", 40, short))
		r.right(calls...)
		r.restart()
		before := len(r.farm.Builds())
		var all sync.WaitGroup
		for _, c := range calls {
			all.Go(func() {
				of := c.Of.Action
				again, err := r.Repeat(r.life, c.Of.Blobs[of.Digest], c.Of.Blobs[of.Command], "")
				if err != nil || slices.Equal(again.Build.Id, c.Build.Id) || !slices.Equal(again.Manifest.Bytes(), c.Manifest.Bytes()) {
					r.Errorf("%s was not built again with the same result: %v", c.job.Name, err)
				}
			})
		}
		all.Wait()
		if len(r.farm.Builds())-before > len(calls)/4 {
			r.Errorf("%d short actions took %d builds", len(calls), len(r.farm.Builds())-before)
		}
	})
}
