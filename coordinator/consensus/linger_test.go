package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"gavel/raftfsm/build"
)

// The state here waits for three commands, as an auction waits for its bids.
func TestTheLeaderLingersOnlyWhileNothingWaits(t *testing.T) {
	const gap = lingerTime / 5
	for _, c := range []struct {
		name     string
		due      time.Duration
		arriving []int // the commands of the calls that follow the first, one call in each gap
		calls    int
		took     time.Duration
	}{
		{"the last command ends the wait", time.Second, []int{1, 1, 1}, 3, 2 * gap},
		{"a command that never comes", time.Second, []int{1}, 2, lingerTime},
		{"a barrier ends the wait", time.Second, []int{0, 1}, 2, gap},
		{"a call that does not fit ends the wait", time.Second, []int{build.MaxBatch}, 1, gap},
		{"a deadline is near", lingerTime, []int{1, 1}, 1, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &Node{ctx: t.Context(), calls: make(chan *call, 10), ticker: &ticker{due: func() time.Duration { return c.due }}}
			n.config.Unhurried = func(all []build.Command) bool { return len(all) < 3 }
			for i, count := range c.arriving {
				defer time.AfterFunc(time.Duration(i+1)*gap, func() { n.calls <- &call{commands: commands(count)} }).Stop()
			}
			began := time.Now()
			batch, _ := n.linger([]*call{{commands: commands(1)}})
			if took := time.Since(began); len(batch) != c.calls || took != c.took {
				t.Errorf("%s: %d calls after %v, want %d after %v", c.name, len(batch), took, c.calls, c.took)
			}
		})
	}
}

func TestTimeThatNoTickHasCountsTowardsTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := &ticker{due: func() time.Duration { return 300 * time.Millisecond }, last: time.Now(), owed: 200 * time.Millisecond}
		time.Sleep(90 * time.Millisecond)
		if left := clock.untilDue(); left != 10*time.Millisecond {
			t.Errorf("%v are left, want 10ms", left)
		}
	})
}

// A follower has several unhurried batches at the leader.
func TestOneBatchThatCommitsHidesNoOtherThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stall stallTimer
		stall.begin()
		stall.begin()
		stall.end(nil)
		time.Sleep(time.Minute)
		if got := stall.duration(); got != time.Minute {
			t.Errorf("the node has waited for %v, want a minute", got)
		}
		stall.end(nil)
		if got := stall.duration(); got != 0 {
			t.Errorf("the node still waits, for %v", got)
		}
	})
}
