package frontend

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/display"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/buildlog"
	"gavel/internal/reapi/pipeline"
)

const (
	// MaxNotes limits the number of notes in one call. maxNoteText limits each text in a note, and maxCallConsole limits a
	// call's console output. So a call has at most about two megabytes.
	MaxNotes       = 1000
	maxNoteText    = 160
	maxCallConsole = 1 << 20
	// These limit the notes, and their console bytes, that stay queued while the farm is unreachable. Further notes are dropped.
	maxWaitingNotes   = 20 * MaxNotes
	maxWaitingConsole = 16 * maxCallConsole
	// notesTimeout is the timeout for sending all queued notes.
	notesTimeout = 5 * time.Second
)

// Notes reports the outcomes of each Bazel invocation's actions to the farm, for the web pages. Each report is a note, and
// no action waits for one. Notes that the farm does not accept are dropped, and the next call to the farm marks their
// invocations as incomplete. A nil *Notes sends nothing.
type Notes struct {
	// Console is the key that encrypts Bazel's console output. If it is nil, that output is dropped. Set it before the first
	// call.
	Console *buildevents.Key
	// Shared reports whether the account's team may read console output. If so, the team's key replaces Console.
	// Shared may be nil. Set it before the first call.
	Shared func(context.Context) bool

	send    func(context.Context, *gavelv1.InvocationNotes) error
	sending sync.Mutex // held by Flush, so that notes stay in order

	mu      sync.Mutex // guards the fields below
	waiting []*gavelv1.InvocationNote
	console int             // the bytes of console text in the waiting notes
	lost    map[string]bool // the invocations with dropped notes; at most MaxNotes entries
}

// NewNotes returns Notes that use send to reach the farm.
func NewNotes(send func(context.Context, *gavelv1.InvocationNotes) error) *Notes {
	return &Notes{send: send, lost: map[string]bool{}}
}

// consoleKey returns the key that encrypts a new invocation's console output: the team's key or n.Console.
func (n *Notes) consoleKey(ctx context.Context) *buildevents.Key {
	ctx, cancel := context.WithTimeout(ctx, notesTimeout)
	defer cancel()
	if n.Shared != nil && n.Shared(ctx) {
		return &buildevents.Key{Public: buildlog.TeamKey().Public()}
	}
	return n.Console
}

// Bounded returns a copy of a note with a limited size. Long texts are cut in the middle.
func Bounded(n *gavelv1.InvocationNote) *gavelv1.InvocationNote {
	cut := func(s string) string {
		if len(s) > maxNoteText {
			s = s[:maxNoteText/2-len("…")] + "…" + s[len(s)-maxNoteText/2:]
		}
		return strings.ToValidUTF8(strings.ReplaceAll(s, "\x00", ""), "")
	}
	out := &gavelv1.InvocationNote{
		Kind: n.Kind, Invocation: cut(n.Invocation), Target: cut(n.Target), Mnemonic: cut(n.Mnemonic), Output: cut(n.Output), Detail: cut(n.Detail),
		RunMillis: n.RunMillis, AnswerMillis: n.AnswerMillis, Row: n.Row, Sequence: n.Sequence, AskedWallMillis: n.AskedWallMillis, Times: copyTimes(n.Times),
	}
	if len(n.Build) == 32 {
		out.Build = n.Build
	}
	if len(n.Action) == 32 && n.ActionBytes > 0 {
		out.Action, out.ActionBytes, out.Blake3 = n.Action, n.ActionBytes, n.Blake3
	}
	if len(n.Console) <= buildevents.MaxSealedBytes && len(n.Order) <= 32 {
		out.Console, out.Order = n.Console, n.Order
	}
	return out
}

func (n *Notes) add(note *gavelv1.InvocationNote) {
	if n == nil || note.Invocation == "" {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case note.Kind == gavelv1.InvocationNote_KIND_FAILED: // Bazel prints a link to its page, which the user may open at once
		go n.Flush()
	case len(n.waiting) == 0:
		time.AfterFunc(buildevents.NotesPause, n.Flush)
	}
	if len(n.waiting) < maxWaitingNotes && n.console+len(note.Console) <= maxWaitingConsole {
		n.waiting, n.console = append(n.waiting, Bounded(note)), n.console+len(note.Console)
	} else {
		n.lose(Bounded(note))
	}
}

// lose remembers the invocations whose notes were dropped. The caller holds n.mu.
func (n *Notes) lose(notes ...*gavelv1.InvocationNote) {
	for _, note := range notes {
		if len(n.lost) < MaxNotes {
			n.lost[note.Invocation] = true
		}
	}
}

func incomplete(invocation string) *gavelv1.InvocationNote {
	return &gavelv1.InvocationNote{Invocation: invocation, Detail: buildevents.Incomplete}
}

