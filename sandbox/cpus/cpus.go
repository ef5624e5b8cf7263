// Package cpus controls which CPUs a command sees and uses. It distributes commands over the machine's CPUs, sets their
// affinity, and reads their processor time. It also writes replacements for the CPU files in /proc and /sys. For the
// same number and model of CPUs, these files are the same on every machine and at any time. Mounting them and limiting
// CPU time is left to the runners.
package cpus

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxCPUs is the largest number of CPUs that any kernel can be configured for.
const maxCPUs = 8192

// mask is a set of CPUs in the kernel's form.
type mask [maxCPUs / 64]uint64

// Allowed lists the CPUs that the calling thread may use, by number.
func Allowed() ([]int, error) {
	var m mask
	if _, _, errno := unix.RawSyscall(unix.SYS_SCHED_GETAFFINITY, 0, unsafe.Sizeof(m), uintptr(unsafe.Pointer(&m))); errno != 0 {
		return nil, errno
	}
	var found []int
	for n := range maxCPUs {
		if m[n/64]>>(n%64)&1 == 1 {
			found = append(found, n)
		}
	}
	return found, nil
}

// Bind restricts the calling thread, and what it starts from now on, to these CPUs.
func Bind(numbers []int) error {
	var m mask
	for _, n := range numbers {
		if n < 0 || n >= maxCPUs {
			return unix.EINVAL
		}
		m[n/64] |= 1 << (n % 64)
	}
	if _, _, errno := unix.RawSyscall(unix.SYS_SCHED_SETAFFINITY, 0, unsafe.Sizeof(m), uintptr(unsafe.Pointer(&m))); errno != 0 {
		return errno
	}
	return nil
}

// ErrTooFew is wrapped by errors about more CPUs than the machine has.
var ErrTooFew = errors.New("this machine has too few CPUs")

// Spread assigns CPUs to commands in round-robin order, so that commands share as few CPUs as possible. It is safe for
// concurrent use.
type Spread struct {
	allowed []int

	mu   sync.Mutex
	next int // index in allowed of the first to hand out next
}

// NewSpread returns a Spread over the CPUs that this process may use now. It starts at a random CPU, because several
// workers on one machine would otherwise all bind their first commands to the same CPU.
func NewSpread() (*Spread, error) {
	allowed, err := Allowed()
	if err != nil {
		return nil, fmt.Errorf("reading the CPU affinity: %w", err)
	}
	return &Spread{allowed: allowed, next: rand.IntN(len(allowed))}, nil
}

// Count returns the number of CPUs.
func (s *Spread) Count() int { return len(s.allowed) }

// Take returns the numbers of n CPUs, sorted.
func (s *Spread) Take(n int) ([]int, error) {
	if n > len(s.allowed) {
		return nil, fmt.Errorf("%w: the build needs %d, but the worker may use only %d; ask for fewer, or use a worker with more CPUs", ErrTooFew, n, len(s.allowed))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	taken := make([]int, n)
	for i := range taken {
		taken[i] = s.allowed[s.next]
		s.next = (s.next + 1) % len(s.allowed)
	}
	slices.Sort(taken)
	return taken, nil
}

// ChildrenNanos returns the processor time of all descendants of this process that have ended and were waited for.
func ChildrenNanos() int64 {
	var use unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_CHILDREN, &use) // fails only for wrong arguments
	return use.Utime.Nano() + use.Stime.Nano()
}
