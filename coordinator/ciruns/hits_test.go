package ciruns

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"gavel/cas/disk"
	"gavel/internal/proof/cirun"
	"gavel/internal/testkit/kvtest"
	"gavel/internal/testkit/mirrortest"
	"gavel/raftfsm/build"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Each coordinator knows the hits that any has given, although one of them has lost its rows, or does not answer.
func TestAllCoordinatorsKnowAllHits(t *testing.T) {
	kept, err := disk.Open(t.TempDir(), disk.Options{})
	check(t, err)
	defer kept.Close()
	runs := Runs{kept}
	var jobs [2]build.ID
	for i, commit := range []string{"a", "b"} {
		jobs[i], err = runs.Put(t.Context(), &cirun.Run{Commit: commit})
		check(t, err)
	}
	synctest.Test(t, func(t *testing.T) {
		nodes, writers := mirrortest.New(t, 3), []build.ID{{1}, {2}, {3}}
		var all []*Hits
		for i, n := range nodes {
			all = append(all, OpenHits(HitsConfig{
				DB: kvtest.Open(t), Mirror: n.Mirror, Runs: runs, Self: writers[i], Writers: func() []build.ID { return writers }, Log: slog.New(slog.DiscardHandler),
			}))
		}
		rng, want := rand.New(rand.NewPCG(1, 2)), map[[2]int]bool{}
		for round := range 12 {
			h, job, row := all[rng.IntN(3)], rng.IntN(2), rng.IntN(20)
			if round == 8 {
				check(t, h.lists.set.Table.Sweep(t.Context(), time.Now().Add(time.Hour), nil))
			}
			h.Note(jobs[job], build.ID{9}, row)
			want[[2]int{job, row}] = true
			check(t, h.Flush(t.Context()))
			synctest.Wait()
		}
		all[0].Note(jobs[0], build.ID{8}, -1)
		stopped, stop := context.WithCancel(t.Context())
		stop()
		all[0].Run(stopped) // it writes the last hits
		nodes[0].Stopped.Store(true)
		for job, commit := range []string{"a", "b"} {
			got, err := all[1].Of(t.Context(), jobs[job])
			check(t, err)
			for row := range 20 {
				if got(build.ID{9}, row) != want[[2]int{job, row}] || got(build.ID{8}, -1) != (job == 0) {
					t.Errorf("job %d, row %d: got %v, and the last hit %v", job, row, got(build.ID{9}, row), got(build.ID{8}, -1))
				}
			}
			if of, err := all[2].JobsOf(t.Context(), commit); err != nil || len(of) != 1 || of[0] != jobs[job] {
				t.Errorf("commit %s has the jobs %x: %v", commit, of, err)
			}
		}
	})
}

func TestHitsGoWithTheEvidenceOfProofs(t *testing.T) {
	kept, err := disk.Open(t.TempDir(), disk.Options{})
	check(t, err)
	defer kept.Close()
	job, err := Runs{kept}.Put(t.Context(), &cirun.Run{Commit: "a"})
	check(t, err)
	h := OpenHits(HitsConfig{DB: kvtest.Open(t), Runs: Runs{kept}, Writers: func() []build.ID { return []build.ID{{}} }})
	h.Note(job, build.ID{9}, -1)
	check(t, h.Flush(t.Context()))
	for _, hours := range []time.Duration{47, 49} {
		check(t, h.Sweep(t.Context(), time.Now().Add((hours-48)*time.Hour)))
		if got, err := h.Of(t.Context(), job); err != nil || got(build.ID{9}, -1) != (hours < 48) {
			t.Errorf("after %d hours the hit is known: %v (%v)", hours, got(build.ID{9}, -1), err)
		}
	}
}
