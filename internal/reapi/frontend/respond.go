package frontend

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
)

// respond executes an action and returns what its client is told.
func (s *Server) respond(ctx context.Context, session *Session, op *operation, a pipeline.Action) *repb.ExecuteResponse {
	answer, err := s.execute(ctx, session, a, op.blake3)
	out, hint := &repb.ExecuteResponse{Result: answer.Result, CachedResult: answer.Cached}, ""
	switch cause := context.Cause(ctx); {
	case err == nil && answer.Cached:
		return out
	case err == nil:
		op.took(answer)
		session.Notes.whenVerified(a.Metadata, answer)
		if answer.Manifest.Status == build.StatusTimeout { // clients know it by the status
			err = status.Errorf(codes.DeadlineExceeded, "the command was stopped at its time limit of %v", time.Duration(answer.Of.Action.TimeoutMillis)*time.Millisecond)
		} else if answer.Result.ExitCode != 0 && wantsNetwork(answer.Result.StdoutRaw) {
			hint = ". Builds see no network: what an action needs must be among its inputs"
		}
	case errors.Is(cause, pipeline.ErrCancelled):
		err = status.Error(codes.Canceled, cause.Error())
	case errors.Is(err, cas.ErrNotFound):
		err = status.Error(codes.FailedPrecondition, err.Error())
	case s.ctx.Err() != nil:
		err = status.Error(codes.Unavailable, "the server stops; try again")
	}
	out.Status, out.Message = statusOf(err).Proto(), session.whereToLook(op.progress().Build, hint, a.Metadata)
	return out
}

// whereToLook says where a person finds more about a build. Bazel prints it if the action fails.
func (s *Session) whereToLook(id build.ID, hint string, m *repb.RequestMetadata) string {
	if id == (build.ID{}) {
		return ""
	}
	text := fmt.Sprintf("gavel status %x%s shows what became of it%s", id, s.Flags, hint)
	if s.Pages == "" {
		return text
	}
	text += fmt.Sprintf("\nthis action: %s/build/%x", s.Pages, id)
	if invocation := m.GetToolInvocationId(); invocation != "" && s.Notes != nil {
		text += fmt.Sprintf("\nall actions: %s/bazel/%s", s.Pages, url.PathEscape(invocation))
	}
	return text
}

// execute executes an action. If it is named by BLAKE3, the farm translates it, and its result.
func (s *Server) execute(ctx context.Context, session *Session, a pipeline.Action, blake3 bool) (answer pipeline.Answer, err error) {
	if !blake3 {
		return session.Pipeline.Execute(ctx, a)
	}
	client := &gavelv1.RenameRequest{Action: a.Name.String()}
	own, err := s.rename(ctx, session, client)
	if err != nil {
		return answer, err
	}
	if a.Name, err = cas.ParseDigest(own.Action); err != nil {
		return answer, err
	}
	answer, err = session.Pipeline.Execute(ctx, a)
	if status.Code(err) == codes.FailedPrecondition {
		// An input may have gone meanwhile, and the client knows it only by BLAKE3.
		if _, gone := s.rename(ctx, session, client); gone != nil {
			err = gone
		}
	}
	if err != nil {
		return answer, err
	}
	raw, err := proto.Marshal(answer.Result)
	if err != nil {
		return pipeline.Answer{}, err
	}
	other, err := s.rename(ctx, session, &gavelv1.RenameRequest{Result: raw})
	if err != nil {
		return pipeline.Answer{}, err
	}
	answer.Result = &repb.ActionResult{}
	return answer, proto.Unmarshal(other.Result, answer.Result)
}
