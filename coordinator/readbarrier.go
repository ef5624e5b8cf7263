package coordinator

import (
	"context"

	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/members"
	"gavel/internal/base/retry"
)

// catchUpBeforeInfo is an interceptor that makes this node catch up with the leader before answering Info,
// which is every client's first call. Two commands of one user may reach different coordinators, so without the
// wait, `gavel status` could miss the effect of the previous command. A fenced (unhealthy) node does not catch
// up. It delays its answer instead, so that the client picks a healthy coordinator that answers sooner.
func (n *node) catchUpBeforeInfo(ctx context.Context, in any, call *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	switch {
	case call.FullMethod != gavelv1.Farm_Info_FullMethodName:
	case n.vitals.Load().Fenced() != nil:
		retry.Pause(ctx, fencedDelay)
	default:
		n.followLeader(ctx)
	}
	return next(ctx, in)
}

// followLeader waits until this node has applied the entries that the leader had at the time of the call.
// If no leader answers in time, followLeader returns and clients see the local state. That is acceptable,
// because nothing new can be committed without a leader.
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
		_ = n.fsm.WaitApplied(ctx, there.Index) // WaitApplied fails only when ctx ends
	}
}
