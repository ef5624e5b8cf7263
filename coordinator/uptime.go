package coordinator

import (
	"time"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// A jump of the clock is believed once the node has run for jumpBelievedAfter since. For CI jobs that time is
// jobsBelieveAfter, because their records are many and fill their tables.
const (
	jumpBelievedAfter = 30 * 24 * time.Hour
	jobsBelieveAfter  = time.Hour
)

// tickDoubt is consensus.Config.Doubt.
func (n *node) tickDoubt() (millis, recentMillis int64) {
	var ruled bool
	n.fsm.Read(func(s *raftfsm.State) { ruled = s.Rules().Has(build.RuleJumpsEndNothing) })
	if !ruled {
		return 0, 0
	}
	recent := n.uptime.Doubt(jobsBelieveAfter)
	return max(recent, n.uptime.Doubt(jumpBelievedAfter)).Milliseconds(), recent.Milliseconds()
}

// outlived returns the wall time before which something must have been written to have outlived a period.
func (s *stores) outlived(period time.Duration) time.Time {
	return time.Now().Add(-s.uptime.Age(period))
}
