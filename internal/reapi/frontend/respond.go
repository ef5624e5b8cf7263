package frontend

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/blake3names"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
)

// maxRemarksBytes limits the remarks (gavel's own messages about a command) in a response's message. Its ServerLogs link the full text.
const maxRemarksBytes = 8 << 10

// notReproducible is the remark for a result that does not reproduce, whether it is new or cached.
const notReproducible = "This result is not reproducible: the same inputs gave different results. To find the cause, run gavel flaky\n"

func (s *Server) respond(ctx context.Context, session *Session, op *operation, a pipeline.Action) *repb.ExecuteResponse {
	began := time.Now()
	answer, err := s.execute(ctx, session, a, op.blake3)
	out, remarks := &repb.ExecuteResponse{Result: answer.Result, CachedResult: answer.Cached && !answer.Followed}, ""
	row := -1
	if err == nil {
		op.noted = answer.Noted()
	}
	switch cause := context.Cause(ctx); {
	case err == nil && answer.Cached:
		op.hit.Store(true)
		if pipeline.IsNotReproducible(answer.Result) {
			id, row, _ := pipeline.BuildOf(answer.Result.ExecutionMetadata.Worker) // if this fails, id is zero and the message has no link
			out.Message = strings.TrimSpace(notReproducible + session.whereToLook(id, row, a.Metadata))
		}
		return out
	case err == nil:
		times, runMillis := s.timesOf(session, a.Metadata.GetToolInvocationId(), answer, began)
		op.took(answer, times, runMillis)
		row = answer.Row
		session.Notes.whenVerified(a.Metadata, answer, times.Step)
		err, remarks = answer.Fault(), remarksOn(answer)
		if answer.RemarksDigest.Size > 0 {
			out.ServerLogs = map[string]*repb.LogFile{"gavel": {Digest: answer.RemarksDigest.Proto(), HumanReadable: true}}
		}
		if answer.Of.Action.Test && err == nil && remarks == "" && answer.Result.ExitCode != 0 {
			return out // add no message, because Bazel would write it into the test's log
		}
		if pipeline.IsNotReproducible(answer.Result) {
			remarks += notReproducible
		}
		for _, warning := range answer.Of.Place.Warnings {
			remarks += warning + "\n"
		}
	case errors.Is(cause, pipeline.ErrCancelled):
		err = status.Error(codes.Canceled, cause.Error())
	case errors.Is(err, cas.ErrNotFound):
		err = status.Error(codes.FailedPrecondition, err.Error())
	case s.ctx.Err() != nil:
		err = status.Error(codes.Unavailable, "the server is stopping; try again")
	}
	where := session.whereToLook(op.progress().Build, row, a.Metadata)
	out.Status, out.Message = statusOf(err).Proto(), strings.TrimSpace(remarks+where)
	if out.Status.GetCode() == int32(codes.FailedPrecondition) && where != "" { // for this code, Bazel prints the status but not out.Message
		out.Status.Message += "\n" + where
	}
	return out
}

// remarksOn returns gavel's remarks on an answer, followed by a hint if one applies.
func remarksOn(a pipeline.Answer) string {
	text := strings.ToValidUTF8(string(a.Remarks[:min(len(a.Remarks), maxRemarksBytes)]), "")
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	switch r := a.Result; {
	case a.Manifest.Status == build.StatusTimeout:
		text += fmt.Sprintf("The command was stopped at its time limit of %v. Raise the action's own timeout (for example, the test timeout). "+
			"If the action has none, raise the platform property default-timeout\n", time.Duration(a.Of.Action.TimeoutMillis)*time.Millisecond)
		if a.Of.Action.Limits.CPUMillis == 0 && buildsize.DefaultCPUMillis(a.Build.GetSandboxProfile()) > 0 {
			text += "The command ran on one processor, which is the pool's default: ask for more with the platform property cpus\n"
		}
	case a.Manifest.Status == build.StatusOOM:
		text += "The command ran out of memory: raise its limit with the platform property memory\n"
	case r.ExitCode != 0 && (mentionsFullDisk(r.StdoutRaw) || mentionsFullDisk(r.StderrRaw)): // the worker cannot detect a full disk if the command deleted its files
		text += "If the command has filled /build or /tmp, raise its disk limit with the platform property disk\n"
	case r.ExitCode != 0 && (wantsNetwork(r.StdoutRaw) || wantsNetwork(r.StderrRaw)):
		text += "Builds have no network access: declare every file that the action needs as an input\n"
	case r.ExitCode == 0 && a.Of.Action.Test:
		text += "This is a test: its reports, stdout and stderr are not compared\n"
	}
	return text
}

