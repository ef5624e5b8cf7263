package invocation

import "time"

const (
	// maxBytes bounds all runs. A store with a budget gives them at most one part in budgetShare.
	maxBytes    = 256 << 20
	budgetShare = 20
	// maxMemoryBytes bounds all runs of a store without an engine.
	maxMemoryBytes = 32 << 20
	// minRunBytes is the least that a run counts for. It bounds their number, because a list reads all heads.
	minRunBytes = 32 << 10
	// rowBytes is what a row takes beside its notes.
	rowBytes = 128

	// maxRunBytes bounds what one coordinator stores of a run. Half of it holds some 20,000 actions. In a small
	// store a run gets at most one part in runShare, so that it does not displace itself.
	maxRunBytes = 8 << 20
	runShare    = 4
	// maxTextBytes bounds a text in a head. Notes have shorter ones.
	maxTextBytes = 1 << 10
	// maxSingledOut bounds the lists of the slowest, failed and differing actions.
	maxSingledOut = 10
	// maxSingledOutTests bounds the tests in the lists of troubles. A flaky one has a note for each worker that it outvoted.
	maxSingledOutTests = 100

	// tidyEvery is how often expired runs are removed.
	tidyEvery = 10 * time.Minute
	// spreadPatience is how long a sender of notes waits for the other coordinators. The copying goes on after it.
	spreadPatience = 2 * time.Second
)
