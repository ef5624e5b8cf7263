package worker

import (
	"context"
	"log/slog"
	"net"

	"gavel/sandbox"
	"gavel/worker/engine"
)

// Surroundings lets a simulation replace the network and the sandbox that a worker uses. Any field may be nil.
type Surroundings struct {
	// Dial connects to a coordinator.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Runner runs the commands. The worker closes it.
	Runner sandbox.Runner
	// Synced is called after each write to the state database. A write is one transaction, which syncs twice.
	Synced func()
	// Replace may swap parts of the worker before it sends its first command to the farm. If it fails, Run returns the
	// error.
	Replace func(*Parts) error
}

// Parts are the parts of a worker that a caller of Run may read or replace.
type Parts struct {
	// Farm accepts the worker's commands and reports its duties.
	Farm Farm
	// Executor makes the results that the worker commits to.
	Executor JobRunner

	// Simulated is true if all machines of the farm are processes on one machine. The
	// caller may read this field and those below, but changes to them have no effect.
	Simulated bool
	// Blobs reads the blobs that the farm lets this worker see.
	Blobs engine.Reader
	// Log is the worker's log.
	Log *slog.Logger
}
