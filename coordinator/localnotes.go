package coordinator

import (
	"context"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/execution"
	gavelv1 "gavel/api/gavel/v1"
)

// admit returns an error unless a call is of this machine's programs.
func (l *local) admit(ctx context.Context) error {
	_, err := l.user(ctx)
	return err
}

// tell gives the farm notes about the invocations of this machine's programs.
func (l *local) tell(ctx context.Context, notes *gavelv1.InvocationNotes) error {
	account, err := l.node.service.AccountOf(l.key.ID)
	if err != nil {
		return err
	}
	return l.node.service.TakeNotes(ctx, account, notes)
}

// registerNoted adds the action cache and the Build Event Service. Both note what this machine's programs do.
func (l *local) registerNoted(g *grpc.Server, results repb.ActionCacheServer) {
	repb.RegisterActionCacheServer(g, notedCache{results, l})
	execution.RegisterEvents(g, l.notes, l.admit)
}

// notedCache notes the hits of this machine's programs. gavel proxy notes its own.
type notedCache struct {
	repb.ActionCacheServer
	local *local
}

// GetActionResult implements repb.ActionCacheServer.
func (c notedCache) GetActionResult(ctx context.Context, q *repb.GetActionResultRequest) (*repb.ActionResult, error) {
	r, err := c.ActionCacheServer.GetActionResult(ctx, q)
	if err == nil && c.local.admit(ctx) == nil {
		c.local.notes.Cached(ctx, r)
	}
	return r, err
}

// UpdateActionResult implements repb.ActionCacheServer. It refuses users: the cache checks only that the build is
// the account's, so a user could name another's build and then read its outputs.
func (c notedCache) UpdateActionResult(ctx context.Context, q *repb.UpdateActionResultRequest) (*repb.ActionResult, error) {
	if u, err := c.local.user(ctx); err == nil && u.Blobs != nil {
		return nil, status.Error(codes.PermissionDenied, "the action cache takes only results that this farm delivered, and has them already")
	}
	return c.ActionCacheServer.UpdateActionResult(ctx, q)
}
