package provenancesigner

import (
	"math/rand/v2"
	"slices"
	"testing"

	"gavel/internal/proof/cirun"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/provenance"
	"gavel/raftfsm/build"
)

func TestWhichJobIsNamed(t *testing.T) {
	caller, last := build.ID{1}, lineage.Step{Row: 1}
	ranked := []*provenance.Job{
		{Run: &cirun.Run{Commit: "asked", Isolated: true, IssuedUnix: 9}},
		{Run: &cirun.Run{Account: caller, IssuedUnix: 8}, Cached: true},
		{Run: &cirun.Run{Protected: true, IssuedUnix: 7}, Cached: true},
		{Run: &cirun.Run{IssuedUnix: 6}, Step: last},
		{Run: &cirun.Run{IssuedUnix: 5}},
		{Run: &cirun.Run{IssuedUnix: 3}, Cached: true},
		{Run: &cirun.Run{IssuedUnix: 4}, Cached: true},
		{Run: &cirun.Run{Isolated: true, Protected: true}, Step: last},
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for i, want := range ranked {
		jobs := slices.Clone(ranked[i:])
		rng.Shuffle(len(jobs), func(a, b int) { jobs[a], jobs[b] = jobs[b], jobs[a] })
		if got := bestJob(jobs, caller, "asked", last); got != want {
			t.Errorf("job %d is named before job %d", slices.Index(ranked, got), i)
		}
	}
}
