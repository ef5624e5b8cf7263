package invocation

import "time"

const (
	// maxBytes bounds all runs. A store with a budget gives them at most one part in budgetShare.
	maxBytes    = 256 << 20
	budgetShare = 20
	// maxMemoryBytes bounds all runs of a store without a table.
	maxMemoryBytes = 32 << 20
	// minRunBytes is the least that a run counts for. It bounds their number, because a list reads all heads.
	minRunBytes = 32 << 10
	// rowBytes is what a row takes beside its notes.
	rowBytes = 128

	// A coordinator stores all notes of a run up to plainBytes, which is some 20,000 actions. It then leaves out
	// what has passed, and from maxRunBytes on it only counts.
	plainBytes  = 4 << 20
	maxRunBytes = 8 << 20
	// maxTextBytes bounds a text in a head. Notes have shorter ones.
	maxTextBytes = 1 << 10
	// maxSingledOut bounds the lists of the slowest, failed and differing actions.
	maxSingledOut = 10

	// trimEvery is how often runs are measured.
	trimEvery = time.Minute
)
