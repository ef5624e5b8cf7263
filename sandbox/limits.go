package sandbox

import (
	"fmt"
	"sync"
	"time"
)

// DefaultLimits are what a zero field of Limits means. CPUMillis stays 0: all CPUs.
var DefaultLimits = Limits{
	TimeMillis:  10 * 60 * 1000, // longer builds say so, and are priced so
	MemoryBytes: 2 << 30,
	CPUMillis:   0,
	Pids:        512,
	DiskBytes:   4 << 30,
	LogBytes:    64 << 20, // more than a person reads, less than a disk holds
}

// Bounds on what a Spec may ask for, so that no field reaches the kernel or an
// engine as a number that means something else there.
const (
	minMemoryBytes = 16 << 20 // below it the sandbox's own first process does not start
	maxMemoryBytes = 1 << 44  // 16 TiB, above any machine and far below overflow in pages
	minDiskBytes   = 1 << 20  // a file system of less cannot hold its own directories
	maxDiskBytes   = 1 << 44
	maxTimeMillis  = 7 * 24 * 60 * 60 * 1000 // a week: above it nothing of the farm waits
	minCPUMillis   = 10                      // the kernel's smallest quota is 1 ms in a 100 ms period
	maxCPUMillis   = 8192 * 1000             // the kernel's largest CPU count
	maxPids        = 4 << 20                 // the kernel's PID_MAX_LIMIT
	maxLogBytes    = 1 << 34                 // 16 GiB, the worker keeps logs on disk
)

// Bounds on the shape of a Spec and of what its command leaves behind.
const (
	maxArgBytes      = 128 << 10 // the kernel's MAX_ARG_STRLEN for one string
	maxArgTotalBytes = 2 << 20   // the kernel's usual room for argv and environment together
	maxOutputs       = 10_000    // declared paths; more belong in a directory
	maxWideOutputs   = 125_000   // the same with Spec.Wide
	maxPathBytes     = 4095      // the kernel's PATH_MAX without its NUL
	maxOutputEntries = 250_000   // files, directories and links of all outputs together, somewhat more than a result can name
	maxOutputDepth   = 200       // nested directories; each costs the collector two descriptors
)

// Two of ResourceLimits.
const (
	OpenFiles  = 16384   // descriptors of one process; below the hard limit that distributions give users
	StackBytes = 8 << 20 // the usual soft limit, so that recursion fails at the same depth everywhere
)

// ResourceLimit is one of setrlimit(2).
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

// Quota is how many thousandths of a CPU the command may use, or 0 for all.
func (l Limits) Quota() int64 {
	if l.CPUMillis == 0 || l.QuotaMillis == 0 {
		return max(l.CPUMillis, l.QuotaMillis)
	}
	return min(l.CPUMillis, l.QuotaMillis)
}

// Timeout is TimeMillis as a duration.
func (l Limits) Timeout() time.Duration { return time.Duration(l.TimeMillis) * time.Millisecond }

// TimeLeft is how long a command that began then may still run. Limits are complete.
func (s *Spec) TimeLeft(begun time.Time) time.Duration {
	left := s.Limits.Timeout() - time.Since(begun)
	if s.Lost != nil {
		left += s.Lost()
	}
	return left
}

// TimeoutDetail is the Detail of a command that reached its time limit. Limits are complete.
func (s *Spec) TimeoutDetail() string {
	if s.Grace > 0 {
		return fmt.Sprintf("stopped at its time limit of %v: it got SIGTERM, and %v to end", s.Limits.Timeout(), s.Grace)
	}
	return fmt.Sprintf("killed at its time limit of %v", s.Limits.Timeout())
}

// AtTimeLimit calls f in a goroutine when a command that begins now has reached its time
// limit, unless stop is called before.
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

// Validate refuses limits out of range, with ErrRefused. Zero fields mean the defaults.
func (l Limits) Validate() error { return l.WithDefaults().validate() }

// validate refuses limits out of range; zero was replaced before, except CPUMillis.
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
			return refuse("the %s is %d; ask for %d to %d", f.name, f.v, f.min, f.max)
		}
	}
	for _, cpu := range []int64{l.CPUMillis, l.QuotaMillis} {
		if cpu != 0 && (cpu < minCPUMillis || cpu > maxCPUMillis) {
			return refuse("the CPU limit is %d thousandths of a CPU; ask for %d to %d, or 0 for all", cpu, minCPUMillis, int64(maxCPUMillis))
		}
	}
	return nil
}

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrRefused, fmt.Sprintf(format, args...))
}
