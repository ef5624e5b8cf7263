// Package actioncache is the farm's action cache, as REAPI has it: which result an action had. It
// takes a result only from the account whose build delivered exactly that, and gives it to other
// accounts only if it was verified, if its build was not isolated, and if they can read all inputs themselves.
// Every hit must meet the caller's order, by what is known of its build at that moment.
// It needs neither a leader nor a worker. Coordinators that share or mirror a store share the cache.
package actioncache

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"log/slog"
	"path/filepath"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/cas/names"
	"gavel/coordinator/mirror"
	"gavel/internal/assurance"
	"gavel/internal/assured"
	"gavel/internal/reapi/frontend"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/reapi/platform"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Blobs is the farm's store with its rules.
type Blobs interface {
	// Encoded reads an action and its command with the rights of an account.
	Encoded(ctx context.Context, account build.ID, d cas.Digest) (raw, command []byte, err error)
	// View is the store as an account sees it.
	View(account build.ID) cas.Store
	// Manifest reads a manifest with the rights of an account.
	Manifest(ctx context.Context, account build.ID, d cas.Digest) (*build.Manifest, error)
	// Holds returns nil if an account can read an action and all its inputs.
	Holds(ctx context.Context, account build.ID, d cas.Digest) error
	// Share lets an account read blobs, if the store has all of them.
	Share(ctx context.Context, account build.ID, ds []cas.Digest) error
}

// Config is what New needs.
type Config struct {
	Dir    string        // may be shared with other coordinators
	Copies *mirror.Shelf // from Mirrored; nil if Dir is not mirrored
	Caller func(context.Context) ([32]byte, error)
	// AccountOf returns the account of a caller, who may be one of its users (see scope.Users). A user's results
	// are kept apart like an account's. With nil, every caller is an account.
	AccountOf func(caller build.ID) build.ID
	Known     func(account build.ID) bool // whether the farm has this account
	Blobs     Blobs
	Names     *names.Table // of blobs by BLAKE3
	Build     func(ctx context.Context, id build.ID) (*build.Build, error)
	// Order returns how well a caller wants results checked. If it is nil, the call's headers say so.
	Order func(context.Context) assurance.Order
	// Release returns nil if an account may now be given a result of a build under an order. row is the
	// result's number in a shift, or -1. If Release is nil, the record that Build returns decides alone.
	Release func(ctx context.Context, account, id build.ID, row int, o assurance.Order) error
	// Platforms returns what platforms mean for an account now. With nil they mean what they do in the releases.
	Platforms func(account build.ID) platform.Farm
	Log       *slog.Logger
}

// Server implements the service ActionCache.
type Server struct {
	repb.UnimplementedActionCacheServer
	config Config
	calls  *semaphore.Weighted
	shifts shifts
}

// New makes a server.
func New(c Config) *Server {
	if c.Order == nil {
		c.Order = assured.OrderOf
	}
	if c.Release == nil {
		c.Release = func(ctx context.Context, _, id build.ID, row int, o assurance.Order) error {
			b, err := c.Build(ctx, id)
			if err != nil {
				return err
			}
			return b.RowAssurance(row).Meets(o)
		}
	}
	return &Server{config: c, calls: semaphore.NewWeighted(maxCalls)}
}

// maxCalls is how many calls run at once; others wait. Each may read trees of the store.
const maxCalls = 64

// about returns the account that makes a call, and the action that the call is about.
func (s *Server) about(ctx context.Context, q interface {
	GetActionDigest() *repb.Digest
	GetDigestFunction() repb.DigestFunction_Value
}) (caller build.ID, d cas.Digest, err error) {
	if caller, err = s.config.Caller(ctx); err != nil {
		return caller, d, err
	}
	if !s.config.Known(s.accountOf(caller)) {
		return caller, d, status.Error(codes.PermissionDenied, "your key has no account in this farm; ask its admin for one")
	}
	d, _, err = frontend.ActionOf(q.GetActionDigest(), q.GetDigestFunction())
	return caller, d, err
}

