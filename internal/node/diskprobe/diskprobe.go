// Package diskprobe detects that a directory is not writable before real work fails. It writes a small unnamed file and
// never syncs it, so the probe causes no disk load. Reading the last probe's result never waits for the disk.
package diskprobe

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"gavel/internal/base/hostos"
	"gavel/internal/base/retry"
)

// every is the pause between two probes.
const every = 500 * time.Millisecond

// WorkerSpare is the free space below which a worker takes no work.
const WorkerSpare = 16 << 20

// Probe watches one directory. It is safe for concurrent use.
type Probe struct {
	Dir string
	// Spare is the number of free bytes below which the disk counts as full, even though writes still succeed. If Spare is
	// not 0, a disk with few free inodes counts as full too.
	Spare uint64

	mu      sync.Mutex // guards what follows
	began   time.Time  // of the probe under way; zero between two
	failure error      // of the last probe
}

// Run probes until ctx ends. It returns then, even if a probe hangs.
func (p *Probe) Run(ctx context.Context) {
	for {
		p.note(time.Now(), nil)
		done := make(chan error, 1)
		go func() { done <- p.Check() }()
		select {
		case err := <-done:
			p.note(time.Time{}, err)
		case <-ctx.Done():
			return
		}
		if !retry.Pause(ctx, every) {
			return
		}
	}
}

func (p *Probe) note(began time.Time, failure error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.began = began
	if began.IsZero() {
		p.failure = failure
	}
}

// Failure returns why the last probe failed, or nil.
func (p *Probe) Failure() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failure
}

// Hung returns an error if the present probe has been waiting for longer than limit.
func (p *Probe) Hung(limit time.Duration) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.began.IsZero() || time.Since(p.began) <= limit {
		return nil
	}
	return fmt.Errorf("the disk of %s does not answer", p.Dir)
}

// Check probes the directory once, and blocks until the disk answers. It returns only errors that are the disk's fault,
// and ignores others, such as a lack of file descriptors.
func (p *Probe) Check() error {
	f, err := os.OpenFile(p.Dir, os.O_WRONLY|unix.O_TMPFILE, 0o600)
	if errors.Is(err, unix.EOPNOTSUPP) { // as on NFS
		if f, err = os.CreateTemp(p.Dir, ".probe-"); err == nil {
			err = os.Remove(f.Name())
		}
	}
	if f != nil {
		_, failed := f.Write(make([]byte, 4096))
		err = errors.Join(err, failed, f.Close())
	}
	if err == nil && p.Spare > 0 {
		if total, free, _ := hostos.Room(p.Dir); total > 0 && uint64(free) < p.Spare {
			return fmt.Errorf("the disk of %s is full: less than %d MiB are free", p.Dir, p.Spare>>20)
		}
		if inodes := hostos.InodesOf(p.Dir); inodes.Full() {
			return fmt.Errorf("the disk of %s is full: fewer than %d inodes are free", p.Dir, inodes.Spare())
		}
	}
	switch errno, _ := errors.AsType[unix.Errno](err); errno {
	case unix.ENOSPC, unix.EDQUOT:
		if inodes := hostos.InodesOf(p.Dir); inodes.Total > 0 && inodes.Free == 0 {
			return fmt.Errorf("the disk of %s is full, because it has no free inodes: %w", p.Dir, errno)
		}
		return fmt.Errorf("the disk of %s is full: %w", p.Dir, errno)
	case unix.EROFS, unix.EIO:
		return fmt.Errorf("the disk of %s cannot be written: %w", p.Dir, errno)
	}
	return nil
}
