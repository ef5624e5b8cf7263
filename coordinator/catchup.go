package coordinator

import (
	"context"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/consensus"
	"gavel/internal/retry"
)

// catchUp tracks whether this node has caught up since it started. After a restart Raft
// applies the log entry by entry, and until that is done the node's state is old: an answer
// from it could deny what the farm has already confirmed. So until then the node refuses
// clients, which go to another coordinator. It always serves its peers, because it needs
// them to catch up.
type catchUp struct {
	reached atomic.Bool
	raft    atomic.Pointer[consensus.Node] // set when await begins
}

// await returns once this node has applied all that was committed when it was
// called, or ctx has ended.
func (c *catchUp) await(ctx context.Context, raft *consensus.Node) {
	c.raft.Store(raft)
	for ctx.Err() == nil {
		bounded, cancel := context.WithTimeout(ctx, barrierTimeout)
		_, _, err := raft.Propose(bounded, nil)
		cancel()
		if err == nil {
			c.reached.Store(true)
			return
		}
		retry.Pause(ctx, barrierPause)
	}
}

// errBehind tells a client to ask another coordinator.
var errBehind = status.Error(codes.Unavailable, "this coordinator has just started and is still catching up; try again, or ask another one")

// behind returns the reason for which a client is refused.
func (c *catchUp) behind() error {
	if raft := c.raft.Load(); raft != nil {
		if missing := raft.Missing(); len(missing) > 0 {
			return status.Errorf(codes.Unavailable, "the farm cannot begin until every coordinator has been started once; not started yet: %s", strings.Join(missing, ", "))
		}
	}
	return errBehind
}

// refuses reports whether a method is refused until the node has caught up. Info is not,
// because clients use it to find the coordinators.
func (c *catchUp) refuses(method string) bool {
	if c.reached.Load() || method == gavelv1.Farm_Info_FullMethodName || method == gavelv1.Membership_Introduce_FullMethodName {
		return false
	}
	service := strings.TrimPrefix(method, "/")
	return !strings.HasPrefix(service, gavelv1.Mirror_ServiceDesc.ServiceName+"/") &&
		!strings.HasPrefix(service, gavelv1.Node_ServiceDesc.ServiceName+"/") && !strings.HasPrefix(service, "grpc.health.")
}

// unary is the interceptor for plain calls.
func (c *catchUp) unary(ctx context.Context, in any, call *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if c.refuses(call.FullMethod) {
		return nil, c.behind()
	}
	out, err := next(ctx, in)
	if info, ok := out.(*gavelv1.InfoResponse); ok && info != nil && !c.reached.Load() {
		info.Ready = false
	}
	return out, err
}

// stream is the interceptor for streams.
func (c *catchUp) stream(server any, s grpc.ServerStream, call *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if c.refuses(call.FullMethod) {
		return c.behind()
	}
	return next(server, s)
}
