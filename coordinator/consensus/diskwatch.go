package consensus

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// watchedDisk knows whether writes hang or fail, and which damaged entries raft has met.
type watchedDisk struct {
	Disk
	synced func(time.Duration) // may be nil
	rotten chan struct{}       // has a token after raft has met a damaged entry

	mu       sync.Mutex // guards what follows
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
	if d.moved = time.Now(); err != nil {
		d.failure, d.failedAt = err, d.moved
	}
	d.mu.Unlock()
	if d.synced != nil {
		d.synced(time.Since(began))
	}
	return err
}

// trouble returns for how long the disk has finished no write although one waits, and why a write has
// failed lately. A success does not end a failure, because a full disk still takes some small writes.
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

// GetLog implements raft.LogStore. To raft a damaged entry is a missing one, so a leader sends a snapshot
// in its place. Scrub takes one that covers the entry.
func (d *watchedDisk) GetLog(index uint64, l *raft.Log) error {
	err := d.Disk.GetLog(index, l)
	if !errors.Is(err, errEntry) {
		return err
	}
	select {
	case d.rotten <- struct{}{}:
	default:
	}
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
