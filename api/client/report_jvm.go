package client

import (
	"context"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas/client"
	"gavel/internal/project/jvm"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// jvmAdvice returns advice for a failed command whose JVM has run out of memory, or "". The report must have its log.
func (r *Report) jvmAdvice(ctx context.Context, store *client.Client, b *gavelv1.Build) string {
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	a := storedAction(ctx, store, b)
	limit := sandbox.Limits{MemoryBytes: a.Limits.MemoryBytes}.WithDefaults().MemoryBytes
	if declared := int64(b.Size.GetMemoryBytes()); declared > 0 {
		limit = min(limit, declared)
	}
	killed := b.Status == build.StatusOOM.String() || endingSignal(b) == "SIGKILL"
	return jvm.Advice(ctx, store, jvm.Failure{Action: a, LimitBytes: limit, Killed: killed, Log: slices.Concat(r.LogError, r.LogEnd)})
}
