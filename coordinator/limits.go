package coordinator

import "time"

const (
	// streamWorkers is how many goroutines of gRPC serve one call after the other. A call that finds none
	// free gets its own, whose stack must first grow.
	streamWorkers = 128
	// maxConfigBytes bounds a configuration's file before it is parsed.
	maxConfigBytes = 1 << 20

	// maxLogFileBytes is the size at which the log file is renamed to NAME.1.
	maxLogFileBytes = 16 << 20

	// idlePing is after how long without traffic the node checks that a client is still
	// there.
	idlePing    = 30 * time.Second
	pingTimeout = 10 * time.Second
	// stopGrace is how long calls may take to end when the node stops. It is short, because
	// streams do not end by themselves.
	stopGrace = 500 * time.Millisecond
	// reconnectMax is the longest pause before a peer that was away is tried again.
	reconnectMax = time.Second
	// barrierTimeout bounds one try to catch up with what was committed before this node
	// started. It is longer than an election. barrierPause is the pause between two tries.
	barrierTimeout = 5 * time.Second
	barrierPause   = 50 * time.Millisecond
	// freshLimit bounds how long a client's first question waits for what the leader knows. It is
	// shorter than a client waits for the answer.
	freshLimit = 1500 * time.Millisecond
	// fencedDelay is how late a node that turns clients away answers their first question. It is longer than
	// the head start that a client gives its last coordinator.
	fencedDelay = 500 * time.Millisecond
	// mendedLasts is for how long a node that has taken its state from the others must not differ again.
	// If it does, the cause is in its machine or its program.
	mendedLasts = 10 * time.Minute

	// The scrub reads scrubBytesPerSecond, and each blob counts for at least scrubLeastBytes: a terabyte
	// takes a day and a half, and a million small blobs half an hour. It begins scrubFirst after the start.
	// After a pass it rests scrubRests times as long as the pass took, within the two bounds.
	scrubBytesPerSecond = 8 << 20
	scrubLeastBytes     = 16 << 10
	scrubFirst          = 10 * time.Second
	scrubRests          = 100
	scrubRestLeast      = 20 * time.Second
	scrubRestMost       = 24 * time.Hour
	// maxLostBlobs bounds the damaged blobs that the scrub asks its peers for again.
	maxLostBlobs = 1024

	// readinessEvery is how often a node checks whether there is a leader.
	readinessEvery = 500 * time.Millisecond

	// refreshPause is the shortest time between two looks at who the coordinators are, so that a busy
	// farm does not look after each entry. membersPause is the time between two steps of a change of
	// members, and membersRest the time between two looks for one.
	refreshPause = 50 * time.Millisecond
	membersPause = 100 * time.Millisecond
	membersRest  = time.Second
	// archivePageBytes and archivePageTimeout bound one call of a candidate that copies an archive.
	archivePageBytes   = 1 << 20
	archivePageTimeout = 10 * time.Second
	// introduceTimeout bounds one exchange of rosters, which have a few megabytes at most.
	introduceTimeout = 3 * time.Second

	// httpHeaderTimeout, httpTimeout and maxHTTPHeaderBytes bound what one reader of the
	// log may use. The log's largest files have some megabytes.
	httpHeaderTimeout  = 5 * time.Second
	httpTimeout        = 5 * time.Minute
	maxHTTPHeaderBytes = 16 << 10
	// maxHTTPConnections bounds the readers at one time. Further ones wait.
	maxHTTPConnections = 256
)
