package sandbox

import (
	"fmt"
	"sync"
	"time"
)

// DefaultLimits holds the values for zero fields of Limits. CPUMillis stays 0,
// because its default depends on the Profile.
var DefaultLimits = Limits{
	TimeMillis:  10 * 60 * 1000, // a longer build must set its own limit, which affects its price
	MemoryBytes: 2 << 30,
	CPUMillis:   0,
	Pids:        512,
	DiskBytes:   4 << 30,
	LogBytes:    64 << 20, // more than anybody reads, but small enough for any disk
}

// These are the allowed ranges of a Spec's limits. They exclude values that
// have a special meaning for the kernel or a container engine.
const (
	minMemoryBytes = 16 << 20 // the sandbox's own first process needs this much to start
	maxMemoryBytes = 1 << 44  // 16 TiB: more than any machine has, and too small to overflow a page count
	minDiskBytes   = 1 << 20  // a smaller file system cannot hold its own directories
	maxDiskBytes   = 1 << 44
	maxTimeMillis  = 7 * 24 * 60 * 60 * 1000 // a week, the longest that the farm waits for anything
	minCPUMillis   = 10                      // the kernel's smallest quota is 1 ms in a 100 ms period
	maxCPUMillis   = 8192 * 1000             // the kernel's largest CPU count
	maxPids        = 4 << 20                 // the kernel's PID_MAX_LIMIT
	maxLogBytes    = 1 << 34                 // 16 GiB, because the worker keeps logs on disk
)

// These constants limit the size of a Spec and of its command's outputs.
const (
	maxArgBytes      = 128 << 10 // the kernel's MAX_ARG_STRLEN for one string
	maxArgTotalBytes = 2 << 20   // the kernel's usual room for argv and environment together
	maxOutputs       = 10_000    // declared output paths; for more, declare a directory
	maxWideOutputs   = 125_000   // replaces maxOutputs with Spec.Wide
	maxPathBytes     = 4095      // the kernel's PATH_MAX without its NUL
	maxOutputEntries = 250_000   // files, directories and links in all outputs; slightly more than a result can list
	maxOutputDepth   = 200       // nested directories; the collector keeps two descriptors open per level
)

// These are two of the values in ResourceLimits.
const (
	OpenFiles  = 16384   // open files per process; below the usual hard limit of Linux distributions
	StackBytes = 8 << 20 // the usual soft limit, so that recursion fails at the same depth everywhere
)

// ResourceLimit is one limit for setrlimit(2).
type ResourceLimit struct {
	Resource   int
	Soft, Hard uint64
}

// WithDefaults returns l with zero fields replaced by DefaultLimits.
func (l Limits) WithDefaults() Limits {
	def := func(v *int64, d int64) {
		if *v == 0 {
			*v = d
		}
	}
	def(&l.TimeMillis, DefaultLimits.TimeMillis)
	def(&l.MemoryBytes, DefaultLimits.MemoryBytes)
	def(&l.CPUMillis, DefaultLimits.CPUMillis)
	def(&l.Pids, DefaultLimits.Pids)
	def(&l.DiskBytes, DefaultLimits.DiskBytes)
	def(&l.LogBytes, DefaultLimits.LogBytes)
	return l
}

// Memory returns the bytes of memory at which the command is stopped.
func (l Limits) Memory() int64 {
	if l.MachineBytes > 0 {
		return min(l.MemoryBytes, max(l.MachineBytes, minMemoryBytes))
	}
	return l.MemoryBytes
}

// Quota returns how many thousandths of a CPU the command may use, or 0 for all.
func (l Limits) Quota() int64 {
	if l.CPUMillis == 0 || l.QuotaMillis == 0 {
		return max(l.CPUMillis, l.QuotaMillis)
	}
	return min(l.CPUMillis, l.QuotaMillis)
}

// Timeout is TimeMillis as a duration.
func (l Limits) Timeout() time.Duration { return time.Duration(l.TimeMillis) * time.Millisecond }

// TimeLeft returns how long a command that started at begun may still run.
// s.Limits must have its defaults filled in.
func (s *Spec) TimeLeft(begun time.Time) time.Duration {
	left := s.Limits.Timeout() - time.Since(begun)
	if s.Lost != nil {
		left += s.Lost()
	}
	return left
}

// TimeoutDetail returns the Detail for a command that reached its time limit.
// s.Limits must have its defaults filled in.
func (s *Spec) TimeoutDetail() string {
	if s.Grace > 0 {
		return fmt.Sprintf("stopped at its time limit of %v: it got SIGTERM, and %v to end", s.Limits.Timeout(), s.Grace)
	}
	return fmt.Sprintf("killed at its time limit of %v", s.Limits.Timeout())
}

// AtTimeLimit calls f in a goroutine when a command that starts now reaches its time
// limit. Calling `stop` cancels the call.
func (s *Spec) AtTimeLimit(f func()) (stop func()) {
	begun, stopped := time.Now(), make(chan struct{})
	go func() {
		for left := s.TimeLeft(begun); left > 0; left = s.TimeLeft(begun) {
			timer := time.NewTimer(left)
			select {
			case <-timer.C:
			case <-stopped:
				timer.Stop()
				return
			}
		}
		f()
	}()
	return sync.OnceFunc(func() { close(stopped) })
}

// Validate returns an error that wraps ErrRefused if a limit is out of range. Zero fields mean the
// defaults.
func (l Limits) Validate() error { return l.WithDefaults().validate() }

// validate refuses limits that are out of range. The defaults must be filled in already.
func (l Limits) validate() error {
	for _, f := range []struct {
		name        string
		v, min, max int64
	}{
		{"time limit (milliseconds)", l.TimeMillis, 1, maxTimeMillis},
		{"memory limit (bytes)", l.MemoryBytes, minMemoryBytes, maxMemoryBytes},
		{"process limit", l.Pids, 1, maxPids},
		{"disk limit (bytes)", l.DiskBytes, minDiskBytes, maxDiskBytes},
		{"log limit (bytes)", l.LogBytes, 1, maxLogBytes},
	} {
		if f.v < f.min || f.v > f.max {
			return refuse("the %s is %d, but must be %d to %d", f.name, f.v, f.min, f.max)
		}
	}
	for _, cpu := range []int64{l.CPUMillis, l.QuotaMillis} {
		if cpu != 0 && (cpu < minCPUMillis || cpu > maxCPUMillis) {
			return refuse("the CPU limit is %d thousandths of a CPU, but must be %d to %d, or 0 for all CPUs", cpu, minCPUMillis, int64(maxCPUMillis))
		}
	}
	return nil
}

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrRefused, fmt.Sprintf(format, args...))
}
