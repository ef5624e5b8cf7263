package execution

import (
	"context"
	"log/slog"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/reapi/frontend"
	"gavel/internal/reapi/pipeline"
)

// The types of the front end and of its pipeline.
type (
	Server       = frontend.Server
	Proxy        = frontend.Proxy
	Notes        = frontend.Notes
	Prepared     = pipeline.Prepared
	DirectAnswer = pipeline.Given
	Outcome      = pipeline.Outcome
)

// MaxNotes bounds the notes of one call.
const MaxNotes = frontend.MaxNotes

// NewProxy makes a proxy to the farm at conn, beside s.
func NewProxy(conn grpc.ClientConnInterface, s *Server) *Proxy { return frontend.NewProxy(conn, s) }

// NewNotes makes Notes that reach the farm by send.
func NewNotes(send func(context.Context, *gavelv1.InvocationNotes) error) *Notes {
	return frontend.NewNotes(send)
}

// Bounded returns a copy of a note whose size is bounded.
func Bounded(n *gavelv1.InvocationNote) *gavelv1.InvocationNote { return frontend.Bounded(n) }

// ActionOf reads the name of the action that a request is about.
func ActionOf(p *repb.Digest, f repb.DigestFunction_Value) (cas.Digest, bool, error) {
	return frontend.ActionOf(p, f)
}

// IsStdout reports whether a resource of ByteStream is what a command prints.
func IsStdout(resource string) bool { return frontend.IsStdout(resource) }

// Untranslated returns the status for an error of cas/names.
func Untranslated(ctx context.Context, log *slog.Logger, err error) error {
	return frontend.Untranslated(ctx, log, err)
}

// Missing tells a client which blobs it must upload.
func Missing(blake3 bool, ds ...cas.Digest) error { return pipeline.Missing(blake3, ds...) }

// Prepare translates an encoded action and its command.
func Prepare(ctx context.Context, from cas.Fetcher, raw, command []byte) (*Prepared, error) {
	return pipeline.PrepareAsReleased(ctx, from, raw, command)
}

// WorkerOf names a build where REAPI names a worker.
func WorkerOf(id [32]byte) string { return pipeline.WorkerOf(id) }

// RowOf names an action of a shift where REAPI names a worker.
func RowOf(id [32]byte, row int) string { return pipeline.RowOf(id, row) }

// BuildOf returns the build that WorkerOf or RowOf named. row is -1 if it was WorkerOf.
func BuildOf(worker string) (id [32]byte, row int, err error) { return pipeline.BuildOf(worker) }
