package execution

import (
	"context"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/action"
	"gavel/cas"
	"gavel/internal/assured"
)

// Near is the store and the action cache of a coordinator in this process, as the account that builds
// sees them. It saves each action four calls through the network. What fails there is asked of
// Config.Farm, which tries the other coordinators too.
type Near interface {
	cas.Opener
	repb.ActionCacheServer
}

// preparedKey names, in a context, what Prepare has made of a client's action.
type preparedKey struct{ client cas.Digest }

// PreparedIn returns what Prepare makes of a client's action, if a call of Near comes from a server that has
// prepared it. Otherwise it returns nil.
func PreparedIn(ctx context.Context, client cas.Digest) *action.Action {
	a, _ := ctx.Value(preparedKey{client}).(*action.Action)
	return a
}

// lookUp asks the action cache for a result. Only Near knows the rights of a user.
func (s *Server) lookUp(ctx context.Context, q *repb.GetActionResultRequest) (*repb.ActionResult, error) {
	if s.config.Near != nil {
		if r, err := s.config.Near.GetActionResult(ctx, q); err == nil || status.Code(err) == codes.NotFound || UserIn(ctx).Blobs != nil {
			return r, err
		}
	}
	return s.cache.GetActionResult(assured.WithOrder(ctx, s.order), q)
}

// offer gives the action cache a result.
func (s *Server) offer(ctx context.Context, q *repb.UpdateActionResultRequest) error {
	if s.config.Near != nil {
		if _, err := s.config.Near.UpdateActionResult(ctx, q); err == nil {
			return nil
		}
	}
	_, err := s.cache.UpdateActionResult(ctx, q)
	return err
}
