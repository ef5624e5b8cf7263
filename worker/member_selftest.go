package worker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// selfTest checks whether the container engine answers and the sandbox starts. It pings the engine regularly. It starts a
// test sandbox only when there is a doubt, because that costs as much as a short build. It is safe for concurrent use.
type selfTest struct {
	ping  func(context.Context) error // asks the engine; nil if the sandbox has none
	start func(context.Context) error // runs the worker's own command in a sandbox; nil if there is no such trial

	trying sync.Mutex // held during a trial

	mu    sync.Mutex
	found health    // guarded by mu, as begun is
	begun time.Time // when the last trial that has ended began
}

func (t *selfTest) health() health {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.found
}

// watch pings the container engine until ctx ends. After a failure, it repeats the full self-test until that passes.
func (t *selfTest) watch(ctx context.Context) {
	if t.ping == nil && t.start == nil {
		return
	}
	pause := retry.Backoff{First: pingEvery, Most: maxTrialPause}
	for retry.Pause(ctx, pingEvery) {
		switch t.health().sickness {
		case build.Healthy:
			pause.Reset()
			if found := t.askEngine(ctx); found.why != nil {
				t.record(ctx, found, time.Now())
			}
		case build.SickSandbox:
			pause.Pause(ctx)
			t.try(ctx)
		default:
			t.try(ctx)
		}
	}
}

// try runs the full self-test, and returns the resulting health. Callers that arrive during a test all share the next
// test.
func (t *selfTest) try(ctx context.Context) health {
	asked := time.Now()
	t.trying.Lock()
	defer t.trying.Unlock()
	t.mu.Lock()
	found, answered := t.found, t.begun.After(asked)
	t.mu.Unlock()
	if answered {
		return found
	}
	begun := time.Now()
	if found = t.askEngine(ctx); found.why == nil {
		found = t.startSandbox(ctx)
	}
	t.record(ctx, found, begun)
	return t.health()
}

// record stores the result of a self-test. It ignores the result if ctx has ended, because that may have caused a
// failure.
func (t *selfTest) record(ctx context.Context, found health, begun time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if ctx.Err() == nil {
		t.found, t.begun = found, begun
	}
}

func (t *selfTest) askEngine(ctx context.Context) health {
	if t.ping == nil {
		return health{}
	}
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	err := t.ping(ctx)
	if errors.Is(err, syscall.ENOSPC) {
		return health{build.SickEngine, fmt.Errorf("the container engine's disk is full: %w", err)}
	}
	if err != nil {
		return health{build.SickEngine, fmt.Errorf("the container engine does not answer: %w", err)}
	}
	return health{}
}

func (t *selfTest) startSandbox(ctx context.Context) health {
	if t.start == nil {
		return health{}
	}
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()
	if err := t.start(ctx); err != nil {
		return health{build.SickSandbox, fmt.Errorf("the sandbox does not start: %w", err)}
	}
	return health{}
}

// setRunner selects the runner to test. Only the checks that the runner supports (Ping and Try) are used. It must be called
// before all other methods.
func (t *selfTest) setRunner(runner sandbox.Runner) {
	if engine, ok := runner.(interface{ Ping(context.Context) error }); ok {
		t.ping = engine.Ping
	}
	if box, ok := runner.(interface{ Try(context.Context) error }); ok {
		t.start = box.Try
	}
}