// mentionsFullDisk reports whether a command's output mentions a full disk. It is used only to choose a hint for the user.
func mentionsFullDisk(log []byte) bool { return bytes.Contains(log, []byte("No space left on device")) }

// whereToLook returns a text that tells the user where to find details of a build or row. Bazel prints the text if the action fails.
func (s *Session) whereToLook(id build.ID, row int, m *repb.RequestMetadata) string {
	if id == (build.ID{}) {
		return ""
	}
	text := fmt.Sprintf("run gavel status %x%s to see the state of this build", id, s.Flags)
	if s.Pages == "" {
		return text
	}
	text += fmt.Sprintf("\nthis action: %s/build/%x", s.Pages, id)
	if row >= 0 {
		text += fmt.Sprintf("/action/%d", row)
	}
	if invocation := m.GetToolInvocationId(); invocation != "" && s.Notes != nil {
		text += fmt.Sprintf("?of=%s\nall actions: %s/bazel/%s", url.QueryEscape(invocation), s.Pages, url.PathEscape(invocation))
	}
	return text
}

// execute runs an action. If the client uses BLAKE3, the farm translates the digests of the action and its result.
func (s *Server) execute(ctx context.Context, session *Session, a pipeline.Action, blake3 bool) (answer pipeline.Answer, err error) {
	if !blake3 {
		answer, err = session.Pipeline.Execute(ctx, a)
		for d, open := range answer.Sealed {
			s.sealed.all().Add(d, open)
		}
		return answer, err
	}
	a.Blake3 = a.Name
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
		// An input may have been evicted. Translate again, so that the error names the input by its BLAKE3 digest.
		if _, gone := s.rename(ctx, session, client); gone != nil {
			err = gone
		}
	}
	if err != nil {
		return answer, err
	}
	if err = s.renameAnswer(ctx, session, &answer); err != nil {
		return pipeline.Answer{}, err
	}
	return answer, nil
}

// renameAnswer has the farm translate an answer's digests to BLAKE3. An encrypted stdout or stderr is hashed here: the farm cannot read it.
func (s *Server) renameAnswer(ctx context.Context, session *Session, answer *pipeline.Answer) error {
	own, sealed := proto.CloneOf(answer.Result), [2]*repb.Digest{}
	for i, d := range []**repb.Digest{&own.StdoutDigest, &own.StderrDigest} {
		if open := answer.Sealed[cas.Digest{Hash: (*d).GetHash(), Size: (*d).GetSizeBytes()}]; open != nil {
			plain, err := open(ctx)
			if err != nil {
				return err
			}
			s.sealed.all().Add(blake3names.Of(plain), open)
			*d, sealed[i] = nil, blake3names.Of(plain).Proto()
		}
	}
	raw, err := proto.Marshal(own)
	if err != nil {
		return err
	}
	other, err := s.rename(ctx, session, &gavelv1.RenameRequest{Result: raw})
	if err != nil {
		return err
	}
	r := new(repb.ActionResult)
	if err := proto.Unmarshal(other.Result, r); err != nil {
		return err
	}
	r.StdoutDigest, r.StderrDigest = cmp.Or(sealed[0], r.StdoutDigest), cmp.Or(sealed[1], r.StderrDigest)
	answer.Result, answer.RemarksDigest = r, cas.Empty // the remarks are already in the response's message
	return nil
}