func (s *Server) accountOf(caller build.ID) build.ID {
	if s.config.AccountOf == nil {
		return caller
	}
	return s.config.AccountOf(caller)
}

// enter waits until there is room for a call. Call leave at its end.
func (s *Server) enter(ctx context.Context) (leave func(), err error) {
	if err := s.calls.Acquire(ctx, 1); err != nil {
		return nil, status.FromContextError(err).Err()
	}
	return func() { s.calls.Release(1) }, nil
}

// entry is a file of the cache. Its result names its build, which has the assurance.
type entry struct {
	Owner    build.ID
	Verified bool   // other accounts may get it
	Result   []byte // repb.ActionResult
	Blobs    []blob // of the outputs, in directories too
}

type blob struct {
	Sum  build.ID
	Size uint64
}

// Code is the canonical encoding.
func (b *blob) Code(c *wire.Coder) { c.Bytes32(&b.Sum); c.U64(&b.Size) }

// Code is the canonical encoding.
func (e *entry) Code(c *wire.Coder) {
	c.Bytes32(&e.Owner)
	c.Bool(&e.Verified)
	c.Blob(&e.Result, maxResultBytes)
	wire.Records(c, &e.Blobs, 2*build.MaxOutputs)
}

// maxResultBytes bounds a result: tens of thousands of outputs.
const maxResultBytes = 16 << 20

// path returns the file of an action's result: that for everybody, or an account's own.
func (s *Server) path(d cas.Digest, owner *build.ID) string {
	name := d.Hash
	if owner != nil {
		name += "-" + hex.EncodeToString(owner[:])
	}
	return filepath.Join(s.config.Dir, d.Hash[:2], name)
}

// GetActionResult implements ActionCache.
func (s *Server) GetActionResult(ctx context.Context, q *repb.GetActionResultRequest) (*repb.ActionResult, error) {
	caller, d, err := s.about(ctx, q)
	if err != nil {
		return nil, err
	}
	leave, err := s.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	if q.DigestFunction == repb.DigestFunction_BLAKE3 {
		return s.renamed(ctx, caller, d)
	}
	return s.Find(ctx, caller, d, s.config.Order(ctx))
}

// renamed returns the result of an action that is named by BLAKE3.
func (s *Server) renamed(ctx context.Context, caller build.ID, d cas.Digest) (*repb.ActionResult, error) {
	view := s.config.Names.View(s.config.Blobs.View(caller))
	own, err := view.Action(ctx, d)
	if errors.Is(err, cas.ErrNotFound) {
		return nil, status.Errorf(codes.NotFound, "there is no result of action %s: %v", d, err)
	}
	if err != nil {
		return nil, frontend.Untranslated(ctx, s.config.Log, err)
	}
	r, err := s.Find(ctx, caller, own, s.config.Order(ctx))
	if err != nil {
		return nil, err
	}
	if r, err = view.Result(ctx, r); err != nil {
		return nil, frontend.Untranslated(ctx, s.config.Log, err)
	}
	return r, nil
}

// Find returns the result of an action that a caller may use under an order.
func (s *Server) Find(ctx context.Context, caller build.ID, d cas.Digest, o assurance.Order) (*repb.ActionResult, error) {
	paths := []string{s.path(d, &caller), s.path(d, nil)}
	r, err := s.findIn(ctx, caller, d, o, paths)
	if status.Code(err) != codes.NotFound || s.config.Copies == nil {
		return r, err
	}
	if err := s.config.Copies.Fetch(ctx, keysOf(paths)...); err != nil {
		return nil, err
	}
	return s.findIn(ctx, caller, d, o, paths)
}

// findIn is Find in this machine's files.
func (s *Server) findIn(ctx context.Context, caller build.ID, d cas.Digest, o assurance.Order, paths []string) (*repb.ActionResult, error) {
	for _, path := range paths {
		e, err := read(path)
		if err != nil {
			s.config.Log.Warn("an entry of the action cache cannot be read", "path", path, "error", err)
		}
		if e == nil {
			continue
		}
		if r, err := s.give(ctx, caller, d, o, e); err == nil {
			s.use(path)
			return r, nil
		} else if cas.StoreFailed(err) {
			return nil, err
		}
	}
	return nil, status.Errorf(codes.NotFound, "there is no result of action %s that this account may use", d)
}

