package oci

import "time"

const (
	// runtimeTimeout is the time limit of one call of the runtime. On a busy machine, a
	// call takes seconds.
	runtimeTimeout = 60 * time.Second
	// maxErrorOutput is how many bytes of a runtime's error output are shown.
	maxErrorOutput = 4 << 10
	// cpuPeriodMicros is the kernel's default period of CPU quotas.
	cpuPeriodMicros = 100_000
	// removeTimeout is how long a cgroup may take to become empty after its last process
	// has ended.
	removeTimeout = 5 * time.Second
	removePoll    = 5 * time.Millisecond
)
