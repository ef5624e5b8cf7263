package execution

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/tree"
)

// request is an action that a client wants to have executed.
type request struct {
	named
	user     User
	fresh    bool // without results from before
	resumed  bool // a client waits for an execution that this process does not know; any result of it counts
	certain  bool // only a result with a verdict counts
	verified bool // others build it again, however seldom they usually do
	priority int32
	metadata *repb.RequestMetadata
	seat     *seat
}

// seat is an action's place among those that are at the farm. It is given back when the action has
// its answer, or with the verdict if somebody keeps it until then.
type seat struct {
	leave func()
	kept  bool
}

func (s *seat) end() {
	if !s.kept {
		s.leave()
	}
}

// keep returns the function that gives the seat back.
func (s *seat) keep() (leave func()) {
	s.kept = true
	return s.leave
}

// execute carries an action out and returns what its client is told.
func (s *Server) execute(ctx context.Context, j *job, r request) *repb.ExecuteResponse {
	answer, err := s.answer(ctx, j, r)
	if err == nil {
		return answer
	}
	if cause := context.Cause(ctx); errors.Is(cause, errCancelled) || errors.Is(cause, errAbandoned) {
		err = status.Error(codes.Canceled, cause.Error())
	} else if errors.Is(err, cas.ErrNotFound) {
		err = status.Error(codes.FailedPrecondition, err.Error())
	} else if s.ctx.Err() != nil {
		err = status.Error(codes.Unavailable, "the server stops; try again")
	}
	return &repb.ExecuteResponse{Status: statusOf(err).Proto(), Message: s.messageOf(j)}
}

// messageOf says where a person finds more.
func (s *Server) messageOf(j *job) string {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.build == [32]byte{} {
		return ""
	}
	return fmt.Sprintf("gavel status %x%s shows what became of it", j.build, s.config.Flags)
}

// valid returns an error if the standing order has expired.
func (s *Server) valid() error {
	if !s.config.Until.IsZero() && time.Now().After(s.config.Until) {
		return status.Errorf(codes.FailedPrecondition, "the standing order expired at %s: start gavel proxy again", s.config.Until.Format(time.DateTime))
	}
	return nil
}

func (s *Server) answer(ctx context.Context, j *job, r request) (*repb.ExecuteResponse, error) {
	if !r.fresh {
		known, err := s.lookUp(ctx, &repb.GetActionResultRequest{ActionDigest: r.action.Proto(), DigestFunction: r.function()})
		if err == nil {
			return &repb.ExecuteResponse{Result: known, CachedResult: true}, nil
		}
	}
	if err := s.valid(); err != nil {
		return nil, err
	}
	j.change(func() { j.stage = repb.ExecutionStage_QUEUED })
	var err error
	if r.seat, err = s.sit(ctx, r); err != nil {
		return nil, err
	}
	defer r.seat.end()
	if r.blake3 {
		return s.renamed(ctx, j, r)
	}
	return s.run(ctx, j, r)
}

// sit waits for a seat in the queue.
func (s *Server) sit(ctx context.Context, r request) (*seat, error) {
	release, err := s.queue.take(ctx, r.metadata.GetToolInvocationId(), r.priority)
	if errors.Is(err, errCrowded) {
		err = status.Error(codes.ResourceExhausted, err.Error())
	}
	return &seat{leave: release}, err
}

// run has an action built that is named as the farm names it.
func (s *Server) run(ctx context.Context, j *job, r request) (*repb.ExecuteResponse, error) {
	if err := s.admit(ctx, r.action); err != nil {
		return nil, err
	}
	raw, command, err := s.readAction(ctx, r.action)
	if err != nil {
		return nil, err
	}
	prepared, err := Prepare(ctx, s.dirs, raw, command)
	switch {
	case errors.Is(err, cas.ErrNotFound):
		return nil, s.lacking(ctx, raw, err)
	case err != nil:
		return nil, err
	}
	if err := s.check(prepared); err != nil {
		return nil, err
	}
	end, err := s.carryOut(ctx, j, prepared, raw, r)
	if err != nil {
		return nil, err
	}
	result, late, err := s.compose(ctx, prepared.Action, end)
	if err != nil {
		s.closeDirect(end.direct, Outcome{Held: true}) // nobody has it
		return nil, err
	}
	j.ended(end)
	if late { // clients know it by the status
		why := status.Newf(codes.DeadlineExceeded, "the command was stopped at its time limit of %v", time.Duration(prepared.Action.TimeoutMillis)*time.Millisecond)
		return &repb.ExecuteResponse{Result: result, Status: why.Proto(), Message: s.messageOf(j)}, nil
	}
	if end.last != nil {
		s.work.Go(func() { s.confirm(prepared, raw, r, result, end) })
	} else {
		s.hold(result)
		s.remember(ctx, r.action, raw, prepared.Action, result)
	}
	message := s.messageOf(j)
	if result.ExitCode != 0 && wantsNetwork(result.StdoutRaw) {
		message += ". Builds see no network: what an action needs must be among its inputs"
	}
	return &repb.ExecuteResponse{Result: result, Message: message}, nil
}

