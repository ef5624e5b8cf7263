package worker

import (
	"log/slog"

	"gavel/worker/engine"
)

// Parts are the parts of a worker that a caller of RunWith may read or replace.
type Parts struct {
	// Farm accepts the worker's commands and reports its duties.
	Farm Farm
	// Executor makes the results that the worker commits to.
	Executor Executor

	// Simulated is true if all machines of the farm are processes on one machine. The
	// caller may read this field and those below, but changes to them have no effect.
	Simulated bool
	// Blobs reads the blobs that the farm lets this worker see.
	Blobs engine.Reader
	// Log is the worker's log.
	Log *slog.Logger
}