// Flush sends the queued notes.
func (n *Notes) Flush() {
	if n == nil {
		return
	}
	n.sending.Lock()
	defer n.sending.Unlock()
	n.mu.Lock()
	var rest []*gavelv1.InvocationNote
	for invocation := range n.lost {
		rest = append(rest, incomplete(invocation))
	}
	clear(n.lost)
	rest = append(rest, n.waiting...)
	n.waiting, n.console = nil, 0
	n.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), notesTimeout)
	defer cancel()
	for len(rest) > 0 {
		count := 0
		for console := 0; count < min(len(rest), MaxNotes) && console < maxCallConsole; count++ {
			console += len(rest[count].Console)
		}
		if n.send(ctx, &gavelv1.InvocationNotes{Batch: rand.Uint64() | 1, Notes: rest[:count]}) != nil { // the farm is unreachable, full or too old
			n.mu.Lock()
			n.lose(rest...)
			n.mu.Unlock()
			return
		}
		rest = rest[count:]
	}
}

// Cached records that the action cache returned r for the request q. The invocation is taken from the request metadata
// in ctx.
func (n *Notes) Cached(ctx context.Context, q *repb.GetActionResultRequest, r *repb.ActionResult) {
	m := assurancepb.MetadataOf(ctx)
	note := noteOf(gavelv1.InvocationNote_KIND_CACHED, m, r)
	if d, blake3, err := ActionOf(q.GetActionDigest(), q.GetDigestFunction()); err == nil {
		named{action: d, blake3: blake3}.addTo(note)
	}
	n.add(note)
	n.stillDiffers(m, r)
}

// addTo stores the action's digest in a note, so that a later run can be compared with this one.
func (n named) addTo(note *gavelv1.InvocationNote) {
	note.Action, note.ActionBytes, note.Blake3 = new(n.action.Sum())[:], n.action.Size, n.blake3
}

// stillDiffers tells the farm, in a note for the web pages, that the cached result r is not reproducible. It does so
// only if r was marked as not reproducible when it was built.
func (n *Notes) stillDiffers(m *repb.RequestMetadata, r *repb.ActionResult) {
	if pipeline.IsNotReproducible(r) {
		note := noteOf(gavelv1.InvocationNote_KIND_DIFFERS, m, r)
		note.Detail = "from the cache; the same inputs gave different results when it was built"
		n.add(note)
	}
}

// whenVerified waits for the verdict on answer a. It adds one note if the runs' results differed, and one if a worker's result was
// rejected. For a provisional answer it waits in the background, and also notes how long the verdict took.
func (n *Notes) whenVerified(m *repb.RequestMetadata, a pipeline.Answer, step uint64) {
	note := func(final pipeline.Answer) {
		differs := noteOf(gavelv1.InvocationNote_KIND_DIFFERS, m, a.Result)
		if final.Refuted {
			differs.Detail = buildevents.NotConfirmed
		} else if final.Assurance.Verdict == assurance.NotReproducible {
			differs.Detail = final.Build.Verdict
		}
		if differs.Detail != "" {
			n.add(differs)
		}
		if final.Build == nil {
			return
		}
		if how, workers := display.Rejected(final.Build, final.Row); how != "" {
			caught := noteOf(gavelv1.InvocationNote_KIND_CAUGHT, m, final.Result)
			caught.Detail = string(how) + ": " + strings.Join(workers, ", ")
			n.add(caught)
		}
	}
	if a.Final == nil {
		note(a)
	} else if n != nil {
		go func() { // this goroutine ends at the latest when the pipeline stops
			answered := time.Now()
			if final, err := a.Final(); err == nil {
				note(final)
				times := &gavelv1.ActionTimes{Step: step, VerifyMillis: time.Since(answered).Milliseconds()}
				if !final.Refuted {
					times.Confirmations = uint32(final.Assurance.Confirmations)
				}
				n.add(&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_VERIFIED, Invocation: m.GetToolInvocationId(), Times: times})
			}
		}()
	}
}

// answered adds a note with an operation's outcome. It is called after the response was sent to a client.
func (n *Notes) answered(m *repb.RequestMetadata, op *operation, asked time.Time) {
	op.mu.Lock()
	answer, id, runMillis, times, output := op.response, op.Build, op.runMillis, op.times, op.output
	op.mu.Unlock()
	note := noteOf(gavelv1.InvocationNote_KIND_BUILT, m, answer.Result)
	note.RunMillis, note.AnswerMillis, note.Output = runMillis, time.Since(asked).Milliseconds(), cmp.Or(note.Output, output)
	note.AskedWallMillis, note.Times = asked.UnixMilli(), times
	op.addTo(note)
	if note.Build == nil && id != [32]byte{} {
		note.Build = id[:]
	}
	switch end := status.FromProto(answer.Status); {
	case op.hit.Load():
		note.Kind = gavelv1.InvocationNote_KIND_CACHED
		n.stillDiffers(m, answer.Result)
	case end.Code() == codes.FailedPrecondition && len(answer.Status.Details) > 0:
		return // the client will upload the missing blobs and retry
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
	if id, row, err := pipeline.BuildOf(r.GetExecutionMetadata().GetWorker()); err == nil {
		note.Build = id[:]
		if row >= 0 {
			note.Row = new(uint32(row))
		}
	}
	return note
}
