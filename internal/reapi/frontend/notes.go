package frontend

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bespb "google.golang.org/genproto/googleapis/devtools/build/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/internal/reapi/pipeline"
)

const (
	// MaxNotes bounds the notes of one call, and maxNoteText each text in a note. So a call has at most
	// about a megabyte.
	MaxNotes    = 1000
	maxNoteText = 160
	// maxWaitingNotes bounds the notes that wait while the farm is away. Later ones are dropped.
	maxWaitingNotes = 20 * MaxNotes
	// notesPause is how long notes are gathered, so that a busy farm gets few calls.
	notesPause = 500 * time.Millisecond
	// notesTimeout bounds the sending of all notes that wait.
	notesTimeout = 5 * time.Second
)

// Notes tells the farm what became of the actions of each invocation, for its web pages. No action
// waits for that, and notes that the farm does not take are dropped. A nil *Notes tells nothing.
type Notes struct {
	send    func(context.Context, *gavelv1.InvocationNotes) error
	sending sync.Mutex // held by Flush, so that notes stay in order

	mu      sync.Mutex // guards waiting
	waiting []*gavelv1.InvocationNote
}

// NewNotes makes Notes that reach the farm by send.
func NewNotes(send func(context.Context, *gavelv1.InvocationNotes) error) *Notes {
	return &Notes{send: send}
}

// Bounded returns a copy of a note whose size is bounded: long texts keep their ends.
func Bounded(n *gavelv1.InvocationNote) *gavelv1.InvocationNote {
	cut := func(s string) string {
		if len(s) > maxNoteText {
			s = s[:maxNoteText/2-len("…")] + "…" + s[len(s)-maxNoteText/2:]
		}
		return strings.ToValidUTF8(s, "")
	}
	out := &gavelv1.InvocationNote{
		Kind: n.Kind, Invocation: cut(n.Invocation), Target: cut(n.Target), Mnemonic: cut(n.Mnemonic), Output: cut(n.Output), Detail: cut(n.Detail),
		RunMillis: n.RunMillis, AnswerMillis: n.AnswerMillis,
	}
	if len(n.Build) == 32 {
		out.Build = n.Build
	}
	return out
}

func (n *Notes) add(note *gavelv1.InvocationNote) {
	if n == nil || note.Invocation == "" {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.waiting) == 0 {
		time.AfterFunc(notesPause, n.Flush)
	}
	if len(n.waiting) < maxWaitingNotes {
		n.waiting = append(n.waiting, Bounded(note))
	}
}

// Flush sends the notes that wait.
func (n *Notes) Flush() {
	if n == nil {
		return
	}
	n.sending.Lock()
	defer n.sending.Unlock()
	n.mu.Lock()
	rest := n.waiting
	n.waiting = nil
	n.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), notesTimeout)
	defer cancel()
	for notes := range slices.Chunk(rest, MaxNotes) {
		if n.send(ctx, &gavelv1.InvocationNotes{Batch: rand.Uint64() | 1, Notes: notes}) != nil {
			return // the farm is away, or of an earlier release
		}
	}
}

// Cached notes that the action cache answered the call of ctx with a result.
func (n *Notes) Cached(ctx context.Context, r *repb.ActionResult) {
	n.add(noteOf(gavelv1.InvocationNote_KIND_CACHED, metadataOf(ctx), r))
}

// whenVerified notes an action whose results differ, when its answer has a verdict.
func (n *Notes) whenVerified(m *repb.RequestMetadata, a pipeline.Answer) {
	note := func(final pipeline.Answer) {
		differs := noteOf(gavelv1.InvocationNote_KIND_DIFFERS, m, a.Result)
		if final.Refuted {
			differs.Detail = "the early answer was not confirmed"
		} else if final.Assurance.Verdict == assurance.NotReproducible {
			differs.Detail = final.Build.Verdict
		}
		if differs.Detail != "" {
			n.add(differs)
		}
	}
	if a.Final == nil {
		note(a)
	} else if n != nil {
		go func() { // it ends with the pipeline
			if final, err := a.Final(); err == nil {
				note(final)
			}
		}()
	}
}

