package execution

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/emptypb"
)

// jobKey names an operation among those of all users.
type jobKey struct {
	user [32]byte
	name string
}

// job is one operation.
type job struct {
	named
	cancel context.CancelCauseFunc

	mu        sync.Mutex // guards what follows
	stage     repb.ExecutionStage_Value
	build     [32]byte              // zero until it is submitted
	shared    bool                  // the build is a shift, with other actions
	answer    *repb.ExecuteResponse // nil until it has ended
	changed   chan struct{}         // closed at the next change
	runMillis int64                 // of its command, if it was built alone
	differs   string                // the verdict, if its results differ
	followers int
	abandon   *time.Timer // runs while nobody follows
	abandoned bool
	cancelled bool
}

func (j *job) change(fn func()) {
	j.mu.Lock()
	defer j.mu.Unlock()
	fn()
	close(j.changed)
	j.changed = make(chan struct{})
}

// report returns the job as clients see it.
func (j *job) report() (op *longrunningpb.Operation, changed <-chan struct{}, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	op = &longrunningpb.Operation{Name: j.operation(), Done: j.answer != nil}
	m := &repb.ExecuteOperationMetadata{Stage: j.stage, ActionDigest: j.action.Proto(), DigestFunction: j.function()}
	if j.build != [32]byte{} && !j.shared {
		m.StdoutStreamName = stdoutOf(j.build)
	}
	op.Metadata, err = anypb.New(m)
	if err != nil || j.answer == nil {
		return op, j.changed, err
	}
	response, err := anypb.New(j.answer)
	op.Result = &longrunningpb.Operation_Response{Response: response}
	return op, j.changed, err
}

// errAbandoned is why an action ended that nobody follows any more.
var errAbandoned = errors.New("its client has gone")

// join and leave count who follows the operation. An action that nobody has wanted for a while
// is given up, unless the farm has it already: its result may still be useful. join reports
// whether there is something to follow; underWay asks for an operation that has not ended.
func (j *job) join(underWay bool) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.abandoned || underWay && (j.answer != nil || j.cancelled) {
		return false
	}
	j.followers++
	if j.abandon != nil {
		j.abandon.Stop()
	}
	return true
}

func (j *job) leave() {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.followers--; j.followers > 0 || j.answer != nil {
		return
	}
	j.abandon = time.AfterFunc(abandonedAfter, func() {
		j.mu.Lock()
		defer j.mu.Unlock()
		if j.followers == 0 && j.answer == nil && j.build == [32]byte{} {
			j.abandoned = true
			j.cancel(errAbandoned)
		}
	})
}

