package cheat

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"syscall"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/worker"
)

// crasher kills the worker as soon as the farm has acknowledged the start of its first
// command.
type crasher struct {
	worker.Farm
	log *slog.Logger
	die func()
	mu  sync.Mutex // keeps a short command's commitment from following its start to the farm
}

// Do implements worker.Farm.
func (c *crasher) Do(ctx context.Context, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error) {
	if kind == build.TypeStart || kind == build.TypeCommit {
		c.mu.Lock()
		defer c.mu.Unlock()
	}
	r, err := c.Farm.Do(ctx, kind, payload)
	if kind == build.TypeStart && err == nil {
		c.log.Warn("kills itself in the middle of a build")
		c.die()
	}
	return r, err
}

// killSelf ends the process without any cleanup, like a power failure.
func killSelf() { _ = syscall.Kill(os.Getpid(), syscall.SIGKILL) }
