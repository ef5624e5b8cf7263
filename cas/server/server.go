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
	"gavel/cas/blake3names"
	"gavel/cas/visibility"
)

// Config sets the stores that a Server serves, and how it identifies callers.
type Config struct {
	Instance
	// Instances maps REAPI instance names to separate stores. Any other name selects the default Instance, in which callers
	// are separated only by account.
	Instances map[string]Instance
	// AccountFrom returns the account that makes a call. If it returns a gRPC status error, the caller gets that error. Any
	// other error becomes Unauthenticated.
	AccountFrom func(context.Context) ([32]byte, error)
	// Stream, if set, serves ByteStream reads of resources that are not blobs. It returns taken == false for a blob, which
	// the server then serves itself.
	Stream func(q *bspb.ReadRequest, to bspb.ByteStream_ReadServer) (taken bool, err error)
	// Uploads reports whether the calling client may put results that it built itself into this server's action cache. The
	// server announces the answer in GetCapabilities. The field may be nil.
	Uploads func(context.Context) bool
	// Names maps between BLAKE3 and SHA-256 digests. If it is nil, BLAKE3 is not supported.
	Names *blake3names.Table
	// Executes says that the same address also executes actions, for GetCapabilities.
	Executes bool
	// Log receives the details of store failures. Callers learn only that the store failed.
	Log *slog.Logger
}

// Instance is a store together with the access rules for its accounts.
type Instance struct {
	Store  cas.Store
	Access visibility.Access
}

// Server implements REAPI's ContentAddressableStorage and ByteStream services.
type Server struct {
	repb.UnimplementedContentAddressableStorageServer
	bspb.UnimplementedByteStreamServer
	config    Config
	uploads   *uploads
	writing   *uploadLimiter // of the uploads that a stream is attached to
	unpacking *uploadLimiter // of those among them that have a zstd decoder
}

// New returns a server; Close it when its gRPC server has stopped.
func New(c Config) *Server {
	return &Server{config: c, uploads: newUploads(), writing: newUploadLimiter(maxUploadsPerAccount, maxUploads), unpacking: newUploadLimiter(maxUnpackedPerAccount, maxUnpacked)}
}

// Register adds the ContentAddressableStorage, ByteStream and Capabilities services to a gRPC server.
func (s *Server) Register(to *grpc.Server) {
	repb.RegisterCapabilitiesServer(to, capabilities{executes: s.config.Executes, uploads: s.config.Uploads, blake3: s.config.Names != nil})
	repb.RegisterContentAddressableStorageServer(to, s)
	bspb.RegisterByteStreamServer(to, s)
}

// Close aborts unfinished uploads, and waits until their calls to the store have returned.
func (s *Server) Close() { s.uploads.close() }

// caller returns the account that makes a call.
func (s *Server) caller(ctx context.Context) ([32]byte, error) {
	account, err := s.config.AccountFrom(ctx)
	if _, ok := status.FromError(err); !ok {
		err = status.Error(codes.Unauthenticated, err.Error())
	}
	return account, err
}

// call is a request that names an instance and a digest function.
type call interface {
	GetInstanceName() string
	GetDigestFunction() repb.DigestFunction_Value
}

// view returns the store of the request's instance as the calling account sees it. Blobs are named by the request's
// digest function.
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
	plain := visibility.NewView(of.Store, of.Access, account)
	if !blake3 {
		return view{Store: plain}, nil
	}
	if s.config.Names == nil {
		return view{}, invalid("digest function BLAKE3 is not supported, use SHA256")
	}
	may := func(ctx context.Context, d cas.Digest) error { return of.Access.MayWrite(ctx, account, d) }
	return view{byBlake3{s.config.Names.View(plain), may}, true}, nil
}

// byBlake3 is a view with BLAKE3 digests that checks the account's right to upload before it receives a blob. The
// blob's SHA-256 is not known yet, so the check asks whether the account may upload arbitrary blobs. Workers may not:
// they may upload only the SHA-256 digests that a manifest lists.
type byBlake3 struct {
	blake3names.View
	may func(context.Context, cas.Digest) error
}

// Put implements cas.Store.
func (b byBlake3) Put(ctx context.Context, d cas.Digest, r io.Reader) error {
	if err := b.may(ctx, d); err != nil {
		return err
	}
	return b.View.Put(ctx, d, r)
}

// view is a store as one caller sees it, with the caller's digest function.
type view struct {
	cas.Store
	blake3 bool
}

// digest parses a digest from a request. It returns an InvalidArgument error if the digest is malformed.
func (v view) digest(p *repb.Digest) (cas.Digest, error) {
	read := cas.FromProto
	if v.blake3 {
		read = blake3names.FromProto
	}
	d, err := read(p)
	if err != nil {
		return d, invalid("%v", err)
	}
	return d, nil
}