// follow sends an operation that was joined until it has ended, and leaves it.
func (j *job) follow(ctx context.Context, send func(*longrunningpb.Operation) error) error {
	defer j.leave()
	alive := time.NewTicker(aliveEvery)
	defer alive.Stop()
	for {
		op, changed, err := j.report()
		if err != nil {
			return status.Error(codes.Internal, err.Error())
		}
		if err := send(op); err != nil || op.Done {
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

// Execute implements REAPI. A client that asks for an action which is under way follows that.
func (s *Server) Execute(q *repb.ExecuteRequest, stream grpc.ServerStreamingServer[longrunningpb.Operation]) error {
	d, blake3, err := ActionOf(q.ActionDigest, q.DigestFunction)
	if err != nil {
		return err
	}
	r := request{named: named{d, blake3}, user: UserIn(stream.Context()), fresh: q.SkipCacheLookup, priority: q.GetExecutionPolicy().GetPriority(), metadata: metadataOf(stream.Context())}
	return s.attend(s.begin(r), r.metadata, stream)
}

// WaitExecution implements REAPI. If this process does not know the operation, it goes on with
// it: the farm still has its build.
func (s *Server) WaitExecution(q *repb.WaitExecutionRequest, stream grpc.ServerStreamingServer[longrunningpb.Operation]) error {
	n, err := actionOf(q.Name)
	if err != nil {
		return err
	}
	j, err := s.find(stream.Context(), q.Name)
	if err != nil || !j.join(false) {
		j = s.begin(request{named: n, user: UserIn(stream.Context()), resumed: true, metadata: metadataOf(stream.Context())})
	}
	return s.attend(j, metadataOf(stream.Context()), stream)
}

// attend follows an operation for a client, and notes its answer for the client's invocation.
func (s *Server) attend(j *job, m *repb.RequestMetadata, stream grpc.ServerStreamingServer[longrunningpb.Operation]) error {
	began := time.Now()
	err := j.follow(stream.Context(), stream.Send)
	if err == nil {
		s.config.Notes.answered(m, j, time.Since(began))
	}
	return err
}

// metadataOf returns what the client says about a call, such as the invocation that it is for.
func metadataOf(ctx context.Context) *repb.RequestMetadata {
	for _, raw := range metadata.ValueFromIncomingContext(ctx, "build.bazel.remote.execution.v2.requestmetadata-bin") {
		m := &repb.RequestMetadata{}
		if proto.Unmarshal([]byte(raw), m) == nil {
			return m
		}
	}
	return nil
}

// begin returns a user's operation of an action, joined, and starts it if none is under way.
func (s *Server) begin(r request) *job {
	s.mu.Lock()
	defer s.mu.Unlock()
	name := jobKey{r.user.ID, r.operation()}
	if j := s.jobs[name]; j != nil && j.join(true) {
		return j
	}
	ctx, cancel := context.WithCancelCause(r.user.In(s.ctx))
	j := &job{named: r.named, cancel: cancel, stage: repb.ExecutionStage_CACHE_CHECK, changed: make(chan struct{}), followers: 1}
	s.jobs[name] = j
	s.work.Go(func() {
		defer cancel(nil)
		answer := s.execute(ctx, j, r)
		answer.Message += s.links(j, r.metadata)
		j.change(func() { j.stage, j.answer = repb.ExecutionStage_COMPLETED, answer })
		s.keepEnded(name, j)
	})
	return j
}

// find returns an operation of the user of ctx.
func (s *Server) find(ctx context.Context, name string) (*job, error) {
	if _, err := actionOf(name); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if j := s.jobs[jobKey{UserIn(ctx).ID, name}]; j != nil {
		return j, nil
	}
	return nil, status.Errorf(codes.NotFound, "there is no operation %q", name)
}

// GetOperation implements Operations.
func (s *Server) GetOperation(ctx context.Context, q *longrunningpb.GetOperationRequest) (*longrunningpb.Operation, error) {
	j, err := s.find(ctx, q.Name)
	if err != nil {
		return nil, err
	}
	op, _, err := j.report()
	return op, err
}

// errCancelled is why an operation ended that its client cancelled.
var errCancelled = errors.New("the client cancelled the action")

// CancelOperation implements Operations: the farm gives the build up, unless others want it too.
func (s *Server) CancelOperation(ctx context.Context, q *longrunningpb.CancelOperationRequest) (*emptypb.Empty, error) {
	j, err := s.find(ctx, q.Name)
	if err != nil {
		return nil, err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.followers <= 1 {
		j.cancelled = true
		j.cancel(errCancelled)
	}
	return &emptypb.Empty{}, nil
}

// DeleteOperation implements Operations: the client is no longer interested, and the action goes on.
func (s *Server) DeleteOperation(ctx context.Context, q *longrunningpb.DeleteOperationRequest) (*emptypb.Empty, error) {
	_, err := s.find(ctx, q.Name)
	return &emptypb.Empty{}, err
}

// WaitOperation implements Operations.
func (s *Server) WaitOperation(ctx context.Context, q *longrunningpb.WaitOperationRequest) (*longrunningpb.Operation, error) {
	j, err := s.find(ctx, q.Name)
	if err != nil {
		return nil, err
	}
	if !j.join(false) {
		return nil, status.Errorf(codes.NotFound, "operation %q ended, because nobody followed it", q.Name)
	}
	defer j.leave()
	if q.Timeout != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, q.Timeout.AsDuration())
		defer cancel()
	}
	for {
		op, changed, err := j.report()
		if err != nil || op.Done {
			return op, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return op, nil
		}
	}
}

// ListOperations implements Operations. It lists those of the user of ctx by their names, in pages of
// maxListBytes. A page token is the name at which the page begins.
func (s *Server) ListOperations(ctx context.Context, q *longrunningpb.ListOperationsRequest) (*longrunningpb.ListOperationsResponse, error) {
	user, jobs := UserIn(ctx).ID, map[string]*job{}
	s.mu.Lock()
	for key, j := range s.jobs {
		if key.user == user && key.name >= q.GetPageToken() {
			jobs[key.name] = j
		}
	}
	s.mu.Unlock()
	out, bytes := &longrunningpb.ListOperationsResponse{}, 0
	for _, name := range slices.Sorted(maps.Keys(jobs)) {
		op, _, err := jobs[name].report()
		if err != nil {
			return nil, err
		}
		if bytes += proto.Size(op); bytes > maxListBytes && len(out.Operations) > 0 {
			out.NextPageToken = name
			break
		}
		out.Operations = append(out.Operations, op)
	}
	return out, nil
}
