package consensus

import (
	"context"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
)

// A restart replays every entry after the newest snapshot, and checks each command's signature again.
// Raft schedules snapshots by the number of entries, but an entry may hold hundreds of commands. So a
// node counts commands instead. The node takes a snapshot when a replay of the commands would take
// several times as long as writing the snapshot.

// countingFSM wraps the FSM, and counts the commands that were applied since the start or the last
// snapshot. Before applying an entry, it tells the followers that the entry is committed.
type countingFSM struct {
	FSM
	commits  func(position)
	commands atomic.Int64
	due      chan struct{} // signals that a snapshot is due
	enough   atomic.Int64
}

func newCountingFSM(fsm FSM, commits func(position)) *countingFSM {
	c := &countingFSM{FSM: fsm, commits: commits, due: make(chan struct{}, 1)}
	c.enough.Store(commandsUntilSnapshot(0))
	return c
}

// commandsUntilSnapshot returns after how many commands the next snapshot is due, given the size of the last
// snapshot.
func commandsUntilSnapshot(bytes int64) int64 {
	return snapshotCommands + bytes/snapshotBytesPerCommand
}

// Apply implements raft.FSM.
func (c *countingFSM) Apply(l *raft.Log) any {
	c.commits(position{l.Term, l.Index})
	answer := c.FSM.Apply(l)
	if outcomes, ok := answer.([]build.Outcome); ok && c.commands.Add(int64(len(outcomes))) >= c.enough.Load() {
		retry.Wake(c.due)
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

// snapshot takes a snapshot, unless ctx ends first. If the snapshot fails, raft logs the error, and
// the next try comes after the usual number of commands.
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
	n.counted.enough.Store(commandsUntilSnapshot(n.store.files.lastBytes.Load()))
}

// snapshotBeforeStop takes a last snapshot before the node stops, so that the next start has no entries to
// replay.
func (n *Node) snapshotBeforeStop() {
	if !n.founding.done() || n.counted.commands.Load() == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), restTimeout)
	defer cancel()
	n.snapshot(ctx)
}
