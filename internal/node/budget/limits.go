package budget

import "time"

const (
	// DefaultLease is as long as Bazel trusts an answer of a cache (--experimental_remote_cache_ttl).
	DefaultLease = 3 * time.Hour
	leastLease   = time.Second
	// usesPerLease is how many times in a lease the use of a blob is recorded, and renewalsPerLease how many
	// times the leases of running builds are renewed.
	usesPerLease     = 16
	renewalsPerLease = 4

	// leastBytes is the smallest size that can be set. Empty stores take some megabytes.
	leastBytes = 32 << 20

	// Eviction begins above highPercent of the size and ends at lowPercent, so that uploads seldom wait and
	// the store is seldom listed. Clients may fill it to 100 percent. Results of running builds may fill it to
	// outputPercent, so that those builds end and their inputs can go. The rest up to mostPercent is for small holders,
	// for the results of an account that is alone, and for copies of other coordinators.
	lowPercent    = 80
	highPercent   = 90
	outputPercent = 102
	mostPercent   = 105
	// A small holder has at most smallPercent of what the largest has. So two equal ones do not displace each other.
	smallPercent = 75
	// maxClaims is more than the uploads that can be between Check and Admit. countEvery is the least pause between two counts of holders.
	maxClaims  = 1 << 14
	countEvery = time.Second
	// While more than watchedPercent must stay, the store is surveyed for leases that have ended.
	watchedPercent = 70

	// Logs may take logsMostPercent of the size, and logsPercent when room is needed. One log has one part in logParts,
	// but logLeastBytes. It stays for logLease after its last write, or for a lease if that is shorter.
	logsMostPercent = 50
	logsPercent     = 25
	logParts        = 16
	logLeastBytes   = 512 << 10
	logLease        = time.Minute
	// blockBytes is the unit in which a file is taken to need room.
	blockBytes = 4 << 10

	// tinyBytes is the largest write that may pass mostPercent too, such as the probe of a store's health.
	tinyBytes = 4 << 10
	// rowBytes is what a blob is taken to cost beside its content, until the store is measured again.
	rowBytes = 256
	// smallBytes is the largest blob that lies in the store's engine.
	smallBytes = 64 << 10

	// A reserve takes one part in diskParts of its disk, up to reserveBytes. Blobs leave as much free again.
	// Eviction begins with less than two margins free and ends at three. A margin is such a part too, up to
	// marginBytes.
	diskParts    = 32
	reserveBytes = 32 << 20
	marginBytes  = 1 << 30
	// The same holds for inodes, up to reserveInodes and marginInodes. No file holds them back.
	reserveInodes = 1024
	marginInodes  = 16384
	// For the engine a reserve grows up to one part in engineParts of its disk.
	engineParts = 3
	// refillAfter is how long released room stays free. A compaction that has failed gives its room back for a moment.
	refillAfter = 10 * time.Second
	// fullBytes is the free room below which a disk counts as full, and a reserve is given up.
	fullBytes = 256 << 10
	// releaseEvery is the time between two releases, so that a program that fills the disk does not get all at once.
	releaseEvery = time.Second

	// lookEvery is the pause between two looks at the disk.
	lookEvery = 250 * time.Millisecond
	// patience is how long a write waits for room: less than a probe of the store's health may take.
	patience = 8 * time.Second
	// After a pass that has not made enough room comes a pause: a renewal's period up to restMost, or restFactor
	// times the duration of the pass if that is longer.
	restFactor = 10
	restMost   = 2 * time.Second
	// The engine is measured every measureEvery. The whole store is surveyed when one part in changeParts of it has
	// changed, and every surveyEvery, or for a sweep every sweepSurveyEvery. Unless an eviction pays for it, that takes at
	// most one part in measureFactor of the time.
	measureEvery     = 5 * time.Second
	surveyEvery      = time.Hour
	sweepSurveyEvery = 24 * time.Hour
	measureFactor    = 100
	changeParts      = 16
	// A survey remembers the oldest part in changeParts of the blobs, but oldestLeast. Each takes 48 bytes.
	oldestLeast = 1 << 14

	// evictBatch is how many blobs leave in one call of the store.
	evictBatch = 1024
	// ageBits is how exactly copies and logs are ordered: by the first ten bits of their age, which is a thousandth.
	ageBits = 10
)
