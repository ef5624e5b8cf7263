//go:build linux

package sandbox

import (
	"fmt"
	"math"

	"golang.org/x/sys/unix"
)

// ResourceLimits are what every command starts with besides Limits, whoever runs
// it; hard limits of the worker that are lower count. Those that a kernel takes from the
// machine's memory (processes, pending signals) are inherited.
func ResourceLimits() []ResourceLimit {
	const (
		lockedBytes = 64 << 10  // memory that cannot be swapped: a few keys
		queueBytes  = 800 << 10 // of POSIX message queues, as kernels have it
	)
	return []ResourceLimit{
		{unix.RLIMIT_CORE, 0, 0},
		{unix.RLIMIT_MEMLOCK, lockedBytes, lockedBytes},
		{unix.RLIMIT_MSGQUEUE, queueBytes, queueBytes},
		{unix.RLIMIT_NICE, 0, 0},
		{unix.RLIMIT_NOFILE, OpenFiles, OpenFiles},
		{unix.RLIMIT_RTPRIO, 0, 0},
		{unix.RLIMIT_STACK, StackBytes, math.MaxUint64},
	}
}

// ValidateInputs says whether s's working directory exists in its input tree,
// as a directory that no symlink leads to. Runners call it after Validate.
func (s Spec) ValidateInputs() error {
	dir, err := unix.Open(s.InputDir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("opening the input tree %s: %w: %w", s.InputDir, ErrUnavailable, err)
	}
	defer unix.Close(dir)
	if s.WorkDir == "" {
		return nil
	}
	work, err := openBeneath(dir, s.WorkDir, unix.O_PATH|unix.O_DIRECTORY)
	if err != nil {
		return refuse("the working directory %q is not a directory of the input tree; add it to the inputs", s.WorkDir)
	}
	return unix.Close(work)
}
