package server

import (
	"context"
	"io"
	"log/slog"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/cas/names"
	"gavel/cas/scope"
)

// Config is what a Server serves, and to whom.
type Config struct {
	Instance
	// Instances are stores of their own, by REAPI instance name. Any other name
	// means the Instance above: an account is what separates callers there.
	Instances map[string]Instance
	// AccountFrom names the account a call is made for. A gRPC status error is
	// passed on to the caller, any other becomes Unauthenticated.
	AccountFrom func(context.Context) ([32]byte, error)
	// Stream, if set, serves reads of other resources than blobs. taken is false for a blob.
	Stream func(q *bspb.ReadRequest, to bspb.ByteStream_ReadServer) (taken bool, err error)
	// Uploads reports whether the action cache at this address takes results that the caller has made. It may be nil.
	Uploads func(context.Context) bool
	// Names has the names of blobs by BLAKE3; nil if they have none.
	Names *names.Table
	// ReadsAtOnce is how many blobs of a batch are read at the same time. 0 means one, which is
	// best for a disk of this machine.
	ReadsAtOnce int
	// Executes says that the same address also executes actions, for GetCapabilities.
	Executes bool
	// Log receives failures of the store, of which callers see only that there was one.
	Log *slog.Logger
}

// Instance is a store and what accounts may do in it.
type Instance struct {
	Store  cas.Store
	Access scope.Access
}

// Server implements both services.
type Server struct {
	repb.UnimplementedContentAddressableStorageServer
	bspb.UnimplementedByteStreamServer
	config    Config
	uploads   *uploads
	writing   *turns // of the uploads that a stream is attached to
	unpacking *turns // of those among them that have a zstd decoder
}

// New returns a server; Close it when its gRPC server has stopped.
func New(c Config) *Server {
	return &Server{config: c, uploads: newUploads(), writing: newTurns(maxUploadsPerAccount, maxUploads), unpacking: newTurns(maxUnpackedPerAccount, maxUnpacked)}
}

// Register adds both services to a gRPC server, and the one that says what they offer.
func (s *Server) Register(to *grpc.Server) {
	repb.RegisterCapabilitiesServer(to, capabilities{executes: s.config.Executes, uploads: s.config.Uploads, blake3: s.config.Names != nil})
	repb.RegisterContentAddressableStorageServer(to, s)
	bspb.RegisterByteStreamServer(to, s)
}

// Close gives up unfinished uploads and waits for the store to let go of them.
func (s *Server) Close() { s.uploads.close() }

// caller is the account of a call.
func (s *Server) caller(ctx context.Context) ([32]byte, error) {
	account, err := s.config.AccountFrom(ctx)
	if _, ok := status.FromError(err); !ok {
		err = status.Error(codes.Unauthenticated, err.Error())
	}
	return account, err
}

// call is the part of a request that names a store and how blobs are named.
type call interface {
	GetInstanceName() string
	GetDigestFunction() repb.DigestFunction_Value
}

// view is an instance's store as the caller of ctx sees it, with blobs named as the call names them.
func (s *Server) view(ctx context.Context, q call) (view, error) {
	account, err := s.caller(ctx)
	if err != nil {
		return view{}, err
	}
	switch q.GetDigestFunction() {
	case repb.DigestFunction_UNKNOWN, repb.DigestFunction_SHA256: // a client may leave it to be inferred
		return s.viewOf(account, q.GetInstanceName(), false)
	case repb.DigestFunction_BLAKE3:
		return s.viewOf(account, q.GetInstanceName(), true)
	}
	return view{}, invalid("digest function %v is not supported, use SHA256", q.GetDigestFunction())
}

// viewOf is an instance's store as an account sees it, with blobs named by SHA-256 or BLAKE3.
func (s *Server) viewOf(account [32]byte, instance string, blake3 bool) (view, error) {
	of, own := s.config.Instances[instance]
	if !own {
		of = s.config.Instance
	}
	plain := scope.NewView(of.Store, of.Access, account)
	if !blake3 {
		return view{Store: plain}, nil
	}
	if s.config.Names == nil {
		return view{}, invalid("digest function BLAKE3 is not supported, use SHA256")
	}
	may := func(ctx context.Context, d cas.Digest) error { return of.Access.MayWrite(ctx, account, d) }
	return view{byBlake3{s.config.Names.View(plain), may}, true}, nil
}

// byBlake3 asks whether an account may store anything before it takes a blob, whose own name is
// known only then. Workers may store only what a manifest names, and that is by SHA-256.
type byBlake3 struct {
	names.View
	may func(context.Context, cas.Digest) error
}

// Put implements cas.Store.
func (b byBlake3) Put(ctx context.Context, d cas.Digest, r io.Reader) error {
	if err := b.may(ctx, d); err != nil {
		return err
	}
	return b.View.Put(ctx, d, r)
}

// view is a store as a caller sees it and names its blobs.
type view struct {
	cas.Store
	blake3 bool
}

// digest is a request's digest, or an InvalidArgument.
func (v view) digest(p *repb.Digest) (cas.Digest, error) {
	read := cas.FromProto
	if v.blake3 {
		read = names.FromProto
	}
	d, err := read(p)
	if err != nil {
		return d, invalid("%v", err)
	}
	return d, nil
}