// give returns a result to an account that may have it, if its blobs are still there.
func (s *Server) give(ctx context.Context, to build.ID, d cas.Digest, o assurance.Order, e *entry) (*repb.ActionResult, error) {
	r := &repb.ActionResult{}
	if err := proto.Unmarshal(e.Result, r); err != nil {
		return nil, err
	}
	if e.Owner != to {
		if !e.Verified {
			return nil, errors.New("not verified")
		}
		if err := s.config.Blobs.Holds(ctx, to, d); err != nil {
			return nil, err
		}
		r.StdoutRaw = nil // nobody has compared what the command printed
	}
	id, row, err := pipeline.BuildOf(r.ExecutionMetadata.GetWorker())
	if err == nil {
		err = s.config.Release(ctx, s.accountOf(to), id, row, o)
	}
	if err != nil {
		return nil, err
	}
	var blobs []cas.Digest
	for _, b := range e.Blobs {
		blobs = append(blobs, cas.OfSum(b.Sum, int64(b.Size)))
	}
	return r, s.config.Blobs.Share(ctx, to, blobs)
}

// UpdateActionResult implements ActionCache, for results that name the build which delivered them.
func (s *Server) UpdateActionResult(ctx context.Context, q *repb.UpdateActionResultRequest) (*repb.ActionResult, error) {
	caller, d, err := s.about(ctx, q)
	if err != nil {
		return nil, err
	}
	if q.DigestFunction == repb.DigestFunction_BLAKE3 {
		return nil, status.Error(codes.PermissionDenied, "the action cache takes only results that this farm delivered, and has them already")
	}
	return q.ActionResult, s.Keep(ctx, caller, d, nil, q.ActionResult)
}

// Keep takes a caller's result of an action, if the build that it names delivered exactly that. prepared is the action
// as the farm builds it, or nil if the caller has not translated it.
func (s *Server) Keep(ctx context.Context, caller build.ID, d cas.Digest, prepared *pipeline.Prepared, r *repb.ActionResult) error {
	id, row, err := pipeline.BuildOf(r.GetExecutionMetadata().GetWorker())
	if err != nil {
		return status.Errorf(codes.PermissionDenied, "the action cache takes only results that this farm delivered: %v", err)
	}
	b, err := s.config.Build(ctx, id) // may wait for a leader
	if err != nil {
		return err
	}
	leave, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	c, err := s.check(ctx, s.accountOf(caller), d, prepared, b, row, r)
	if cas.StoreFailed(err) {
		return err
	} else if err != nil {
		return status.Errorf(codes.InvalidArgument, "action %s: %v", d, err)
	}
	e := entry{Owner: caller, Blobs: c.blobs, Verified: c.public && b.RowAssurance(row).Meets(assurance.Strict()) == nil}
	if e.Result, err = proto.Marshal(c.result); err != nil || len(e.Result) > maxResultBytes {
		return status.Errorf(codes.InvalidArgument, "a result of %d bytes, at most %d", len(e.Result), maxResultBytes)
	}
	paths := []string{s.path(d, &caller)} // also has what the command printed, whoever builds it later
	if e.Verified && !b.Isolated {
		paths = append(paths, s.path(d, nil))
	}
	if err := write(wire.Encode(&e), paths...); err != nil {
		s.config.Log.Error("writing to the action cache", "error", err)
		return cmp.Or(s.config.Copies.Failed(err), status.Error(codes.Internal, "the action cache cannot be written; ask the farm's operator"))
	}
	if s.config.Copies != nil {
		if err := s.config.Copies.Spread(ctx, keysOf(paths)...); err != nil {
			return err
		}
	}
	return nil
}
