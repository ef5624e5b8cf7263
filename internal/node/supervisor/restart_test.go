package supervisor

import (
	"testing"
	"time"
)

func TestNodesThatKeepDyingWaitLonger(t *testing.T) {
	var pause time.Duration
	for _, want := range []time.Duration{time.Second, 2 * time.Second, 4 * time.Second} {
		if pause = pauseAfter(pause, 0); pause != want {
			t.Errorf("a pause of %v, want %v", pause, want)
		}
	}
	for range 20 {
		pause = pauseAfter(pause, time.Second)
	}
	if pause != longestPause {
		t.Errorf("after many deaths a pause of %v, want %v", pause, longestPause)
	}
	if got := pauseAfter(pause, time.Hour); got != 0 {
		t.Errorf("after an hour a pause of %v, want none", got)
	}
}
