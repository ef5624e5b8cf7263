package selfcheck

import "time"

const (
	// lookEvery is the interval between two health checks. Time limits are counted in checks and not by the clock, so a
	// process that was paused does not find them expired when it resumes.
	lookEvery = 250 * time.Millisecond
	// actLooks is the number of consecutive health checks that a fault must last before the node acts on it. Together with
	// the second that it takes to notice a fault, this lets workers switch coordinators before their assignments expire
	// after 4.5 s.
	actLooks = 6
	// aloneLooks is how many health checks in a row must find that a node is alone before the node acts on that. A node is
	// alone if it knows no leader, while a majority of the voters either does not answer it or has a leader. The limit is
	// higher than the usual one, actLooks, because peers may seem silent when a machine is merely slow.
	aloneLooks = 14
	// behindLooks is the number of consecutive health checks for which a follower may lack an entry that the leader has
	// applied.
	behindLooks = 8

	// pulseEvery is the interval between two pulses (health messages) to a peer. pulseLimit is the timeout for the answer.
	pulseEvery = 500 * time.Millisecond
	pulseLimit = time.Second

	// stallLimit is how long a disk write may take before it counts as a fault. waitLimit is how long commands may wait for
	// a decision, and is longer than an election.
	stallLimit = time.Second
	waitLimit  = 5 * time.Second
	// slowLooks is how many health checks in a row must find a fault before the node reports that fault. This longer limit
	// applies if no other node could take over. Some faults, such as a full disk, are reported after only actLooks checks.
	slowLooks = 16

	// After handing over leadership, a node waits at least restFirst before it does so again. The wait doubles each time,
	// up to maxRest. So a fault that all nodes share does not keep leadership moving.
	restFirst = 5 * time.Second
	maxRest   = 5 * time.Minute

	// clockWarning is the smallest difference between two clocks that is reported. Beyond clockLimit, tokens are refused
	// (see api.Authenticate).
	clockWarning = 30 * time.Second
	clockLimit   = 2 * time.Minute

	// hashesKept is the number of recent Raft entries whose state hash is remembered. That covers a few seconds on the
	// busiest farm.
	hashesKept = 4096
)
