package docker

import "time"

// Limits on waiting for the engine.
const (
	// callTimeout is the time limit of a call that usually answers at once. If the disk is
	// busy, the engine takes seconds.
	callTimeout = 30 * time.Second
	// restartTimeout is how long to wait for an engine that is gone, if the command has not
	// started yet. systemd restarts an engine in about 3 s.
	restartTimeout = 15 * time.Second
	restartPoll    = 250 * time.Millisecond
	// pingEvery is how often the engine is pinged during a call that has no time limit.
	pingEvery = 5 * time.Second
	// killCallTimeout is how long the engine may take to answer a kill. After that, this
	// process kills the container itself.
	killCallTimeout = 10 * time.Second
	// oomTimeout is how long to wait until the engine reports that a container was killed
	// for memory. That report may come after the one of the container's end.
	oomTimeout = time.Second
	oomPoll    = 50 * time.Millisecond
)

const (
	// maxRemovals is how many containers may be removed at the same time. If there are
	// more, the next Run waits. The engine removes about 25 a second.
	maxRemovals = 8
	// maxFailedSpares is how many spare (pre-started) containers may fail in a row before the runner stops starting them. Each
	// failure wastes a container start.
	maxFailedSpares = 3
	// diskSpareBytes is how much space must stay free on the engine's disk, for its containers and its own records.
	diskSpareBytes = 64 << 20
	// maxImages limits the cache of image facts. A farm uses only a few images.
	maxImages = 256
)
