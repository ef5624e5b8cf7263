package consensus

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"gavel/internal/base/retry"
)

// watchedDisk tracks whether writes hang or fail, and whether raft has read a damaged entry.
type watchedDisk struct {
	Disk
	synced func(time.Duration) // may be nil
	rotten chan struct{}       // signals that raft has read a damaged entry

	mu       sync.Mutex // guards the fields below
	writing  int
	moved    time.Time // when a write last ended, or began on an idle disk
	failure  error
	failedAt time.Time
}

func (d *watchedDisk) write(do func() error) error {
	began := time.Now()
	d.mu.Lock()
	if d.writing++; d.writing == 1 {
		d.moved = began
	}
	d.mu.Unlock()
	err := do()
	d.mu.Lock()
	d.writing--
	d.moved = time.Now()
	if err != nil {
		d.failure, d.failedAt = err, d.moved
	}
	d.mu.Unlock()
	if d.synced != nil {
		d.synced(time.Since(began))
	}
	return err
}

// trouble returns how long a pending write has been stalled, and the error of a recently failed
// write. A later success does not clear the error, because a full disk still accepts some small
// writes.
func (d *watchedDisk) trouble() (stalled time.Duration, failure error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.writing > 0 {
		stalled = time.Since(d.moved)
	}
	if time.Since(d.failedAt) < failureLasts {
		failure = d.failure
	}
	return stalled, failure
}

// GetLog implements raft.LogStore. It reports a damaged entry as missing, so that raft, if it leads, sends
// the follower a snapshot instead of that entry. GetLog also wakes Node.scrub, which takes a new snapshot
// that covers the entry.
func (d *watchedDisk) GetLog(index uint64, l *raft.Log) error {
	err := d.Disk.GetLog(index, l)
	if !errors.Is(err, errEntry) {
		return err
	}
	retry.Wake(d.rotten)
	return raft.ErrLogNotFound
}

// StoreLog implements raft.LogStore.
func (d *watchedDisk) StoreLog(l *raft.Log) error { return d.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (d *watchedDisk) StoreLogs(logs []*raft.Log) error {
	return d.write(func() error { return d.Disk.StoreLogs(logs) })
}

// DeleteRange implements raft.LogStore.
func (d *watchedDisk) DeleteRange(first, last uint64) error {
	return d.write(func() error { return d.Disk.DeleteRange(first, last) })
}

// Set implements raft.StableStore.
func (d *watchedDisk) Set(key, value []byte) error {
	return d.write(func() error { return d.Disk.Set(key, value) })
}

// SetUint64 implements raft.StableStore.
func (d *watchedDisk) SetUint64(key []byte, value uint64) error {
	return d.write(func() error { return d.Disk.SetUint64(key, value) })
}
