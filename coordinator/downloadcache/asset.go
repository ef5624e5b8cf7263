// Package downloadcache serves the Remote Asset API at a coordinator. It finds blobs by their checksum, and by the names under
// which they were pushed. It never fetches from the network. It stores only hashes of URIs and qualifiers, because they
// may contain passwords. A caller gets only blobs that it can read, or that a teammate has pushed and can read.
package downloadcache

import (
	"context"
	"errors"
	"log/slog"

	rapb "github.com/bazelbuild/remote-apis/build/bazel/remote/asset/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/cas/blake3names"
	"gavel/cas/visibility"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Blobs is the farm's store. service.Blobs implements it.
type Blobs interface {
	// View returns the store restricted to the blobs that a reader may read.
	View(reader build.ID) cas.Store
	// Share grants a reader read access to blobs.
	Share(ctx context.Context, reader build.ID, ds []cas.Digest) error
	AccountOf(reader build.ID) build.ID
	Access() visibility.Access
}

// Config holds the arguments of New. In its fields, a reader is an account or one user of an account.
type Config struct {
	Records *Records
	Blobs   Blobs
	Blake3  *blake3names.Table
	// Caller authenticates a call, and returns its reader.
	Caller func(context.Context) (build.ID, error)
	// Teammate returns the team of an account, as raftfsm.State.Teammate does.
	Teammate func(account build.ID, rule string) raftfsm.Teammate
	// SizeOf returns the size of a blob with a SHA-256 hash. The reader need not be able to read it.
	SizeOf func(reader build.ID, hash string) (size int64, found bool, err error)
	Log    *slog.Logger
}

// Server implements the services Fetch and Push.
type Server struct {
	rapb.UnimplementedFetchServer
	rapb.UnimplementedPushServer
	config Config
}

// New returns a Remote Asset API server with the given configuration.
func New(c Config) *Server { return &Server{config: c} }

// Register adds both services to a gRPC server.
func (s *Server) Register(to grpc.ServiceRegistrar) {
	rapb.RegisterFetchServer(to, s)
	rapb.RegisterPushServer(to, s)
}

// caller is the authenticated sender of a call.
type caller struct {
	reader, account build.ID
	raftfsm.Teammate
}

func (s *Server) caller(ctx context.Context) (caller, error) {
	reader, err := s.config.Caller(ctx)
	if err != nil {
		return caller{}, err
	}
	account := s.config.Blobs.AccountOf(reader)
	return caller{reader, account, s.config.Teammate(account, "")}, nil
}

// namespaces returns the namespaces that a caller reads or, if writes is set, writes: its own and its team's. A team's
// customers have a separate namespace, so that they cannot replace the members' names.
func (c caller) namespaces(writes bool) []build.ID {
	spaces := []build.ID{wire.NewHasher("assets of a reader").Fixed(c.reader).Sum()}
	if c.Team != "" && !(writes && c.Isolated) {
		kind := "assets of a team"
		if c.Customer {
			kind = "assets of a team's customers"
		}
		spaces = append(spaces, wire.NewHasher(kind).Text(c.Team).Sum())
	}
	return spaces
}

// publicError converts err to a gRPC status for the caller. Local errors are only logged, because they contain paths.
func (s *Server) publicError(ctx context.Context, err error) error {
	if _, isStatus := status.FromError(err); isStatus {
		return err
	}
	switch {
	case ctx.Err() != nil:
		return status.FromContextError(ctx.Err()).Err()
	case errors.Is(err, visibility.ErrDenied):
		return status.Error(codes.PermissionDenied, err.Error())
	case errors.Is(err, cas.ErrMalformed), errors.Is(err, cas.ErrTooLarge):
		return status.Error(codes.InvalidArgument, err.Error())
	}
	s.config.Log.Error("a call of the Remote Asset API failed", "error", err)
	return status.Error(codes.Internal, "the farm's asset store failed; try again, and ask the farm's operator if the error persists")
}
