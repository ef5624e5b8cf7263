//go:build linux

package sandbox

import (
	"fmt"
	"math"

	"golang.org/x/sys/unix"
)

// ResourceLimits returns the rlimits that every runner sets for every command, in
// addition to Limits. If the worker's own hard limit is lower, that limit applies. The
// limits on processes and pending signals are inherited, because the kernel derives them
// from the machine's memory.
func ResourceLimits() []ResourceLimit {
	const (
		lockedBytes = 64 << 10  // memory that cannot be swapped; enough for a few keys
		queueBytes  = 800 << 10 // for POSIX message queues; the kernel's default
		none        = math.MaxUint64
	)
	return []ResourceLimit{
		{unix.RLIMIT_AS, none, none},
		{unix.RLIMIT_CORE, 0, 0},
		{unix.RLIMIT_CPU, none, none},
		{unix.RLIMIT_DATA, none, none},
		{unix.RLIMIT_FSIZE, none, none},
		{unix.RLIMIT_LOCKS, none, none},
		{unix.RLIMIT_MEMLOCK, lockedBytes, lockedBytes},
		{unix.RLIMIT_MSGQUEUE, queueBytes, queueBytes},
		{unix.RLIMIT_NICE, 0, 0},
		{unix.RLIMIT_NOFILE, OpenFiles, OpenFiles},
		{unix.RLIMIT_RSS, none, none},
		{unix.RLIMIT_RTPRIO, 0, 0},
		{unix.RLIMIT_RTTIME, none, none},
		{unix.RLIMIT_STACK, StackBytes, none},
	}
}

// ValidateInputs checks that s's working directory is a directory in its input
// tree, with no symlink in its path. Runners call it after Validate.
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
		return refuse("the working directory %q is not a directory in the input tree; add it to the inputs", s.WorkDir)
	}
	return unix.Close(work)
}
