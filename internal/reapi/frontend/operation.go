package frontend

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/anypb"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
)

const (
	// abandonedAfter is how long an action continues while no client follows it. Bazel reconnects within seconds after a
	// broken connection.
	abandonedAfter = 15 * time.Second
	// aliveEvery is how often an operation's state is sent again, to show the client that its action is still under way.
	aliveEvery = 10 * time.Second
)

var errAbandoned = fmt.Errorf("%w: no client has watched it for %v", pipeline.ErrCancelled, abandonedAfter)

// operation is one execution of an action. The clients that wait for its result are its followers.
type operation struct {
	key
	cancel context.CancelCauseFunc
	fresh  bool        // the operation skips the cache
	hit    atomic.Bool // the result came from the cache, even if the response says "not cached" because the request waited for a build

	invocation string                    // the invocation whose request started the operation
	noted      *gavelv1.InvocationAnswer // the answer to record for other invocations that share the operation; set before the operation ends

	mu sync.Mutex // guards the fields below
	pipeline.Progress
	response  *repb.ExecuteResponse // nil until the operation has ended
	runMillis int64                 // the command's run time
	times     *gavelv1.ActionTimes  // nil unless a worker has run the action
	output    string                // the action's first declared output
	changed   chan struct{}         // closed at the next change
	followers int
	abandon   *time.Timer // cancels the operation once no client has waited for it for some time
	abandoned bool
	cancelled bool
}

func (op *operation) change(do func()) {
	op.mu.Lock()
	defer op.mu.Unlock()
	do()
	close(op.changed)
	op.changed = make(chan struct{})
}

// advance records the action's stage. It does nothing once the operation has ended, although the action's shift may still report progress.
func (op *operation) advance(p pipeline.Progress) {
	op.change(func() {
		if op.response == nil {
			op.Progress = p
		}
	})
}

func (op *operation) progress() pipeline.Progress {
	op.mu.Lock()
	defer op.mu.Unlock()
	return op.Progress
}

func (op *operation) took(a pipeline.Answer, times *gavelv1.ActionTimes, runMillis int64) {
	op.mu.Lock()
	defer op.mu.Unlock()
	op.times, op.runMillis = times, runMillis
	if outputs := a.Of.Action.Outputs; len(outputs) > 0 {
		op.output = outputs[0]
	}
	op.Build = (build.ID{})
	if a.Build != nil {
		op.Build, op.Shared = build.ID(a.Build.Id), a.Row >= 0
	}
}

func (op *operation) report() (out *longrunningpb.Operation, changed <-chan struct{}, err error) {
	op.mu.Lock()
	defer op.mu.Unlock()
	out = &longrunningpb.Operation{Name: op.operation(), Done: op.response != nil}
	m := &repb.ExecuteOperationMetadata{Stage: op.Stage, ActionDigest: op.action.Proto(), DigestFunction: op.function()}
	if op.Build != (build.ID{}) && !op.Shared {
		m.StdoutStreamName = under(op.instance, stdoutOf(op.Build))
	}
	if out.Metadata, err = anypb.New(m); err != nil || op.response == nil {
		return out, op.changed, err
	}
	response, err := anypb.New(op.response)
	out.Result = &longrunningpb.Operation_Response{Response: response}
	return out, op.changed, err
}

// join adds a client that follows the operation. It returns false if the operation was abandoned. Unless alsoEnded is set,
// it also returns false if the operation has ended or was cancelled.
func (op *operation) join(alsoEnded bool) bool {
	op.mu.Lock()
	defer op.mu.Unlock()
	if op.abandoned || !alsoEnded && (op.response != nil || op.cancelled) {
		return false
	}
	op.followers++
	if op.abandon != nil {
		op.abandon.Stop()
	}
	return true
}

// leave removes a follower. The action is cancelled if it then has no follower for abandonedAfter.
func (op *operation) leave() {
	op.mu.Lock()
	defer op.mu.Unlock()
	if op.followers--; op.followers > 0 || op.response != nil {
		return
	}
	op.abandon = time.AfterFunc(abandonedAfter, func() {
		op.mu.Lock()
		defer op.mu.Unlock()
		if op.followers == 0 && op.response == nil {
			op.abandoned = true
			op.cancel(errAbandoned)
		}
	})
}

// follow sends an operation's state until the operation ends, and then calls leave. The caller must have called join.
func (op *operation) follow(ctx context.Context, send func(*longrunningpb.Operation) error) error {
	defer op.leave()
	alive := time.NewTicker(aliveEvery)
	defer alive.Stop()
	for {
		out, changed, err := op.report()
		if err != nil {
			return status.Error(codes.Internal, err.Error())
		}
		if err := send(out); err != nil || out.Done {
			return err
		}
		select {
		case <-changed:
		case <-alive.C:
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		}
	}
}