// remember offers a result to the action cache. The farm keeps it if it finds it right. Without that
// the next client builds again.
func (s *Server) remember(ctx context.Context, name cas.Digest, client []byte, prepared *action.Action, result *repb.ActionResult) {
	if result.ExitCode != 0 || cacheless(client) {
		return
	}
	ctx = context.WithValue(ctx, preparedKey{name}, prepared)
	if err := s.offer(ctx, &repb.UpdateActionResultRequest{ActionDigest: name.Proto(), ActionResult: result}); err != nil {
		s.config.Log.Warn("a result is not in the action cache", "action", name, "why", err)
	}
}

// carryOut has an action built, in a shift if it is short, and returns how it ended.
func (s *Server) carryOut(ctx context.Context, j *job, p *Prepared, client []byte, r request) (rowEnd, error) {
	kind := kindOf(r.metadata, p.Action)
	if s.config.Shifts {
		s.shifts.habits.await(ctx, kind)
	}
	if _, ok := s.shifts.fits(kind, nameOf(kind, p.Action)); ok && !r.resumed {
		if end, ok := s.direct(ctx, p, kind, r.action); ok {
			return end, nil
		}
		if s.shifts.room() {
			r.seat.leave() // a shift needs none
		}
		end, err := s.shifts.take(ctx, j, p, kind)
		if err != nil || !end.alone {
			return end, err
		}
		j.change(func() { j.stage, j.build, j.shared = repb.ExecutionStage_QUEUED, [32]byte{}, false })
		r.seat.leave()
		if r.seat, err = s.sit(ctx, r); err != nil {
			return end, err
		}
		defer r.seat.end()
	}
	b, err := s.build(ctx, j, p, client, r)
	if err != nil {
		return rowEnd{}, err
	}
	if isEarly(b) {
		return s.before(ctx, j, p, client, r, b)
	}
	s.learn(kind, p.Action, b)
	return s.result(ctx, b)
}

// learn notes how an action went that was built alone.
func (s *Server) learn(kind string, a *action.Action, b *gavelv1.Build) {
	s.shifts.habits.learn(kind, time.Duration(b.RunMillis)*time.Millisecond)
	if isRandom(b) {
		s.shifts.habits.avoid(nameOf(kind, a))
	}
}

// readAction reads an action and its command. What is missing is said in REAPI's own way.
func (s *Server) readAction(ctx context.Context, d cas.Digest) (raw, command []byte, err error) {
	if raw, err = s.read(ctx, d, cas.MaxActionBytes); errors.Is(err, cas.ErrNotFound) {
		return nil, nil, Missing(false, d)
	}
	if err != nil {
		return nil, nil, err
	}
	of, err := action.CommandDigest(raw)
	if err != nil {
		return nil, nil, err
	}
	if command, err = s.read(ctx, of, cas.MaxCommandBytes); errors.Is(err, cas.ErrNotFound) {
		return nil, nil, Missing(false, of)
	}
	return raw, command, err
}

// lacking names the inputs of a client's action that are missing, or else returns why.
func (s *Server) lacking(ctx context.Context, client []byte, why error) error {
	var m repb.Action
	if err := proto.Unmarshal(client, &m); err != nil {
		return why
	}
	root, err := cas.FromProto(m.InputRootDigest)
	if err != nil {
		return why
	}
	gone, err := tree.Missing(ctx, s.blobs(ctx), root)
	if statusOf(err).Code() == codes.InvalidArgument { // no upload would help
		return err
	}
	if err == nil && len(gone) > 0 {
		return Missing(false, gone...)
	}
	return why
}

// put stores small blobs.
func (s *Server) put(ctx context.Context, blobs map[cas.Digest][]byte) error {
	all := make([]cas.Blob, 0, len(blobs))
	for d, raw := range blobs {
		all = append(all, cas.Blob{Digest: d, Open: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(raw)), nil }})
	}
	return s.store.Upload(ctx, all, func(cas.Digest) {})
}
