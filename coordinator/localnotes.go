package coordinator

import (
	"context"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"

	"gavel/api"
	"gavel/api/execution"
	gavelv1 "gavel/api/gavel/v1"
)

// admit returns an error unless a call is of this machine's programs.
func (l *local) admit(ctx context.Context) error {
	if api.HasToken(ctx) || l.key == nil || !fromHere(ctx) {
		return errNoKey
	}
	return nil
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
