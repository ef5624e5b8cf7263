package storage

import "time"

const (
	// DefaultRetention is how long an unused blob is kept. A month gives an auditor time to fetch the blob.
	DefaultRetention = 30 * 24 * time.Hour
	// MinRetention is the shortest retention time that can be configured. A shorter time could remove needed blobs, because uses
	// are recorded with a delay, and inputs are uploaded some time before their build is submitted.
	MinRetention = time.Hour
	// sweepsPerRetain is the minimum number of sweeps in one retention period. usesPerRetain is the minimum number of times
	// in that period that the use of a constantly used blob is recorded.
	sweepsPerRetain = 4
	usesPerRetain   = 8
	// seldom is the longest time between two sweeps, and between two records of a blob's use.
	seldom = time.Hour
)
