package container

import "time"

// Limits on waiting for a container.
const (
	// LaunchTimeout limits the time from the start of a container to the start of its command.
	LaunchTimeout = 60 * time.Second
	// KillTimeout limits the time from SIGKILL to the container's end. A process that is writing to a slow disk dies only
	// after the write.
	KillTimeout = 30 * time.Second
	// DrainTimeout is how long reading the rest of a dead container's log may take.
	DrainTimeout = 10 * time.Second
)

// SharedMemoryBytes is the size of /dev/shm, the same as the default of engines.
const SharedMemoryBytes = 64 << 20
