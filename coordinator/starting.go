package coordinator

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"gavel/daemon"
	"gavel/internal/base/retry"
)

// starting is the step of its start that a node is in.
type starting struct{ step atomic.Pointer[string] }

func (s *starting) begin(step string) { s.step.Store(&step) }

// reportStart tells the log and the host regularly how far the start is, so that systemd keeps waiting. It does so
// until stop is called.
func (n *node) reportStart() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	n.starting.begin("it opens its files")
	began, done := time.Now(), make(chan struct{})
	go func() {
		defer close(done)
		for retry.Pause(ctx, startReportEvery) {
			step := *n.starting.step.Load()
			n.log.Info("still starting", "step", step)
			n.progress.Set(daemon.Starting, fmt.Sprintf("%s (after %v)", step, time.Since(began).Round(time.Second)))
		}
	}()
	return func() { cancel(); <-done }
}