// answered notes how an operation ended whose answer a client has got.
func (n *Notes) answered(m *repb.RequestMetadata, op *operation, after time.Duration) {
	op.mu.Lock()
	answer, id, ran := op.response, op.Build, op.ran
	op.mu.Unlock()
	note := noteOf(gavelv1.InvocationNote_KIND_BUILT, m, answer.Result)
	note.RunMillis, note.AnswerMillis = ran.Milliseconds(), after.Milliseconds()
	if note.Build == nil && id != [32]byte{} {
		note.Build = id[:]
	}
	switch end := status.FromProto(answer.Status); {
	case answer.CachedResult:
		note.Kind = gavelv1.InvocationNote_KIND_CACHED
	case end.Code() == codes.FailedPrecondition && len(answer.Status.Details) > 0:
		return // the client uploads what is missing and asks again
	case end.Code() != codes.OK:
		note.Kind, note.Detail = gavelv1.InvocationNote_KIND_FAILED, end.Message()
	case answer.Result.GetExitCode() != 0:
		note.Kind, note.Detail = gavelv1.InvocationNote_KIND_FAILED, fmt.Sprintf("exit status %d", answer.Result.ExitCode)
	}
	n.add(note)
}

func noteOf(kind gavelv1.InvocationNote_Kind, m *repb.RequestMetadata, r *repb.ActionResult) *gavelv1.InvocationNote {
	note := &gavelv1.InvocationNote{Kind: kind, Invocation: m.GetToolInvocationId(), Target: m.GetTargetId(), Mnemonic: m.GetActionMnemonic()}
	if files := r.GetOutputFiles(); len(files) > 0 {
		note.Output = files[0].Path
	} else if dirs := r.GetOutputDirectories(); len(dirs) > 0 {
		note.Output = dirs[0].Path
	}
	if id, _, err := pipeline.BuildOf(r.GetExecutionMetadata().GetWorker()); err == nil {
		note.Build = id[:]
	}
	return note
}

// events is the Build Event Service, for Bazel's --bes_backend. It notes when an invocation begins and how
// it ends. It acknowledges Bazel's own events without reading them: they hold the user's environment,
// which must not reach the farm.
type events struct {
	admit func(context.Context) (*Session, error)
}

// RegisterEvents adds the Build Event Service to a gRPC server. admit returns a session with the notes of a call.
func RegisterEvents(to *grpc.Server, admit func(context.Context) (*Session, error)) {
	bespb.RegisterPublishBuildEventServer(to, events{admit})
}

// PublishLifecycleEvent implements bespb.PublishBuildEventServer.
func (e events) PublishLifecycleEvent(ctx context.Context, q *bespb.PublishLifecycleEventRequest) (*emptypb.Empty, error) {
	session, err := e.admit(ctx)
	if err != nil {
		return nil, err
	}
	if state := stateAfter(q.GetBuildEvent().GetEvent()); state != "" {
		session.Notes.add(&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_STATE, Invocation: q.BuildEvent.GetStreamId().GetInvocationId(), Detail: state})
	}
	return &emptypb.Empty{}, nil
}

// stateAfter returns the state of an invocation after an event, or "" if the event does not change it.
func stateAfter(e *bespb.BuildEvent) string {
	switch end := e.GetInvocationAttemptFinished(); {
	case e.GetInvocationAttemptStarted() != nil:
		return "running"
	case end == nil:
		return ""
	case end.GetInvocationStatus().GetResult() == bespb.BuildStatus_COMMAND_SUCCEEDED:
		return "succeeded"
	case end.GetInvocationStatus().GetResult() == bespb.BuildStatus_COMMAND_FAILED:
		return "failed"
	}
	return "ended"
}

// PublishBuildToolEventStream implements bespb.PublishBuildEventServer.
func (e events) PublishBuildToolEventStream(stream bespb.PublishBuildEvent_PublishBuildToolEventStreamServer) error {
	_, err := e.admit(stream.Context())
	return pass(stream, err, func(q *bespb.PublishBuildToolEventStreamRequest) error {
		event := q.GetOrderedBuildEvent()
		return stream.Send(&bespb.PublishBuildToolEventStreamResponse{StreamId: event.GetStreamId(), SequenceNumber: event.GetSequenceNumber()})
	})
}
