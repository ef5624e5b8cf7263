package worker

import (
	"context"
	"fmt"
	"sync"

	"golang.org/x/sync/semaphore"

	"gavel/internal/retry"
	"gavel/sandbox"
	"gavel/worker/load"
)

// memory is what the commands of this worker may use together, each as much as its own limit says.
// A command that does not fit waits, in order of arrival, so that small ones cannot hold a large
// one up for ever. One that would never fit runs alone.
type memory struct {
	sem   *semaphore.Weighted
	total int64
	slots int64

	mu       sync.Mutex
	rebuilds map[*idleTurn]bool // those in idle time that hold some; by mu
}

// newMemory returns a memory of so many bytes. 0 is what the machine has free now, and at least as
// much as a build without a limit of its own may use in every slot, so that such builds never wait.
func newMemory(total int64, slots int) (*memory, error) {
	if total == 0 {
		var err error
		if total, err = (load.Machine{}).FreeBytes(); err != nil {
			return nil, fmt.Errorf("finding out how much memory builds may use: %w. Set memory_bytes in the worker's configuration", err)
		}
		total = max(total, int64(slots)*sandbox.DefaultLimits.MemoryBytes)
	}
	return &memory{sem: semaphore.NewWeighted(total), total: total, slots: int64(slots), rebuilds: map[*idleTurn]bool{}}, nil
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

// tryOrRaise takes n bytes if they are free. Otherwise the caller will wait for the rebuilds that hold memory, so
// these get the usual priority and pause no more.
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

// takeFor is take for a build that may run in idle time, with t nil for any other. In idle time it never queues,
// because first runs would queue behind it.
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

// lend gives n bytes to a rebuild in idle time. It leaves enough for a build without a limit of its own in every
// slot, unless no rebuild could run then.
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

// takeFree takes memory for up to most commands with this limit, as far as it is free and nobody waits for
// it. It leaves enough for so many other builds without a limit of their own.
func (m *memory) takeFree(limit int64, most, others int) (n int, release func()) {
	left := int64(others) * sandbox.DefaultLimits.MemoryBytes
	for n < most && m.sem.TryAcquire(limit+left) {
		m.sem.Release(left)
		n++
	}
	return n, func() { m.sem.Release(int64(n) * limit) }
}
