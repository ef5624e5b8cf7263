package worker

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"golang.org/x/sync/semaphore"

	"gavel/internal/base/retry"
	"gavel/sandbox"
	"gavel/worker/machineload"
)

// memory is the memory budget that all commands of this worker share. Each command reserves its memory limit. If its
// inputs or its warm cache are copied into memory, it reserves their size too.
//
// Commands that do not fit wait in order of arrival, so that small ones cannot starve a large one. A command that needs
// more than the whole budget runs alone. But a command whose copied inputs exceed the field maxCopy does not run at
// all.
type memory struct {
	sem   *semaphore.Weighted
	total int64
	slots int64
	// maxCopy is the size limit for a command's copy of its inputs. The worker enforces it because no cgroup limits such a
	// copy.
	maxCopy int64

	mu       sync.Mutex
	rebuilds map[*idleTurn]bool // rebuilds in idle time that hold memory; guarded by mu
}

// newMemory returns a budget of total bytes. If total is 0, it uses the machine's free memory. The
// budget is then at least the default memory limit times the number of slots, so that builds with
// the default limit never wait.
func newMemory(total int64, slots int) (*memory, error) {
	maxCopy := total
	if total == 0 {
		var err error
		if total, err = (machineload.Machine{}).FreeBytes(); err != nil {
			return nil, fmt.Errorf("determining the memory available for builds: %w. Set memory_bytes in the worker's configuration", err)
		}
		total = max(total, int64(slots)*sandbox.DefaultLimits.MemoryBytes)
		// A default budget may exceed the machine. Linux, too, gives a tmpfs half of the memory.
		machine, _ := machineload.Machine{}.TotalBytes() // 0 means unknown
		maxCopy = min(total, cmp.Or(machine/2, total))
	}
	return &memory{sem: semaphore.NewWeighted(total), total: total, slots: int64(slots), maxCopy: maxCopy, rebuilds: map[*idleTurn]bool{}}, nil
}

// usualCopyBytes is the memory that the default budget adds per slot for a copy of the inputs.
const usualCopyBytes = 512 << 20

// allowCopies enlarges the default memory budget for a sandbox that copies each command's inputs into memory. Every
// slot can then hold a build with the default memory limit and with inputs of up to usualCopyBytes. Call it before the
// budget is first used.
func (m *memory) allowCopies() {
	m.total = max(m.total, m.slots*(sandbox.DefaultLimits.MemoryBytes+usualCopyBytes))
	m.sem = semaphore.NewWeighted(m.total)
}

// take waits until a command with this limit fits; release gives the memory back.
func (m *memory) take(ctx context.Context, limit int64) (release func(), err error) {
	n := min(limit, m.total)
	if n == 0 { // a shift that runs nothing must not queue behind others
		return func() {}, nil
	}
	if !m.tryOrRaise(n) {
		if err := m.sem.Acquire(ctx, n); err != nil {
			return nil, err
		}
	}
	return func() { m.sem.Release(n) }, nil
}

// hasRoom reports whether a command with this limit would get its memory without waiting.
func (m *memory) hasRoom(limit int64) bool {
	n := min(limit, m.total)
	if !m.sem.TryAcquire(n) {
		return false
	}
	m.sem.Release(n)
	return true
}

// tryOrRaise reserves n bytes of memory if they are free, and reports whether it did. Otherwise the caller will have to
// wait for memory, which deferred validations at low priority may be holding. So tryOrRaise speeds those validations
// up: it gives them normal priority and ends their pauses.
func (m *memory) tryOrRaise(n int64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.sem.TryAcquire(n) {
		return true
	}
	for t := range m.rebuilds {
		t.raise()
	}
	return false
}

// takeFor waits until a command with the given memory limit fits into the budget, and reserves the memory until
// `release` is called. t is nil unless the build is a deferred validation that runs while the machine is idle. Such a
// build polls for free memory, because in the queue it would hold up more urgent builds. It joins the queue only when
// the context t.patient ends.
func (m *memory) takeFor(ctx context.Context, t *idleTurn, limit int64) (release func(), err error) {
	n := min(limit, m.total)
	for patient := t != nil; patient; patient = retry.Pause(t.patient, idleLook) {
		if m.lend(t, n) {
			return func() {
				m.mu.Lock()
				defer m.mu.Unlock()
				delete(m.rebuilds, t)
				m.sem.Release(n)
			}, nil
		}
	}
	return m.take(ctx, limit)
}

// lend reserves n bytes of memory for a deferred validation, which runs while the machine is idle. It never waits, and
// reports whether it succeeded. If another such validation holds memory already, lend also demands that enough stays
// free for a build with the default memory limit in every slot.
func (m *memory) lend(t *idleTurn, n int64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	var left int64
	if len(m.rebuilds) > 0 {
		left = m.slots * sandbox.DefaultLimits.MemoryBytes
	}
	if !m.sem.TryAcquire(n + left) {
		return false
	}
	m.sem.Release(left)
	m.rebuilds[t] = true
	return true
}

// takeFree reserves memory for up to `maximum` commands with this limit, without waiting. It takes only free
// memory that nobody is waiting for. It leaves enough free for `others` builds with the default memory
// limit.
func (m *memory) takeFree(limit int64, maximum, others int) (n int, release func()) {
	left := int64(others) * sandbox.DefaultLimits.MemoryBytes
	for n < maximum && m.sem.TryAcquire(limit+left) {
		m.sem.Release(left)
		n++
	}
	return n, func() { m.sem.Release(int64(n) * limit) }
}
