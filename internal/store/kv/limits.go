package kv

import "time"

const (
	// memtableBytes is how much is gathered in memory and in the log before it becomes a table. Writers wait when
	// there are maxMemtables.
	memtableBytes = 4 << 20
	maxMemtables  = 4
	// The cache of blocks has 1/cacheShare of the engine's size at its start, which is enough for filters and indexes.
	// Memtables count against it.
	cacheShare    = 128
	minCacheBytes = 64 << 20
	maxCacheBytes = 1 << 30
	// logStep is how many zeros are written behind the log's end, because a sync that changes a file's size takes a
	// second write.
	logStep = 128 << 10
	// notesWait is how long a batch of Note may stay in memory.
	notesWait = time.Second
	// retryEvery is the pause before a write that the disk has refused is tried again.
	retryEvery = 50 * time.Millisecond
	// lockTries is how often Open tries to lock the directory, with that pause.
	lockTries = 10
	// A process has a shared engine for turnLasts. Others look every turnPoll, and give up after turnPatience.
	turnLasts    = 100 * time.Millisecond
	turnPoll     = 2 * time.Millisecond
	turnPatience = time.Minute
	// reopenEvery is how often an engine is opened again that could not be opened.
	reopenEvery = time.Second
	// inspectBytes is how much of the tables a start reads, in about a second. Scrub reads the rest.
	inspectBytes = 256 << 20
	// startBytes is the room that a start needs beside that for the content of the logs.
	startBytes = 512 << 10
	// Reclaim rewrites 1/reclaimSteps of the engine at a time, but reclaimLeast to reclaimMost bytes.
	reclaimSteps = 32
	reclaimLeast = 4 << 20
	reclaimMost  = 256 << 20
	// ReclaimDead rewrites at most worthFactor bytes for each that it frees, or neededFactor if the room is needed.
	worthFactor  = 16
	neededFactor = 128
	// Reclaim checks every deletionPoll whether the replaced tables are deleted, and returns after deletionPatience.
	deletionPoll     = 5 * time.Millisecond
	deletionPatience = 10 * time.Second
	// Keys are hashes, so a compaction of level 0 rewrites all of it and of the next level. That level has baseBytes,
	// and both together seldom have more than topBytes.
	baseBytes = 32 << 20
	topBytes  = 128 << 20
	// Scan reads pageRows rows or pageBytes at a time, and holds nothing of the engine in between.
	pageRows  = 512
	pageBytes = 1 << 20
)
