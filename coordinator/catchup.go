package coordinator

import (
	"context"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/consensus"
	"gavel/internal/retry"
)

// catchUp tracks whether this node has caught up since it started. After a restart Raft
// applies the log entry by entry, and until that is done the node's state is old: an answer
// from it could deny what the farm has already confirmed. So until then the node refuses
// clients, which go to another coordinator. It always serves its peers, because it needs
// them to catch up. The same holds later, while the node is fenced.
type catchUp struct {
	reached atomic.Bool
	raft    atomic.Pointer[consensus.Node] // set when await begins
	fenced  func() error                   // see vitals.Monitor.Fenced; set before the node serves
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

// alwaysServed reports whether a method is served by a node whose state may be old. Info is, because
// clients use it to find the coordinators.
func alwaysServed(method string) bool {
	service, _, _ := strings.Cut(strings.TrimPrefix(method, "/"), "/")
	switch service {
	case gavelv1.Mirror_ServiceDesc.ServiceName, gavelv1.Node_ServiceDesc.ServiceName, gavelv1.Vitals_ServiceDesc.ServiceName:
		return true
	}
	return method == gavelv1.Farm_Info_FullMethodName || method == gavelv1.Membership_Introduce_FullMethodName || strings.HasPrefix(service, "grpc.health.")
}

// refusal returns why the node serves no client now, or nil.
func (c *catchUp) refusal() error {
	if !c.reached.Load() {
		return c.behind()
	}
	if why := c.fenced(); why != nil {
		return api.Unfit(why.Error())
	}
	return nil
}

// refuses returns why a method is refused now, or nil. A fenced node still says what is wrong with it, and
// who the members are.
func (c *catchUp) refuses(method string) error {
	err := c.refusal()
	if err == nil || alwaysServed(method) || c.reached.Load() && (method == gavelv1.Farm_Cluster_FullMethodName || method == gavelv1.History_Rosters_FullMethodName) {
		return nil
	}
	return err
}

// unary is the interceptor for plain calls.
func (c *catchUp) unary(ctx context.Context, in any, call *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if err := c.refuses(call.FullMethod); err != nil {
		return nil, err
	}
	out, err := next(ctx, in)
	if info, ok := out.(*gavelv1.InfoResponse); ok && info != nil && c.refusal() != nil {
		info.Ready = false
	}
	return out, err
}

// stream is the interceptor for streams.
func (c *catchUp) stream(server any, s grpc.ServerStream, call *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if err := c.refuses(call.FullMethod); err != nil {
		return err
	}
	return next(server, s)
}
