package consensus

import (
	"slices"
	"time"

	"gavel/raftfsm/build"
)

// lingerTime is how long the leader keeps commands that nobody waits for, in case others come. Each entry costs every node two
// syncs, and the bids of one auction would otherwise take five entries.
const lingerTime = 25 * time.Millisecond

// maxLingering is how many unhurried batches a follower has at the leader at once. Further calls wait in its queue.
const maxLingering = 2 * build.MaxInvited

// unhurried reports whether nothing waits for a batch. A barrier is always waited for.
func (n *Node) unhurried(batch []*call) bool {
	barrier := slices.ContainsFunc(batch, func(c *call) bool { return len(c.commands) == 0 })
	return n.config.Unhurried != nil && !barrier && n.config.Unhurried(concat(batch))
}

// linger adds calls to an unhurried batch until it is no longer unhurried, or lingerTime is over. It returns as gather does.
// It does not wait if a deadline is near, because a bid or a heartbeat could then miss it.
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
