package consensus

import (
	"context"

	"github.com/hashicorp/raft"
)

// Resign hands the lead to another voter before a planned stop, so that the cluster need not wait for
// an election timeout. It reports whether it did, and takes at most as long as that timeout.
func (n *Node) Resign() bool { return n.HandOver(func(string) bool { return true }) }

// HandOver is Resign to a voter whose Raft id suits.
func (n *Node) HandOver(suits func(id string) bool) bool {
	ctx, cancel := context.WithTimeout(n.ctx, n.config.Timing.Election)
	defer cancel()
	for _, s := range n.Seats() {
		if !n.Leads() || !s.Votes || !n.follows(s.ID) || !suits(s.ID) {
			continue
		}
		done := make(chan error, 1)
		go func() {
			done <- n.await(n.raft.LeadershipTransferToServer(raft.ServerID(s.ID), raft.ServerAddress(s.RaftAddr)))
		}()
		select {
		case err := <-done:
			if err == nil {
				return n.awaitSuccessor(ctx) // it may need this node's vote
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
