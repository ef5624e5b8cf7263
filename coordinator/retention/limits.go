package retention

import "time"

const (
	// Default is how long an unused blob is kept. A month gives an auditor time to fetch the blob.
	Default = 30 * 24 * time.Hour
	// Least is the shortest time that can be configured. Uses are recorded with a delay, and
	// inputs are uploaded some time before their build is submitted.
	Least = time.Hour
	// Per retention period, at least sweepsPerRetain sweeps run, and a busy blob's use is recorded at least usesPerRetain
	// times.
	sweepsPerRetain = 4
	usesPerRetain   = 8
	// seldom is the longest time between two sweeps, and between two records of a blob's use.
	seldom = time.Hour
)
