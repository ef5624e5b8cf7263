// Package frontend serves the Remote Execution API v2 to clients such as Bazel: operations, BLAKE3 digests, build events, and
// a proxy for the other calls. The same server handles local callers, tokens and gavel proxy. A [Session] selects each call's
// pipeline. The server keeps no durable state, because an operation's name is derived from its action.
package frontend

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
)

// Pipeline executes actions and verifies them as its Order requires. *pipeline.Pipeline implements it.
type Pipeline interface {
	pipeline.Executor
	Order() assurance.Order
	Cacheable(ctx context.Context, action cas.Digest) bool
	NoteShared(ctx context.Context, m *repb.RequestMetadata, a *gavelv1.InvocationAnswer) error
	ReadLog(ctx context.Context, id build.ID, take func(text []byte, anew bool) error) error
}

// Session holds a caller's pipeline and rights.
type Session struct {
	ID       build.ID // callers with the same id share their operations
	Owner    bool     // the caller may follow the log of every build of the account
	Pipeline Pipeline
	User     *pipeline.User // nil if the caller has all rights of the account
	// Rename translates between BLAKE3 digests and the farm's SHA-256 digests.
	Rename func(context.Context, *gavelv1.RenameRequest) (*gavelv1.RenameResponse, error)
	Notes  *Notes // may be nil
	Flags  string // flags to append to a suggested gavel status command, with a leading space
	Pages  string // the address of the farm's web pages, for links; may be empty
	// IgnoreUploads makes a proxy's cache serve only results that the farm has built.
	IgnoreUploads bool
}

// Server implements the services Execution and Operations.
type Server struct {
	repb.UnimplementedExecutionServer
	longrunningpb.UnimplementedOperationsServer
	admit     func(context.Context) (*Session, error)
	onClose   func()
	ops       operations
	sealed    sealedStreams
	memory    *Memory // nil except in a proxy
	producers producers
	renames   *semaphore.Weighted // has renamesAtOnce slots
	ctx       context.Context     // the parent context of all operations
	stop      context.CancelFunc
	work      sync.WaitGroup
}

// New creates a server. admit returns a call's session, or an error if the call has none. Close calls onClose after all
// operations have ended.
func New(admit func(context.Context) (*Session, error), onClose func()) *Server {
	s := &Server{admit: admit, onClose: onClose, ops: operations{byKey: map[key]*operation{}}, producers: newProducers(), renames: semaphore.NewWeighted(renamesAtOnce)}
	s.ctx, s.stop = context.WithCancel(context.Background())
	return s
}

// Register adds the services Execution and Operations to a gRPC server.
func (s *Server) Register(to *grpc.Server) {
	repb.RegisterExecutionServer(to, s)
	longrunningpb.RegisterOperationsServer(to, s)
}

// Close ends all operations. Call it after the gRPC server has stopped. The builds continue on the farm.
func (s *Server) Close() {
	s.stop()
	s.work.Wait()
	s.onClose()
}

// Execute implements REAPI. If the action is already running, the client follows the existing operation where mayShare allows it.
func (s *Server) Execute(q *repb.ExecuteRequest, stream grpc.ServerStreamingServer[longrunningpb.Operation]) error {
	session, err := s.admit(stream.Context())
	if err != nil {
		return err
	}
	d, blake3, err := ActionOf(q.ActionDigest, q.DigestFunction)
	if err != nil {
		return err
	}
	if q.InstanceName == api.ImagesInstance {
		return status.Errorf(codes.InvalidArgument, "the instance %q is reserved for the farm's images and cannot execute actions: choose another instance name", q.InstanceName)
	}
	n := named{instance: q.InstanceName, action: d, blake3: blake3}
	return s.attend(session, n, pipeline.Action{Fresh: q.SkipCacheLookup, Priority: q.GetExecutionPolicy().GetPriority()}, stream)
}

// WaitExecution implements REAPI. If this process does not know the operation, it resumes the action, because the farm
// may still have the build.
func (s *Server) WaitExecution(q *repb.WaitExecutionRequest, stream grpc.ServerStreamingServer[longrunningpb.Operation]) error {
	session, err := s.admit(stream.Context())
	if err != nil {
		return err
	}
	n, err := actionOf(q.Name)
	if err != nil {
		return err
	}
	if n.apart != "" && s.ops.find(key{session.ID, n}) == nil { // do not resume: this action ran twice, so the farm's build may be the other's
		return status.Errorf(codes.NotFound, "there is no operation %q any more: execute the action again", q.Name)
	}
	return s.attend(session, n, pipeline.Action{Resumed: true}, stream)
}

// attend streams the state of an action's operation to a client. It starts the operation if there is none.
func (s *Server) attend(session *Session, n named, a pipeline.Action, stream grpc.ServerStreamingServer[longrunningpb.Operation]) error {
	began := time.Now()
	a.Name, a.Instance, a.User, a.Metadata = n.action, n.instance, session.User, assurancepb.MetadataOf(stream.Context())
	started := false
	start := func(op *operation) {
		var ctx context.Context
		ctx, op.cancel = context.WithCancelCause(s.ctx)
		a.Progress, op.fresh, op.invocation, started = op.advance, a.Fresh, a.Metadata.GetToolInvocationId(), true
		s.work.Go(func() {
			defer op.cancel(nil)
			response := s.respond(ctx, session, op, a)
			s.ops.end(op, response)
		})
	}
	op := s.ops.join(key{session.ID, n}, a.Resumed, start)
	if !started && !a.Resumed && !s.mayShare(stream.Context(), session, op, a.Fresh) {
		op.leave()
		n.apart = rand.Text()
		op = s.ops.join(key{session.ID, n}, false, start)
	}
	err := op.follow(stream.Context(), func(state *longrunningpb.Operation) error {
		if state.Done && op.invocation != a.Metadata.GetToolInvocationId() {
			if err := session.Pipeline.NoteShared(stream.Context(), a.Metadata, op.noted); err != nil {
				return err
			}
		}
		return stream.Send(state)
	})
	if err == nil {
		session.Notes.answered(a.Metadata, op, began)
	}
	return err
}

// mayShare reports whether a request may follow an operation that another request has started. It returns false if the
// action has do_not_cache, or if the request skips the cache but the operation may still return a cached result.
func (s *Server) mayShare(ctx context.Context, session *Session, op *operation, fresh bool) bool {
	if fresh && !op.fresh && op.progress().Stage == repb.ExecutionStage_CACHE_CHECK {
		return false
	}
	own := op.action
	if op.blake3 {
		renamed, err := s.rename(ctx, session, &gavelv1.RenameRequest{Action: own.String()})
		if err == nil {
			own, err = cas.ParseDigest(renamed.Action)
		}
		if err != nil {
			return false
		}
	}
	return session.Pipeline.Cacheable(ctx, own)
}
