package worker

import (
	"testing"
	"time"
)

// A worker needs up to 3 s to leave a coordinator whose machine has vanished. A third of a timeout of
// 4.5 s would leave no more than that.
func TestHeartbeatsLeaveTimeForAnOutage(t *testing.T) {
	const ms = time.Millisecond
	for timeout, want := range map[time.Duration]time.Duration{
		0: 10 * ms, 3000 * ms: 1000 * ms, 4500 * ms: 1200 * ms, 5000 * ms: 5000 * ms / 3, time.Minute: 20 * time.Second,
	} {
		if got := beatEvery(timeout); got != want {
			t.Errorf("a lease of %v is renewed every %v, want %v", timeout, got, want)
		}
	}
}
