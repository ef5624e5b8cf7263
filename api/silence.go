package api

import (
	"context"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/health/grpc_health_v1"

	"gavel/internal/retry"
)

// watch breaks connections to coordinators that have stopped answering, until ctx ends. The kernel of a
// stopped or hung process keeps its connections open, so streams on them would wait for gRPC's keepalive.
func (f *failover) watch(ctx context.Context) {
	for retry.Pause(ctx, probeEvery) {
		f.mu.Lock()
		conns := slices.Clone(f.conns)
		f.mu.Unlock()
		var asking sync.WaitGroup
		for at, conn := range conns {
			if len(conns) > 1 && conn != nil && conn.GetState() == connectivity.Ready {
				asking.Go(func() {
					if !answers(ctx, conn) && f.otherAnswers(ctx, at) && !f.answersAnew(ctx, at) && ctx.Err() == nil {
						conn.socket.cut()
					}
				})
			}
		}
		asking.Wait()
	}
}

// answers reports whether a server gives any answer in time.
func answers(ctx context.Context, conn grpc.ClientConnInterface) bool {
	ctx, cancel := context.WithTimeout(ctx, silenceLimit)
	defer cancel()
	_, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{})
	return !isCut(err) && !retryable(err)
}

// otherAnswers reports whether there is a coordinator to go to. If none answers, this machine may be the slow one.
func (f *failover) otherAnswers(ctx context.Context, but int) bool {
	other, _, _, err := f.pick(ctx, "", map[int]bool{but: true}, infoTimeout)
	return err == nil && answers(ctx, other)
}

// answersAnew asks over a new connection, because an upload may fill the old one.
func (f *failover) answersAnew(ctx context.Context, at int) bool {
	f.mu.Lock()
	conn, err := f.dial(f.endpoints[at])
	f.mu.Unlock()
	if err != nil {
		return false
	}
	defer conn.Close()
	return answers(ctx, conn)
}
