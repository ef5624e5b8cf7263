package proxyserver

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/internal/reapi/tokenclient"
)

const (
	// askEvery is how often a proxy asks the farm whether its key and its token are still valid.
	askEvery = 5 * time.Second
	// lookEvery is how often a proxy reads the wall clock to see whether its time is over. A timer would stand still while
	// the machine sleeps.
	lookEvery = 200 * time.Millisecond
	// lingerFor is how long a stopping proxy still accepts calls, so that Bazel can begin to download its last results or
	// print why it got none. stopWithin is how long the proxy then waits for open calls.
	lingerFor, stopWithin = 2 * time.Second, 30 * time.Second
)

// Reasons why a proxy may build no more and stops.
var (
	ErrTimeOver   = errors.New("the time of --for has passed")
	ErrKeyRefused = errors.New("the farm refuses its key")
	errJobEnded   = errors.New("its CI job has ended")
)

// AwaitTime blocks until the wall clock passes until, and then returns errTimeOver. It returns the context's error if
// ctx ends first.
func AwaitTime(ctx context.Context, until time.Time) error {
	for time.Now().Before(until.Round(0)) {
		if !retry.Pause(ctx, lookEvery) {
			return ctx.Err()
		}
	}
	return ErrTimeOver
}

// keyWatch asks the farm whether a key may still submit builds.
type keyWatch struct {
	farm       gavelv1.FarmClient
	hadAccount bool
}

// check returns an error if the farm refuses the key permanently, and otherwise nil. It also returns nil if the farm
// does not answer.
func (w *keyWatch) check(ctx context.Context) error {
	self, err := w.farm.Self(ctx, &gavelv1.SelfRequest{})
	if status.Code(err) == codes.Unauthenticated {
		// A wrong clock gives that code too. Keys refuses a wrong clock, and takes a revoked key.
		if _, err := w.farm.Keys(ctx, &gavelv1.KeysRequest{}); err != nil {
			return nil
		}
		if self, err = w.farm.Self(ctx, &gavelv1.SelfRequest{}); status.Code(err) == codes.Unauthenticated {
			return fmt.Errorf("%w: %s", ErrKeyRefused, status.Convert(err).Message())
		}
	}
	switch {
	case err != nil:
		return nil
	case self.JobEnded:
		return errJobEnded
	case w.hadAccount && !self.Known: // as some time after the end of a CI job
		return fmt.Errorf("%w: the key has no account any more", ErrKeyRefused)
	}
	w.hadAccount = self.Known
	return nil
}

// AwaitRefusal blocks until the farm permanently refuses the key or the token, and returns the reason. Meanwhile it
// renews the token, if there is one.
func AwaitRefusal(ctx context.Context, farm gavelv1.FarmClient, token *tokenclient.Holder) error {
	for key := (keyWatch{farm: farm}); ; {
		revoked := token != nil && errors.Is(token.Keep(ctx), tokenclient.ErrRevoked)
		if err := key.check(ctx); err != nil { // the better reason, because a token ends with its key
			return err
		}
		if revoked {
			return tokenclient.ErrRevoked
		}
		if !retry.Pause(ctx, askEvery) {
			return ctx.Err()
		}
	}
}

// Executions counts the open gRPC calls that wait for an action's result.
type Executions struct{ open atomic.Int64 }

// Count is the gRPC interceptor that counts these calls.
func (e *Executions) Count(server any, s grpc.ServerStream, call *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if strings.HasPrefix(call.FullMethod, "/"+repb.Execution_ServiceDesc.ServiceName+"/") {
		e.open.Add(1)
		defer e.open.Add(-1)
	}
	return next(server, s)
}

// Drain stops the gRPC server of a proxy that may build no more. If deliver is true, it first waits until Bazel has the
// results of the actions that are already paid for.
func (e *Executions) Drain(ctx context.Context, g *grpc.Server, deliver bool) {
	for deliver && e.open.Load() > 0 && retry.Pause(ctx, lookEvery) {
	}
	retry.Pause(ctx, lingerFor)
	defer time.AfterFunc(stopWithin, g.Stop).Stop()
	g.GracefulStop()
}
