package worker

import (
	"context"
	"fmt"

	"golang.org/x/sync/semaphore"

	"gavel/sandbox"
	"gavel/worker/load"
)

// memory is what the commands of this worker may use together, each as much as its own limit says.
// A command that does not fit waits, in order of arrival, so that small ones cannot hold a large
// one up for ever. One that would never fit runs alone.
type memory struct {
	sem   *semaphore.Weighted
	total int64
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
	return &memory{semaphore.NewWeighted(total), total}, nil
}

// take waits until a command with this limit fits; release gives the memory back.
func (m *memory) take(ctx context.Context, limit int64) (release func(), err error) {
	n := min(limit, m.total)
	if n == 0 { // a shift that runs nothing must not queue behind others
		return func() {}, nil
	}
	if err := m.sem.Acquire(ctx, n); err != nil {
		return nil, err
	}
	return func() { m.sem.Release(n) }, nil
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
