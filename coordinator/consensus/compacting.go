package consensus

import (
	"context"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"gavel/raftfsm/build"
)

// A restart applies every entry after the newest snapshot again, and checks each command's
// signature again. Raft counts entries between two snapshots, but an entry may hold hundreds of
// commands. So a node counts commands, and takes a snapshot when they would take several times
// as long to apply again as the snapshot takes.

// counted counts the commands that were applied since the start or the last snapshot. It tells the
// followers that an entry is committed before it applies it.
type counted struct {
	FSM
	commits  func(position)
	commands atomic.Int64
	due      chan struct{} // has a token when there are enough for a snapshot
	enough   atomic.Int64
}

func newCounted(fsm FSM, commits func(position)) *counted {
	c := &counted{FSM: fsm, commits: commits, due: make(chan struct{}, 1)}
	c.enough.Store(commandsOf(0))
	return c
}

// commandsOf returns how many commands are worth a snapshot of so many bytes.
func commandsOf(bytes int64) int64 { return snapshotCommands + bytes/snapshotBytesPerCommand }

// Apply implements raft.FSM.
func (c *counted) Apply(l *raft.Log) any {
	c.commits(position{l.Term, l.Index})
	answer := c.FSM.Apply(l)
	if outcomes, ok := answer.([]build.Outcome); ok && c.commands.Add(int64(len(outcomes))) >= c.enough.Load() {
		select {
		case c.due <- struct{}{}:
		default:
		}
	}
	return answer
}

// compact takes a snapshot whenever it is due, until ctx ends.
func (n *Node) compact(ctx context.Context) {
	for {
		select {
		case <-n.counted.due:
			n.snapshot(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// snapshot takes a snapshot, unless ctx ends first. A failure is logged by raft, and the next
// try comes after as many commands again.
func (n *Node) snapshot(ctx context.Context) {
	n.counted.commands.Store(0)
	taken := make(chan error, 1)
	go func() { taken <- n.await(n.raft.Snapshot()) }()
	select {
	case err := <-taken:
		if err != nil {
			return
		}
	case <-ctx.Done():
		return
	}
	if kept, err := n.store.snapshots.List(); err == nil && len(kept) > 0 {
		n.counted.enough.Store(commandsOf(kept[0].Size))
	}
}

// rest takes a last snapshot before the node stops, so that the next start need not apply what
// came after the one before.
func (n *Node) rest() {
	if !n.founding.done() || n.counted.commands.Load() == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), restTimeout)
	defer cancel()
	n.snapshot(ctx)
}
