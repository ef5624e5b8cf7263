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

// trials finds out whether the engine answers and the sandbox starts. It asks the engine regularly. It starts a sandbox
// of its own only when there is a doubt, because that costs as much as a short build. It is safe for concurrent use.
type trials struct {
	ping  func(context.Context) error // asks the engine; nil if the sandbox has none
	start func(context.Context) error // runs the worker's own command in a sandbox; nil if there is no such trial

	trying sync.Mutex // held during a trial

	mu    sync.Mutex
	found health    // guarded by mu, as begun is
	begun time.Time // when the last trial that has ended began
}

func (t *trials) health() health {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.found
}

// watch asks the engine until ctx ends. After a fault it repeats the whole trial until that passes.
func (t *trials) watch(ctx context.Context) {
	if t.ping == nil && t.start == nil {
		return
	}
	pause := retry.Backoff{First: pingEvery, Most: trialPauseMost}
	for retry.Pause(ctx, pingEvery) {
		switch t.health().sickness {
		case build.Healthy:
			pause.Reset()
			if found := t.askEngine(ctx); found.why != nil {
				t.note(ctx, found, time.Now())
			}
		case build.SickSandbox:
			pause.Pause(ctx)
			t.try(ctx)
		default:
			t.try(ctx)
		}
	}
}

// try makes a trial, and returns the health that it has found. Callers that wait for another trial share the next one.
func (t *trials) try(ctx context.Context) health {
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
	t.note(ctx, found, begun)
	return t.health()
}

// note records a finding, unless the end of ctx may have caused it.
func (t *trials) note(ctx context.Context, found health, begun time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if ctx.Err() == nil {
		t.found, t.begun = found, begun
	}
}

func (t *trials) askEngine(ctx context.Context) health {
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

func (t *trials) startSandbox(ctx context.Context) health {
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

// use makes the trials ask a runner, as far as it can answer. It must be called before all other methods.
func (t *trials) use(runner sandbox.Runner) {
	if engine, ok := runner.(interface{ Ping(context.Context) error }); ok {
		t.ping = engine.Ping
	}
	if box, ok := runner.(interface{ Try(context.Context) error }); ok {
		t.start = box.Try
	}
}
