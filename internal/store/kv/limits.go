package kv

import "time"

const (
	// memtableBytes is the size at which Pebble flushes a memtable to a table file. Writers wait when there are
	// maxMemtables memtables.
	memtableBytes = 4 << 20
	maxMemtables  = 4
	// The block cache gets 1/cacheShare of the engine's size at start-up, within minCacheBytes and maxCacheBytes. That
	// share is enough for filters and indexes. Memtables count against the cache.
	cacheShare    = 128
	minCacheBytes = 64 << 20
	maxCacheBytes = 1 << 30
	// logStep is the number of zero bytes that are written ahead at the end of the write-ahead log. They save time, because
	// a sync that changes a file's size needs a second write.
	logStep = 128 << 10
	// notesWait is the longest time for which a batch from DB.Note stays unsynced.
	notesWait = time.Second
	// retryEvery is the pause before a write that the disk has refused is tried again.
	retryEvery = 50 * time.Millisecond
	// lockTimeout is how long Open waits for the lock on the directory.
	lockTimeout = 500 * time.Millisecond
	// reopenEvery is the minimum interval between attempts to reopen an engine that failed to open.
	reopenEvery = time.Second
	// inspectBytes is how many bytes of table files are verified at start-up, which takes about a second. Scrub verifies
	// the rest.
	inspectBytes = 256 << 20
	// startBytes is the free space that opening the engine needs, in addition to the space for the content of its logs.
	startBytes = 512 << 10
	// Reclaim rewrites 1/reclaimSteps of the engine at a time, but at least reclaimLeast and at most maxReclaim bytes.
	reclaimSteps = 32
	reclaimLeast = 4 << 20
	maxReclaim   = 256 << 20
	// ReclaimDead rewrites at most worthFactor bytes for each byte that it frees, or neededFactor bytes if the space is
	// urgently needed.
	worthFactor  = 16
	neededFactor = 128
	// Reclaim waits until Pebble has deleted the table files that it has replaced. deletionPoll is the interval between two
	// checks, and deletionTimeout is the longest wait.
	deletionPoll    = 5 * time.Millisecond
	deletionTimeout = 10 * time.Second
	// baseBytes is the size of the first level after level 0 in Pebble's tree of table files.
	//
	// The keys are hashes, so each file of level 0 overlaps that whole level. A compaction of level 0 therefore rewrites
	// both levels completely. topBytes is an estimate of their combined size, which they seldom exceed.
	baseBytes = 32 << 20
	topBytes  = 128 << 20
	// Scan reads pageRows rows or pageBytes at a time, and holds nothing of the engine in between.
	pageRows  = 512
	pageBytes = 1 << 20
)
