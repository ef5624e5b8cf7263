package coordinator

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"gavel/internal/base/retry"
	"gavel/internal/node/daemon"
)

// startProgress holds a description of the startup step that the node is currently in.
type startProgress struct{ step atomic.Pointer[string] }

func (s *startProgress) setStep(step string) { s.step.Store(&step) }

// reportStart regularly reports the current startup step to the log and to the host program, so that systemd keeps
// waiting. The reports end when stop is called.
func (n *node) reportStart() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	n.starting.setStep("it opens its files")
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
