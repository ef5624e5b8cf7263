package consensus

import (
	"context"

	"github.com/hashicorp/raft"
)

// Resign hands leadership to another voter before a planned stop, so that the cluster need not wait
// for an election timeout. Resign reports whether the transfer succeeded, and takes at most one
// election timeout.
func (n *Node) Resign() bool { return n.HandOver(func(string) bool { return true }) }

// HandOver is like Resign, but picks a voter only if suits returns true for that voter's Raft id.
func (n *Node) HandOver(suits func(id string) bool) bool {
	ctx, cancel := context.WithTimeout(n.ctx, n.config.Timing.Election)
	defer cancel()
	n.flushTime(ctx)
	for _, s := range n.Seats() {
		if !n.Leads() || !s.Votes || !n.isCaughtUp(s.ID) || !suits(s.ID) {
			continue
		}
		done := make(chan error, 1)
		go func() {
			done <- n.await(n.raft.LeadershipTransferToServer(raft.ServerID(s.ID), raft.ServerAddress(s.RaftAddr)))
		}()
		select {
		case err := <-done:
			if err == nil {
				return n.awaitSuccessor(ctx) // the successor may need this node's vote
			}
		case <-ctx.Done():
			return false
		}
	}
	return false
}

func (n *Node) awaitSuccessor(ctx context.Context) bool {
	for {
		changed := n.LeaderChanged()
		if leader, ok := n.Leader(); ok && leader.RaftID() != n.config.id() {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}
