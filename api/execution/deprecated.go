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

// These are aliases for the types of the REAPI front end and of its pipeline.
type (
	Server       = frontend.Server
	Proxy        = frontend.Proxy
	Notes        = frontend.Notes
	Prepared     = pipeline.Prepared
	DirectAnswer = pipeline.Given
	Outcome      = pipeline.Outcome
)

// MaxNotes limits the number of invocation notes in one call.
const MaxNotes = frontend.MaxNotes

// NewProxy returns a Proxy that forwards calls to the farm at conn, and works together with the server s.
func NewProxy(conn grpc.ClientConnInterface, s *Server) *Proxy { return frontend.NewProxy(conn, s) }

// NewNotes returns a Notes, which collects notes about Bazel's invocations and passes them to the farm by calling send.
func NewNotes(send func(context.Context, *gavelv1.InvocationNotes) error) *Notes {
	return frontend.NewNotes(send)
}

// Bounded returns a copy of an invocation note, truncated to a limited size.
func Bounded(n *gavelv1.InvocationNote) *gavelv1.InvocationNote { return frontend.Bounded(n) }

// ActionOf parses the digest of the action that a REAPI request refers to.
func ActionOf(p *repb.Digest, f repb.DigestFunction_Value) (cas.Digest, bool, error) {
	return frontend.ActionOf(p, f)
}

// IsStdout reports whether a ByteStream resource name refers to a command's console output.
func IsStdout(resource string) bool { return frontend.IsStdout(resource) }

// Untranslated converts an error from package cas/names to a gRPC status.
func Untranslated(ctx context.Context, log *slog.Logger, err error) error {
	return frontend.Untranslated(ctx, log, err)
}

// Missing returns the error that tells a REAPI client which blobs it must upload.
func Missing(blake3 bool, ds ...cas.Digest) error { return pipeline.Missing(blake3, ds...) }

// Prepare converts a client's encoded REAPI action and its command to an action that the farm can build.
func Prepare(ctx context.Context, from cas.Fetcher, raw, command []byte) (*Prepared, error) {
	return pipeline.PrepareAsReleased(ctx, from, raw, command)
}

// WorkerOf formats a build's id for the field in which REAPI expects a worker's name.
func WorkerOf(id [32]byte) string { return pipeline.WorkerOf(id) }

// RowOf formats a shift's id and the number of one of its actions (rows) for the field in which REAPI expects a
// worker's name.
func RowOf(id [32]byte, row int) string { return pipeline.RowOf(id, row) }

// BuildOf parses a name that WorkerOf or RowOf returned. row is -1 for a name from WorkerOf.
func BuildOf(worker string) (id [32]byte, row int, err error) { return pipeline.BuildOf(worker) }
