package bazelruns

import "time"

const (
	// maxBytes limits the total size of all stored runs. In a store with a size limit, they may use at most 1/budgetShare
	// of that limit.
	maxBytes    = 256 << 20
	budgetShare = 20
	// maxMemoryBytes limits the total size of all runs in a Store that has no database.
	maxMemoryBytes = 32 << 20
	// minRunBytes is the minimum size charged for a run. It limits the number of runs, because listing them reads the head
	// row of each.
	minRunBytes = 32 << 10
	// rowBytes is the overhead of a row, in addition to its notes.
	rowBytes = 128

	// maxRunBytes limits the bytes that one coordinator stores for one run of Bazel. The notes about 20,000 actions take
	// about half of that. If the whole store is small, a run is limited further to the fraction 1/runShare of the store. So
	// a run is never evicted just because of its own size.
	maxRunBytes = 8 << 20
	runShare    = 4
	// maxTextBytes bounds a text in a head. Notes have shorter ones.
	maxTextBytes = 1 << 10
	// maxSingledOut bounds the lists of the slowest, failed and differing actions.
	maxSingledOut = 10
	// maxSingledOutTests limits the notes about tests in each list of problems. A flaky test has a note for each worker
	// that was outvoted in it.
	maxSingledOutTests = 100

	// tidyEvery is how often expired runs are removed.
	tidyEvery = 10 * time.Minute
	// spreadTimeout is how long a sender of notes waits for the other coordinators. The copying goes on after it.
	spreadTimeout = 2 * time.Second
)
