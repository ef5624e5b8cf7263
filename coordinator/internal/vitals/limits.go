package vitals

import "time"

const (
	// lookEvery is the pause between two judgements. Patience is counted in looks and not in time, so
	// a process that was paused has not waited for anything when it goes on.
	lookEvery = 250 * time.Millisecond
	// actLooks is for how many looks a fault must last before the node acts. With the second that it
	// takes to notice one, workers have moved before their assignments expire after 4.5 s.
	actLooks = 6
	// aloneLooks takes its place if no peer answers, which slowness alone can cause.
	aloneLooks = 14
	// behindLooks is for how many looks a follower may lack an entry that the leader has applied.
	behindLooks = 8

	// pulseEvery is the pause between two pulses to a peer, and pulseLimit how long the answer may take.
	pulseEvery = 500 * time.Millisecond
	pulseLimit = time.Second

	// stallLimit is how long a write may take before it is a fault, and waitLimit how long commands may
	// go without a decision. The second is longer than an election.
	stallLimit = time.Second
	waitLimit  = 5 * time.Second
	// slowLooks is for how many looks a fault must last before a node that has nobody to give way to
	// reports it.
	slowLooks = 16

	// A leader that has handed over does so again after restFirst at the earliest, and each further time
	// after twice as long, up to restMost. So a fault that all have does not keep the lead moving.
	restFirst = 5 * time.Second
	restMost  = 5 * time.Minute

	// clockWarning is from which difference between two clocks on it is reported. Beyond clockLimit
	// tokens are refused (api.Authenticate).
	clockWarning = 30 * time.Second
	clockLimit   = 2 * time.Minute

	// hashesKept is for how many entries the state hash is remembered: some seconds of the busiest farm.
	hashesKept = 4096
)
