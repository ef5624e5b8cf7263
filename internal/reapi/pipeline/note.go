package pipeline

import (
	"context"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/internal/protocol/assurancepb"
	"gavel/raftfsm/build"
)

// Note adds an answer to the farm's record of an invocation, which `gavel confirm --invocation` checks. Cache hits need no
// Note, because the action cache records them itself. assurancepb.MetadataOf(ctx) has the invocation's build request id.
type Note func(ctx context.Context, invocation string, a *gavelv1.InvocationAnswer) error

// begin starts to add the answer a to the farm's record of a run of Bazel. It works in the background, so that the
// caller can make another call to the farm meanwhile. The client may get the answer only if the returned function
// `wait` returns nil. Nothing is recorded if n or a is nil, or if the metadata m has no invocation id.
func (n Note) begin(ctx context.Context, m *repb.RequestMetadata, a *gavelv1.InvocationAnswer) (wait func() error) {
	if n == nil || a == nil || m.GetToolInvocationId() == "" {
		return func() error { return nil }
	}
	a = proto.CloneOf(a)
	a.Target = m.TargetId
	ended := make(chan error, 1)
	go func() { ended <- n(assurancepb.WithMetadata(ctx, m), m.ToolInvocationId, a) }()
	return func() error {
		if err := <-ended; err != nil {
			return status.Errorf(codes.Unavailable, "the result cannot be recorded for gavel confirm: %s", status.Convert(err).Message())
		}
		return nil
	}
}

// NoteShared records that a run of Bazel received the answer a, which was produced for another request for the same
// action. The metadata m identifies that run. Get the argument a from Answer.Noted.
func (p *Pipeline) NoteShared(ctx context.Context, m *repb.RequestMetadata, a *gavelv1.InvocationAnswer) error {
	return p.note.begin(ctx, m, a)()
}

// Noted converts an answer to an entry of the invocation's record. It returns nil for a failed action that is not a
// test, because no other action uses that result.
func (a Answer) Noted() *gavelv1.InvocationAnswer {
	switch {
	case a.early != nil:
		return a.early
	case a.Cached:
		id, row, err := BuildOf(a.Result.GetExecutionMetadata().GetWorker())
		if err != nil {
			return nil
		}
		return &gavelv1.InvocationAnswer{Step: &gavelv1.Step{Build: id[:], Row: int32(row)}}
	case !a.Of.Action.Test && (a.Result.ExitCode != 0 || a.Fault() != nil):
		return nil
	}
	plain := !failed(a.Manifest) && a.Build.Verdict == build.Agreed.String() && a.Assurance.Meets(assurance.Strict()) == nil
	return &gavelv1.InvocationAnswer{Step: a.step(), Plain: plain}
}

func (a Answer) step() *gavelv1.Step {
	if a.Build == nil {
		return nil
	}
	return &gavelv1.Step{Build: a.Build.Id, Row: int32(a.Row)}
}

// notedEarly is like Noted, for an answer that has no verdict yet.
func (p *provisional) notedEarly(a Action, g *Given, answer Answer) *gavelv1.InvocationAnswer {
	out := &gavelv1.InvocationAnswer{
		Step: answer.step(), Manifest: new(cas.Of(g.Manifest.Bytes()).Sum())[:], Action: new(a.Action.Digest.Sum())[:], ActionBytes: uint64(a.Action.Digest.Size),
		Pool: p.farm.orderNow(a).Pool, Kind: a.Place.Kind, WorkerName: g.WorkerName, Signature: g.Signature,
	}
	if g.Worker != (build.ID{}) {
		out.Worker = g.Worker[:]
	}
	return out
}

// noteJudged records a direct answer again, now with the build that gave its verdict. Without this entry, gavel confirm
// would rebuild the action.
func (p *provisional) noteJudged(a Action, early *gavelv1.InvocationAnswer, against Answer, held bool) {
	if early == nil || early.Step != nil || against.Build == nil {
		return
	}
	judged := &gavelv1.InvocationAnswer{Step: against.step(), Manifest: early.Manifest, Action: early.Action, Judged: true, Held: held}
	_ = p.note.begin(p.tasks.ctx, a.Metadata, judged)()
}
