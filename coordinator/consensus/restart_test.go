package consensus

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestARestartWaitsOnceAndNotForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var unrenewed bool
		fresh := func() *restart { return &restart{unrenewed: func() bool { return unrenewed }} }
		want := func(r *restart, waits bool, when string) {
			t.Helper()
			if r.pausesTime() != waits {
				t.Errorf("%s: waits is %v, want %v", when, !waits, waits)
			}
		}

		r := fresh()
		want(r, true, "the log is not replayed")
		time.Sleep(time.Hour)
		unrenewed = true
		r.replayed.Store(true)
		want(r, true, "the log has an assignment")
		time.Sleep(restartTimeout - time.Millisecond)
		want(r, true, "just before the limit")
		time.Sleep(time.Millisecond)
		want(r, false, "the worker has not come back")

		r = fresh()
		r.replayed.Store(true)
		unrenewed = false
		want(r, false, "all workers are back")
		unrenewed = true
		want(r, false, "a later assignment grows old")

		r = fresh()
		r.followed.Store(true)
		want(r, false, "another coordinator led before")
	})
}

// Ticks add no time after a restart of the whole cluster until the assignments are renewed. A mere change
// of leader does not wait for that.
func TestFarmTimeWaitsForWorkersAfterARestart(t *testing.T) {
	c := newCluster(t, 3)
	ctx := testContext(t)
	var unrenewed atomic.Bool
	c.unrenewed = unrenewed.Load
	// ticks waits for three more ticks, and returns the most time that one of them has added.
	ticks := func(n *Node) (maximum int64) {
		t.Helper()
		f, from := c.fsms[n.config.Name], -1
		f.setPending(true)
		err := f.wait(ctx, func(s fakeState) bool {
			if from < 0 {
				from = len(s.Elapsed)
			}
			maximum = slices.Max(append([]int64{0}, s.Elapsed[from:]...))
			return len(s.Elapsed) >= from+3
		})
		if err != nil {
			t.Fatal(err)
		}
		return maximum
	}

	unrenewed.Store(true)
	c.start()
	leader, _ := c.leader(ctx)
	if added := ticks(leader); added != 0 {
		t.Errorf("a tick added %d ms before the workers were back", added)
	}
	unrenewed.Store(false)
	if ticks(leader) == 0 {
		t.Error("farm time stands still although the workers are back")
	}

	unrenewed.Store(true)
	c.stop(leader.config.Name)
	leader, _ = c.leader(ctx)
	if ticks(leader) == 0 {
		t.Error("farm time stands still after a change of leader")
	}
}
