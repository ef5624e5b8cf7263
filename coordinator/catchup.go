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
	"gavel/internal/base/retry"
)

// catchUp tracks whether this node has caught up since it started. After a restart Raft replays the log
// entry by entry. Until the replay ends, the node's state is stale and could contradict answers that the
// farm has already given. So the node refuses clients, and they go to another coordinator. The node also
// refuses clients while it is fenced, that is, while its health monitor reports it unfit to serve. The
// node always serves its peers, because it needs them to catch up.
type catchUp struct {
	reached atomic.Bool
	raft    atomic.Pointer[consensus.Node] // set when await begins
	fenced  func() error                   // see selfcheck.Monitor.Fenced; set before the node serves
}

// await waits until this node has applied all entries that were committed
// before the call, or until ctx ends.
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
var errBehind = status.Error(codes.Unavailable, "this coordinator has just started and is still catching up; try again, or ask another coordinator")

// behind returns the error for clients while the node is catching up.
func (c *catchUp) behind() error {
	if raft := c.raft.Load(); raft != nil {
		if missing := raft.Missing(); len(missing) > 0 {
			return status.Errorf(codes.Unavailable, "the farm cannot begin until every coordinator has been started once; not started yet: %s", strings.Join(missing, ", "))
		}
	}
	return errBehind
}

// alwaysServed reports whether the node serves a method even while its state may be stale. Info is
// always served, because clients use it to find the coordinators.
func alwaysServed(method string) bool {
	service, _, _ := strings.Cut(strings.TrimPrefix(method, "/"), "/")
	switch service {
	case gavelv1.Mirror_ServiceDesc.ServiceName, gavelv1.Node_ServiceDesc.ServiceName, gavelv1.Vitals_ServiceDesc.ServiceName:
		return true
	}
	if method == gavelv1.Window_Held_FullMethodName { // the logins of an unfit node go on at the other nodes
		return true
	}
	return method == gavelv1.Farm_Info_FullMethodName || method == gavelv1.Membership_Introduce_FullMethodName || strings.HasPrefix(service, "grpc.health.")
}

// refusal returns the reason why the node refuses clients now, or nil if it serves them.
func (c *catchUp) refusal() error {
	if !c.reached.Load() {
		return c.behind()
	}
	if why := c.fenced(); why != nil {
		return api.Unfit(why.Error())
	}
	return nil
}

// refuses returns the error with which the node refuses a gRPC method now, or nil. A fenced (unhealthy) node still
// serves the calls that report its faults and list the members. It also accepts Bazel's build events, because refusing
// them would fail a build that has succeeded.
func (c *catchUp) refuses(method string) error {
	err := c.refusal()
	events := strings.HasPrefix(method, "/google.devtools.build.v1.PublishBuildEvent/")
	if err == nil || alwaysServed(method) || c.reached.Load() && (events || method == gavelv1.Farm_Cluster_FullMethodName || method == gavelv1.History_Rosters_FullMethodName) {
		return nil
	}
	return err
}

// unary is the interceptor for unary calls.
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
