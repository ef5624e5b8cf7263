package coordinator

import (
	"time"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// After its wall clock has jumped, a node does not trust the new time at once. jumpBelievedAfter is how long the node
// must run after the jump before it does. jobsBelieveAfter is the shorter wait that applies to the expiry of CI jobs.
// There are so many jobs that their records would fill their tables during the long wait.
const (
	jumpBelievedAfter = 30 * 24 * time.Hour
	jobsBelieveAfter  = time.Hour
)

// tickDoubt returns by how many milliseconds the wall clock may be misleading, because of jumps and downtime that the
// node does not trust yet. millis covers the period jumpBelievedAfter. recentMillis covers only the shorter period
// jobsBelieveAfter, and is for the expiry of CI jobs. Both are 0 until the farm has build.RuleJumpsEndNothing.
//
// It is used as consensus.Config.Doubt, which puts the values into each build.Tick.
func (n *node) tickDoubt() (millis, recentMillis int64) {
	var ruled bool
	n.fsm.Read(func(s *raftfsm.State) { ruled = s.Rules().Has(build.RuleJumpsEndNothing) })
	if !ruled {
		return 0, 0
	}
	recent := n.uptime.Doubt(jobsBelieveAfter)
	return max(recent, n.uptime.Doubt(jumpBelievedAfter)).Milliseconds(), recent.Milliseconds()
}

// expiryCutoff returns the cutoff time for a retention period: data written before that wall time is older than the period.
func (s *stores) expiryCutoff(period time.Duration) time.Time {
	return time.Now().Add(-s.uptime.Age(period))
}
