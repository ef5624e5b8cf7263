package diskbudget

import "time"

const (
	// DefaultLease is the default time for which a blob is kept after its last use. It equals the time for which Bazel
	// trusts a cache's answer (--experimental_remote_cache_ttl).
	DefaultLease = 3 * time.Hour
	leastLease   = time.Second
	// A lease is the period for which a use protects a blob from eviction. usesPerLease is how many times in that period a
	// blob's use may be recorded. renewalsPerLease is how many times in that period the blobs of running builds are marked
	// as used.
	usesPerLease     = 16
	renewalsPerLease = 4

	// leastBytes is the smallest size that can be set. Empty stores take some megabytes.
	leastBytes = 32 << 20

	// These thresholds are percentages of the store's size. Eviction begins above highPercent and ends at lowPercent, so
	// that uploads seldom wait and the store is seldom listed. Clients may fill the store to 100 percent. Results of
	// running builds may fill it to outputPercent, so that these builds can finish and release their inputs. The space up
	// to maxPercent is reserved for small accounts, for the results of a sole account, and for copies from other
	// coordinators.
	lowPercent    = 80
	highPercent   = 90
	outputPercent = 102
	maxPercent    = 105
	// smallPercent defines which accounts count as small. A small account stores at most this percentage of the bytes that
	// the largest account stores.
	//
	// A small account may still write to a full store, and the largest account's blobs are evicted to make room. The
	// percentage is below 100 so that two accounts of equal size do not evict each other's blobs.
	smallPercent = 75
	// maxClaims limits how many uploads are remembered between their calls of Check and Admit. It is more than can be under
	// way at one time.
	//
	// countEvery is the minimum interval between two counts of the bytes that each account stores.
	maxClaims  = 1 << 14
	countEvery = time.Second
	// watchedPercent is a percentage of the store's size. While the blobs that cannot be evicted take more than that, the
	// store is listed regularly. The listing finds blobs whose last use has become old enough for eviction.
	watchedPercent = 70

	// Build logs may use maxLogsPercent of the store's size, and are trimmed to logsPercent when space is needed. One log
	// may use 1/logParts of the size, but at least logLeastBytes. A log is kept for at least logLease after its last write,
	// or for one lease period if that is shorter.
	maxLogsPercent = 50
	logsPercent    = 25
	logParts       = 16
	logLeastBytes  = 512 << 10
	logLease       = time.Minute
	// blockBytes is the assumed block size of the disk, to which the size of a log file is rounded up.
	blockBytes = 4 << 10

	// tinyBytes is the size up to which a write is admitted even if the store exceeds maxPercent of its budget. The
	// store's health probe is such a write.
	tinyBytes = 4 << 10
	// rowBytes is the assumed overhead of a blob in addition to its content. The estimate applies until the store is
	// measured again.
	rowBytes = 256
	// smallBytes is the size of the largest blob that is kept in the storage engine and not in a file.
	smallBytes = 64 << 10

	// These constants set how much of a disk stays free.
	//
	// The emergency Reserve takes 1/diskParts of the disk, but at most reserveBytes. Writes of blobs leave the same amount
	// free again.
	//
	// Eviction counts in margins. One margin is 1/diskParts of the disk, but at most marginBytes. Eviction begins when less
	// than two margins are free, and ends when three are free.
	diskParts    = 32
	reserveBytes = 32 << 20
	marginBytes  = 1 << 30
	// reserveInodes caps the number of inodes that are left free for Raft and the storage engine. marginInodes caps the
	// safety margin of free inodes that eviction aims at. Below its cap, each number is 1/diskParts of the disk's inodes.
	// No file preallocates these inodes.
	reserveInodes = 1024
	marginInodes  = 16384
	// engineParts limits a Reserve to 1/engineParts of its disk. A reserve can grow that large because it also holds the
	// free space that the storage engine needs in order to delete rows.
	engineParts = 3
	// refillAfter is the delay before a reserve takes released space back. A failed compaction frees its space only for a
	// moment.
	refillAfter = 10 * time.Second
	// fullBytes is the free room below which a disk counts as full, and a reserve is given up.
	fullBytes = 256 << 10
	// releaseEvery is the minimum time between two releases of a reserve, so that a program that fills the disk does not
	// get the whole reserve at once.
	releaseEvery = time.Second

	// pollEvery is the interval between two checks of the disk's free space.
	pollEvery = 250 * time.Millisecond
	// admitTimeout is how long a write waits for space. It is shorter than the time that the store's health probe may take.
	admitTimeout = 8 * time.Second
	// restFactor and maxRest set the pause after an eviction pass that has freed too little.
	//
	// The pause is the interval at which the blobs of running builds are marked as used, but at least pollEvery and at most
	// maxRest. If the pass has failed or has left nothing to evict, the pause is also at least restFactor times the
	// duration of the pass. That second rule applies only if Config.Lease exceeds admitTimeout.
	restFactor = 10
	maxRest    = 2 * time.Second
	// The storage engine is measured every measureEvery. The whole store is listed when 1/changeParts of it has changed,
	// and every surveyEvery. A sweep accepts a listing that is up to sweepSurveyEvery old. This work takes at most
	// 1/measureFactor of the time, unless an eviction needs it.
	measureEvery     = 5 * time.Second
	surveyEvery      = time.Hour
	sweepSurveyEvery = 24 * time.Hour
	measureFactor    = 100
	changeParts      = 16
	// oldestLeast is the minimum number of blobs that a listing of the store remembers as candidates for eviction. The
	// least recently used blobs are chosen, and each takes 48 bytes of memory. In a large store, the listing remembers
	// 1/changeParts of all blobs.
	oldestLeast = 1 << 14

	// evictBatch is the maximum number of blobs that one call of Store.Evict removes.
	evictBatch = 1024
	// ageBits is the precision with which copied blobs and logs are ordered by age. Ten significant bits are about a
	// thousandth of the age.
	ageBits = 10
)
