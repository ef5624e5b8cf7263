package reapiserver

import (
	"context"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	"gavel/coordinator/actioncache"
	"gavel/coordinator/receivedresults"
	"gavel/internal/assurance"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
)

// errNoKey is the error for a caller without credentials. It explains how to use the Remote Execution API from another
// machine.
var errNoKey = status.Error(codes.Unauthenticated, "this call has no key. Send a token from gavel keys token, or run gavel proxy and connect to the proxy instead. A private farm on a loopback address needs no key from the user who started it. With --keyless it needs none from any user of its machine")

// source says with which account and settings a caller builds. Its id names a standing order, which is an account's
// permission for the coordinators to submit builds. The function `load` returns the settings, and is called when the
// pipeline for that order starts.
type source struct {
	id   build.ID // zero for the programs of this machine
	load func() (*tenantConfig, error)
}

// caller is the sender of a call that has a token, or of a keyless call from this machine.
type caller struct {
	order   source
	account build.ID
	user    *pipeline.User // nil if it reads all blobs of the account
	session build.ID       // zero if it can read the account's key
	wants   func() assurance.Order
	token   actioncache.Token
}

// reader returns the id under which the caller reads blobs and cached results: its local user's id if it has one, and
// otherwise its account.
func (c *caller) reader() build.ID {
	if c.user != nil {
		return c.user.ID
	}
	return c.account
}

// identify returns the caller of a call, or errNoKey.
func (d *Service) identify(ctx context.Context) (*caller, error) {
	if c, present, err := d.tokenCaller(ctx); present {
		return c, err
	}
	if api.HasToken(ctx) || d.Local == nil || !fromHere(ctx) {
		return nil, errNoKey
	}
	return d.localCaller(ctx)
}

// sourceOfOrphaned finds the account and build settings with which an earlier process of this coordinator served
// results before their verdict. This process needs those settings to submit the builds that verify the results.
func (d *Service) sourceOfOrphaned(o receivedresults.Order) (source, error) {
	if o.ID != (build.ID{}) {
		return d.sourceOfStandingOrder(o)
	}
	if d.Local == nil {
		return source{}, status.Error(codes.FailedPrecondition, "these answers were served to callers without a key, but local_key is not set any more")
	}
	return source{load: d.localOrder}, nil
}

// Caller returns the account on whose behalf a call to the store or the action cache is made. For a keyless caller with
// a separate user id, it returns that id instead.
func (d *Service) Caller(ctx context.Context) ([32]byte, error) {
	c, err := d.identify(ctx)
	if err == errNoKey && api.HasToken(ctx) {
		return d.Farm.Caller(ctx)
	}
	if err != nil {
		return build.ID{}, err
	}
	return c.reader(), nil
}

// requiredAssurance returns how thoroughly a caller of the action cache requires results to be verified. A caller with a key states
// that in the call's headers.
func (d *Service) requiredAssurance(ctx context.Context) assurance.Order {
	if c, err := d.identify(ctx); err == nil {
		return c.wants()
	}
	return assurancepb.OrderOf(ctx)
}

// notedCache wraps the action cache, and records the hits of callers whose pipelines run in this coordinator. gavel
// proxy records its hits itself.
type notedCache struct {
	*actioncache.Server
	service *Service
}

// GetActionResult implements repb.ActionCacheServer.
func (c notedCache) GetActionResult(ctx context.Context, q *repb.GetActionResultRequest) (*repb.ActionResult, error) {
	r, err := c.Server.GetActionResult(ctx, q)
	if err == nil {
		if s, err := c.service.session(ctx); err == nil {
			s.Notes.Cached(ctx, q, r)
		}
	} else if status.Code(err) == codes.NotFound {
		c.service.arbiter.afterMiss(ctx)
	}
	return r, err
}
