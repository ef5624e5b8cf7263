// Package actioncache implements the farm's REAPI action cache, which maps an action to its result. It has two kinds of
// results: those that the farm built, and those that clients uploaded.
//
// A farm result is accepted only from the account whose build delivered exactly that result. The account's team can use
// it. Other accounts can use it only if it was verified and they can read all its inputs themselves. Each hit must meet
// the caller's verification requirements, judged by the build's current status.
//
// An uploaded result is marked as unverified, and never answers an Execute call. It expires with the token that
// uploaded it, and is withdrawn when a verified build contradicts it.
//
// The cache needs neither a leader nor a worker. But an invocation gets an unconfirmed result only after a majority of
// the coordinators has recorded the hit. Coordinators that mirror a store share one cache.
package actioncache

import (
	"context"
	"errors"
	"log/slog"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/blake3names"
	"gavel/internal/assurance"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/reapi/frontend"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/reapi/platform"
	"gavel/internal/reapi/tokens"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// Blobs is the farm's blob store, with its per-account access rules.
type Blobs interface {
	// Encoded reads an action and its command with the rights of an account.
	Encoded(ctx context.Context, account build.ID, d cas.Digest) (raw, command []byte, err error)
	// View returns the store restricted to the blobs that an account may read.
	View(account build.ID) cas.Store
	// Manifest reads a manifest with the rights of an account.
	Manifest(ctx context.Context, account build.ID, d cas.Digest) (*build.Manifest, error)
	// Holds returns nil if an account can read an action and all its inputs.
	Holds(ctx context.Context, account build.ID, d cas.Digest) error
	// Share grants an account read access to blobs. It fails unless the store has all of them.
	Share(ctx context.Context, account build.ID, ds []cas.Digest) error
}

// Config holds the arguments of New.
type Config struct {
	Entries *Entries // from OpenEntries
	Caller  func(context.Context) ([32]byte, error)
	// AccountOf returns the account of a caller. A caller may be one of several users of an account (see visibility.Users), and
	// each user's results are kept separate. If AccountOf is nil, every caller is an account.
	AccountOf func(caller build.ID) build.ID
	Known     func(account build.ID) bool // whether the farm has this account
	Blobs     Blobs
	Names     *blake3names.Table // of blobs by BLAKE3
	Build     func(ctx context.Context, id build.ID) (*build.Build, error)
	// Order returns how thoroughly the caller requires results to be verified. If Order is nil, the requirement is read
	// from the call's headers.
	Order func(context.Context) assurance.Order
	// Release returns nil if a build's result currently meets the verification requirement o, so that the account may
	// receive it. row is the action's index in a shift (a build of many actions), or -1. If Release is nil, only the record
	// that Build returns is checked.
	Release func(ctx context.Context, account, id build.ID, row int, o assurance.Order) error
	// Hit, if set, records that the caller's Bazel invocation receives this result. It is called last, after all checks
	// that could withhold the result.
	Hit func(ctx context.Context, account, id build.ID, row int) error
	// Platforms returns the current rules that resolve an account's platform properties.
	Platforms func(account build.ID) platform.Farm
	// Teammate returns an account's team membership, as raftfsm.State.Teammate does. If it is nil, no account has a team.
	Teammate func(account build.ID, rule string) raftfsm.Teammate
	// Priced reports whether a pool has prices. If Priced is nil, no pool has prices.
	Priced func(pool string) bool
	// Client returns the token of a call, or the zero Token if there is none. straight is true if the call comes directly
	// from a REAPI client. If Client is nil, no call has a token, and a call's origin is read from its headers.
	Client func(context.Context) (_ Token, straight bool)
	// Valid reports whether the token of the given standing order is still valid. It must be set if Client is set.
	Valid func(order build.ID) bool
	// MayUpload returns nil if a caller may store blobs, and therefore results. If MayUpload is nil, every account may
	// upload.
	MayUpload func(ctx context.Context, caller build.ID) error
	// Note records that an account has used an uploaded result, or must be told that the result was withdrawn. If Note is
	// nil, the cache accepts no uploads.
	Note func(ctx context.Context, account build.ID, u *gavelv1.UploadedResult) error
	// Made, if set, records that the caller's Bazel invocation has uploaded this result.
	Made func(ctx context.Context, account build.ID, u *gavelv1.UploadedResult) error
	Log  *slog.Logger
}

// Token holds the properties of a caller's token that matter to the cache.
type Token struct {
	Order  build.ID
	Limits tokens.Limits
}

// Server implements the service ActionCache.
type Server struct {
	repb.UnimplementedActionCacheServer
	uploads
	config Config
	calls  *semaphore.Weighted
	shifts shifts
}

// New returns an action cache server with the given configuration.
func New(c Config) *Server {
	if c.Order == nil {
		c.Order = assurancepb.OrderOf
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
	if c.Teammate == nil {
		c.Teammate = func(build.ID, string) raftfsm.Teammate { return raftfsm.Teammate{} }
	}
	s := &Server{config: c, calls: semaphore.NewWeighted(maxCalls)}
	s.entries = entries{&s.config, s.config.Entries}
	return s
}

// maxCalls is how many calls run at once; others wait. Each may read trees of the store.
const maxCalls = 64

// Query identifies the caller of a cache request and the action that the request is about.
type Query struct {
	Caller   build.ID   // an account, or one of its users
	Action   cas.Digest // by SHA-256; zero if only Blake3 is known
	Blake3   cas.Digest // the client's own name of the action, if that is by BLAKE3
	Instance string

	origin  assurancepb.Origin
	token   Token
	claimed bool // nobody has checked that Blake3 and Action are the same
}

// maxInstanceBytes bounds an instance name.
const maxInstanceBytes = 1024

// parseQuery authenticates the caller, and returns the Query for the action that a request names.
func (s *Server) parseQuery(ctx context.Context, in interface {
	GetInstanceName() string
	GetActionDigest() *repb.Digest
	GetDigestFunction() repb.DigestFunction_Value
}) (q Query, err error) {
	if q.Caller, err = s.config.Caller(ctx); err != nil {
		return q, err
	}
	if !s.config.Known(s.config.accountOf(q.Caller)) {
		return q, status.Error(codes.PermissionDenied, "your key has no account in this farm; ask its admin for one")
	}
	if q.Instance = in.GetInstanceName(); len(q.Instance) > maxInstanceBytes {
		return q, status.Errorf(codes.InvalidArgument, "the instance name has %d bytes, at most %d are allowed", len(q.Instance), maxInstanceBytes)
	}
	d, blake3, err := frontend.ActionOf(in.GetActionDigest(), in.GetDigestFunction())
	if err != nil {
		return q, err
	}
	var claim string
	q.origin, claim, q.token = s.config.origin(ctx)
	if blake3 {
		q.Blake3 = d
	} else {
		q.Action = d
		if claim != "" {
			q.claimed = true
			if q.Blake3, err = cas.ParseDigest(claim); err != nil {
				return q, status.Errorf(codes.InvalidArgument, "the action's BLAKE3 digest: %v", err)
			}
		}
	}
	return q, nil
}

// origin says whether a call comes from a plain client or from a proxy's pipeline, as assurancepb.OriginOf does. It also
// returns the call's token.
//
// A caller that lacks the account's key always counts as a plain client, whatever its headers claim. A pipeline may
// cache the result of any build of its account. So one user of an account could otherwise pose as a pipeline, name
// another user's build, and then read that build's outputs.
func (c *Config) origin(ctx context.Context) (origin assurancepb.Origin, blake3 string, t Token) {
	if c.Client != nil {
		var straight bool
		if t, straight = c.Client(ctx); straight {
			return assurancepb.Client, "", t
		}
	}
	origin, blake3 = assurancepb.OriginOf(ctx)
	return origin, blake3, t
}

// TakesUploads reports whether the caller may upload results.
//
// A caller that does not name its origin may not, because uploaded results must never answer an Execute call.
func (s *Server) TakesUploads(ctx context.Context) bool {
	origin, _, token := s.config.origin(ctx)
	return origin == assurancepb.Client && s.config.Note != nil && token.Limits&tokens.ReadOnly == 0
}

func (c *Config) accountOf(caller build.ID) build.ID {
	if c.AccountOf == nil {
		return caller
	}
	return c.AccountOf(caller)
}

// acquireSlot waits until fewer than maxCalls calls are running. Call leave when the call ends.
func (s *Server) acquireSlot(ctx context.Context) (leave func(), err error) {
	if err := s.calls.Acquire(ctx, 1); err != nil {
		return nil, status.FromContextError(err).Err()
	}
	return func() { s.calls.Release(1) }, nil
}

// GetActionResult implements ActionCache. It prefers a result that the farm built to any uploaded result.
func (s *Server) GetActionResult(ctx context.Context, in *repb.GetActionResultRequest) (*repb.ActionResult, error) {
	q, err := s.parseQuery(ctx, in)
	if err != nil {
		return nil, err
	}
	r, err := s.get(ctx, q, in)
	return s.recordHit(ctx, q, r, err)
}

// recordHit passes on the outcome of a look-up. If the look-up found a result that the farm built, it first records the
// hit for the caller's Bazel invocation.
func (s *Server) recordHit(ctx context.Context, q Query, r *repb.ActionResult, err error) (*repb.ActionResult, error) {
	if err != nil || s.config.Hit == nil {
		return r, err
	}
	id, row, noBuild := pipeline.BuildOf(r.GetExecutionMetadata().GetWorker())
	if noBuild != nil { // an upload, which Note has recorded
		return r, nil
	}
	if err := s.config.Hit(ctx, s.config.accountOf(q.Caller), id, row); err != nil {
		return nil, err
	}
	return r, nil
}

func (s *Server) get(ctx context.Context, q Query, in *repb.GetActionResultRequest) (*repb.ActionResult, error) {
	leave, err := s.acquireSlot(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	who, n := s.config.readerOf(q.Caller), q.names()[0]
	r, err := s.find(ctx, who, q, n, s.config.Order(ctx))
	if n.blake3 {
		r, err = s.finishBlake3Lookup(ctx, who, q, r, err)
	}
	if status.Code(err) == codes.NotFound && q.origin == assurancepb.Client && s.config.Note != nil && q.token.Limits&tokens.IgnoreUploads == 0 {
		r, err = s.findUpload(ctx, who, q, n)
	}
	if err != nil {
		return nil, err
	}
	inline(ctx, s.config.view(q.Caller, n), in, r)
	return r, nil
}

// finishBlake3Lookup completes a look-up by BLAKE3 digest, whose outcome so far is r and err. After a miss it computes the
// action's SHA-256 digest and looks again, because results of other teams and of earlier releases are stored only under
// that digest. It returns the result with BLAKE3 digests.
func (s *Server) finishBlake3Lookup(ctx context.Context, who reader, q Query, r *repb.ActionResult, err error) (*repb.ActionResult, error) {
	view := s.config.Names.View(s.config.Blobs.View(q.Caller))
	if status.Code(err) == codes.NotFound {
		if q.Action, err = view.Action(ctx, q.Blake3); errors.Is(err, cas.ErrNotFound) {
			return nil, status.Errorf(codes.NotFound, "there is no result of action %s: %v", q.Blake3, err)
		} else if err != nil {
			return nil, frontend.Untranslated(ctx, s.config.Log, err)
		}
		r, err = s.find(ctx, who, q, name{Digest: q.Action}, s.config.Order(ctx))
	}
	if err != nil {
		return nil, err
	}
	if r, err = view.Result(ctx, r); err != nil {
		return nil, frontend.Untranslated(ctx, s.config.Log, err)
	}
	return r, nil
}

// view returns the store restricted to the caller's blobs, addressed by the same digest function as the action n.
func (c *Config) view(caller build.ID, n name) cas.Store {
	if n.blake3 {
		return c.Names.View(c.Blobs.View(caller))
	}
	return c.Blobs.View(caller)
}

// UpdateActionResult implements ActionCache. It stores a client's result as an unverified upload, whatever the result's
// metadata claims. From a proxy's pipeline it accepts only a result that names the build that delivered it.
func (s *Server) UpdateActionResult(ctx context.Context, in *repb.UpdateActionResultRequest) (*repb.ActionResult, error) {
	q, err := s.parseQuery(ctx, in)
	switch {
	case err != nil:
		return nil, err
	case q.origin == assurancepb.Client && s.config.Note != nil:
		return s.storeUpload(ctx, q, in.ActionResult)
	case q.origin == assurancepb.Client || q.Action == cas.Digest{}:
		return nil, status.Error(codes.PermissionDenied, "the action cache takes only results that this farm delivered, and the farm stores those automatically")
	}
	return in.ActionResult, s.Keep(ctx, q, nil, in.ActionResult)
}
