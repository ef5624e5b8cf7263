package coordinator

import "time"

const (
	// streamWorkers is the number of goroutines that gRPC reuses for calls. If all are busy, a call gets
	// a new goroutine, whose stack must first grow.
	streamWorkers = 128
	// maxConfigBytes is the maximum size of a configuration file.
	maxConfigBytes = 1 << 20

	// maxLogFileBytes is the size at which the log file is renamed to NAME.1.
	maxLogFileBytes = 16 << 20

	// idlePing is how long a connection may be idle before the node pings the client.
	idlePing    = 30 * time.Second
	pingTimeout = 10 * time.Second
	// stopGrace is how long a stopping node waits for running calls. The wait is short, because streams do
	// not end by themselves.
	stopGrace = 500 * time.Millisecond
	// reconnectMax is the longest pause between attempts to reconnect to a peer.
	reconnectMax = time.Second
	// barrierTimeout limits one attempt to catch up with the entries committed before this
	// node started. It is longer than an election. barrierPause is the pause between
	// attempts.
	barrierTimeout = 5 * time.Second
	barrierPause   = 50 * time.Millisecond
	// freshLimit is how long a client's first call may wait for this node to catch up with the
	// leader. It is shorter than the client's timeout.
	freshLimit = 1500 * time.Millisecond
	// fencedDelay is how long a fenced (unhealthy) node delays its answer to a client's first call. A client
	// first asks the coordinator that it used last, and asks the others shortly afterwards. fencedDelay is
	// longer than that head start, so a healthy coordinator answers first.
	fencedDelay = 500 * time.Millisecond
	// minRepairGap is the shortest time allowed between two repairs of a node's state. A repair copies the
	// state from the other nodes. If the state differs from theirs again within this time, the machine or the
	// program is faulty, and the node stops.
	minRepairGap = 10 * time.Minute
	// peersTimeout is how long a node that finds damaged files at startup waits for undamaged peers.
	peersTimeout = 30 * time.Second
	// refillRests is the pause between two copies of the peers' stores, as a multiple of the last copy's duration.
	refillRests = 10
	// startReportEvery is how often a starting node reports its progress.
	startReportEvery = 5 * time.Second

	// These constants pace the scrub, which is the background check for damaged blobs.
	//
	// scrubBytesPerSecond is the reading rate. A smaller blob is counted as having scrubLeastBytes. So a terabyte takes a
	// day and a half, and a million small blobs take half an hour.
	//
	// scrubFirst is the longest delay of the first pass after the node has caught up. The pause after a pass is scrubRests
	// times the duration of that pass. scrubRestLeast and maxScrubRest are the shortest and the longest such pause.
	scrubBytesPerSecond = 8 << 20
	scrubLeastBytes     = 16 << 10
	scrubFirst          = time.Second
	scrubRests          = 100
	scrubRestLeast      = 20 * time.Second
	maxScrubRest        = 24 * time.Hour
	// maxLostBlobs limits how many damaged blobs the scrub keeps requesting from peers.
	maxLostBlobs = 1024

	// readinessEvery is how often a node checks whether there is a leader.
	readinessEvery = 500 * time.Millisecond

	// refreshPause is the shortest time between two refreshes of the peers, so that a busy farm does not
	// refresh after each entry. membersPause is the time between two steps of a membership change.
	// membersRest is the time between two checks for such a change.
	refreshPause = 50 * time.Millisecond
	membersPause = 100 * time.Millisecond
	membersRest  = time.Second
	// archivePageBytes and archivePageTimeout limit the size and duration of each call while a candidate
	// copies an archive.
	archivePageBytes   = 1 << 20
	archivePageTimeout = 10 * time.Second
	// introduceTimeout is the timeout for one roster exchange. The rosters take a few megabytes at most.
	introduceTimeout = 3 * time.Second

	// httpHeaderTimeout, httpTimeout and maxHTTPHeaderBytes limit the time and memory
	// for one HTTP request. The log's largest files have a few megabytes.
	httpHeaderTimeout  = 5 * time.Second
	httpTimeout        = 5 * time.Minute
	maxHTTPHeaderBytes = 16 << 10
	// maxHTTPConnections limits the open HTTP connections. Further clients wait.
	maxHTTPConnections = 256
)
