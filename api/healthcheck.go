package api

import (
	"context"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/health/grpc_health_v1"

	"gavel/internal/base/retry"
)

// watch closes connections to coordinators that have stopped answering, until ctx ends. If a process is stopped or
// hung, the kernel keeps its connections open. Without watch, streams would block until gRPC's keepalive fails.
func (f *failover) watch(ctx context.Context) {
	for pause := probeEvery; retry.Pause(ctx, pause); {
		pause = probeEvery
		f.mu.Lock()
		conns := slices.Clone(f.conns)
		f.mu.Unlock()
		var asking sync.WaitGroup
		for at, conn := range conns {
			if len(conns) == 1 || conn == nil || conn.GetState() != connectivity.Ready {
				continue
			}
			if wait := conn.untilProbe(); wait > 0 {
				pause = min(pause, wait)
				continue
			}
			asking.Go(func() {
				if !respondsInTime(ctx, conn) && f.anotherResponds(ctx, at) && !f.respondsOnNewConn(ctx, at) && ctx.Err() == nil {
					conn.cut()
				}
			})
		}
		asking.Wait()
	}
}

// respondsInTime reports whether a server responds to a health check within silenceLimit.
func respondsInTime(ctx context.Context, conn grpc.ClientConnInterface) bool {
	ctx, cancel := context.WithTimeout(ctx, silenceLimit)
	defer cancel()
	_, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{})
	return !isCut(err) && !retryable(err)
}

// anotherResponds reports whether any coordinator responds, other than the one at endpoint index `but`. If none does, the
// fault may be on this machine and not at that endpoint.
func (f *failover) anotherResponds(ctx context.Context, but int) bool {
	other, _, _, err := f.pick(ctx, "", map[int]bool{but: true}, infoTimeout)
	return err == nil && respondsInTime(ctx, other)
}

// respondsOnNewConn reports whether endpoint `at` answers a health check over a new connection. The old connection may only
// seem dead because an upload saturates it.
func (f *failover) respondsOnNewConn(ctx context.Context, at int) bool {
	f.mu.Lock()
	conn, err := f.dial(f.endpoints[at])
	f.mu.Unlock()
	if err != nil {
		return false
	}
	defer conn.Close()
	return respondsInTime(ctx, conn)
}
