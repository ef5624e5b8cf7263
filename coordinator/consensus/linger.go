package consensus

import (
	"slices"
	"time"

	"gavel/raftfsm/build"
)

// lingerTime is how long the leader delays commands that nobody waits for, so that more commands can join the same Raft
// entry. Each entry costs every node two disk syncs, and the bids of one auction would otherwise take five entries.
const lingerTime = 25 * time.Millisecond

// maxLingering is the maximum number of unhurried (delayable) batches that a follower may have in flight to the leader.
// Further calls wait in the follower's queue.
const maxLingering = 2 * build.MaxInvited

// unhurried reports whether a batch may be delayed because nothing waits for its commands. A batch with a barrier, a
// call without commands, is never delayed.
func (n *Node) unhurried(batch []*call) bool {
	barrier := slices.ContainsFunc(batch, func(c *call) bool { return len(c.commands) == 0 })
	return n.config.Unhurried != nil && !barrier && n.config.Unhurried(concat(batch))
}

// linger adds arriving calls to a batch that may be delayed, until the batch becomes urgent or full, or lingerTime has
// passed. It returns the batch and the first call that did not fit, if any. It does not wait if a deadline is near,
// because a bid or a heartbeat could then miss that deadline.
func (n *Node) linger(batch []*call) (_ []*call, next *call) {
	if n.ticker.untilDue() < 2*lingerTime {
		return batch, nil
	}
	over := time.NewTimer(lingerTime)
	defer over.Stop()
	for {
		select {
		case c := <-n.calls:
			batch, next = n.gather(batch, c)
		case <-over.C:
			return batch, nil
		case <-n.ctx.Done():
			return batch, nil
		}
		if next != nil || !n.unhurried(batch) {
			return batch, next
		}
	}
}
