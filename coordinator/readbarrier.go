package coordinator

import (
	"context"

	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/members"
	"gavel/internal/retry"
)

// fresh is the interceptor that has this node know as much as the leader before it answers Info. A client
// asks that first, and each process of a user may speak to another coordinator. Without the wait,
// `gavel status` could deny what the command before it has reported. A node that turns clients away answers late
// instead, because a client goes on with the coordinator that answers first.
func (n *node) fresh(ctx context.Context, in any, call *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	switch {
	case call.FullMethod != gavelv1.Farm_Info_FullMethodName:
	case n.vitals.Load().Fenced() != nil:
		retry.Pause(ctx, fencedDelay)
	default:
		n.followLeader(ctx)
	}
	return next(ctx, in)
}

// followLeader returns when this node has applied what the leader had when it was called. If no
// leader answers in time, clients get what is known here: nothing new can be confirmed then.
func (n *node) followLeader(ctx context.Context) {
	raft := n.catchUp.raft.Load()
	if raft == nil || raft.Leads() {
		return
	}
	leader, known := raft.Leader()
	if !known {
		return
	}
	peer, err := n.links.node(func(p members.Peer) bool { return p.RaftID == leader.RaftID() })
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, freshLimit)
	defer cancel()
	if there, err := peer.Status(ctx, &gavelv1.StatusRequest{}); err == nil {
		_ = n.fsm.WaitApplied(ctx, there.Index) // it ends with ctx
	}
}
