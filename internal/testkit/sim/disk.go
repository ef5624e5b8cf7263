package sim

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"gavel/coordinator/consensus"
)

// disk holds Raft's log of one coordinator, from one start to the next. It is a real file of
// the real format, which takes as long as the simulation says, may be full, and after a crash
// has what a disk would have: all that was written and synced, and of a write under way all,
// nothing or some of its pages.
type disk struct {
	consensus.Disk
	options raftboltdb.Options
	first   []byte // the file as it was at the start

	hung atomic.Pointer[chan struct{}] // closed when writes go on; nil while they do

	mu     sync.Mutex // guards what follows
	random *rand.Rand
	full   bool
	slow   time.Duration // a write, beyond the usual
	// writing is the write under way, until it is done.
	writing func(consensus.Disk) error
}

// usualWrite is what a write takes at most.
const usualWrite = time.Millisecond

func openDisk(o raftboltdb.Options, random *rand.Rand) (*disk, error) {
	first, err := os.ReadFile(o.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	d := &disk{options: o, first: first, random: random}
	d.Disk, err = raftboltdb.New(o) // its syncs cost little, because the file lies in memory
	return d, err
}

// write does what is to be written, and takes its time.
func (d *disk) write(do func(consensus.Disk) error) error {
	d.mu.Lock()
	took := time.Duration(d.random.Int64N(int64(usualWrite))) + d.slow
	before := time.Duration(d.random.Int64N(int64(took) + 1))
	d.writing = do
	d.mu.Unlock()
	time.Sleep(before)
	if thawed := d.hung.Load(); thawed != nil {
		<-*thawed
	}
	d.mu.Lock()
	d.writing = nil
	full := d.full
	d.mu.Unlock()
	if full {
		return fmt.Errorf("writing Raft's log: %w", syscall.ENOSPC)
	}
	err := do(d.Disk)
	time.Sleep(took - before)
	return err
}

func (d *disk) set(full bool, slow time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full, d.slow = full, slow
}

// StoreLog implements raft.LogStore.
func (d *disk) StoreLog(l *raft.Log) error { return d.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (d *disk) StoreLogs(logs []*raft.Log) error {
	return d.write(func(to consensus.Disk) error { return to.StoreLogs(logs) })
}

// DeleteRange implements raft.LogStore.
func (d *disk) DeleteRange(first, last uint64) error {
	return d.write(func(to consensus.Disk) error { return to.DeleteRange(first, last) })
}

// Set implements raft.StableStore.
func (d *disk) Set(key, value []byte) error {
	return d.write(func(to consensus.Disk) error { return to.Set(key, value) })
}

// SetUint64 implements raft.StableStore.
func (d *disk) SetUint64(key []byte, value uint64) error {
	return d.write(func(to consensus.Disk) error { return to.SetUint64(key, value) })
}

// left returns the file as it is after a crash at this moment.
func (d *disk) left(scratch string) ([]byte, error) {
	d.mu.Lock()
	writing, chance := d.writing, d.random.IntN(3)
	d.mu.Unlock()
	if d.options.NoSync || d.options.BoltOptions.NoSync {
		return d.first, nil // nothing was ever synced
	}
	now, err := os.ReadFile(d.options.Path)
	if err != nil || writing == nil || chance == 0 {
		return now, err
	}
	after, err := d.completed(scratch, now, writing)
	if err != nil || chance == 1 {
		return after, err
	}
	return d.torn(now, after), nil
}

// completed returns a file after a write.
func (d *disk) completed(scratch string, now []byte, writing func(consensus.Disk) error) ([]byte, error) {
	o := d.options
	o.Path = filepath.Join(scratch, "torn.db")
	defer os.Remove(o.Path)
	if err := os.WriteFile(o.Path, now, 0o600); err != nil {
		return nil, err
	}
	bolt, err := raftboltdb.New(o)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(writing(bolt), bolt.Close()); err != nil {
		return nil, err
	}
	return os.ReadFile(o.Path)
}

// torn has some of the pages that a write changed, but not the page that makes them count,
// which is written after the others are synced.
func (d *disk) torn(now, after []byte) []byte {
	page := os.Getpagesize()
	out := append([]byte(nil), now...)
	if len(after) > len(out) {
		out = append(out, make([]byte, len(after)-len(out))...)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for at := 2 * page; at+page <= len(after); at += page { // the first two make the others count
		if d.random.IntN(2) == 0 {
			copy(out[at:at+page], after[at:at+page])
		}
	}
	return out
}

// image copies a coordinator's directory as a crash leaves it. Apart from Raft's log it keeps what was
// not synced; powercut.Tree drops that. Files that are only ever replaced as a whole are shared with the copy.
func image(from, to string, d *disk) error {
	err := filepath.WalkDir(from, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		inner, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		target := filepath.Join(to, inner)
		switch {
		case e.IsDir() && inner == "tlog": // thousands of files, each replaced as a whole
			if err := os.Rename(path, target); err != nil {
				return err
			}
			return filepath.SkipDir
		case e.IsDir():
			return os.MkdirAll(target, 0o755)
		case path == d.options.Path:
			return nil
		case slices.Contains([]string{".db", ".log", ".journal"}, filepath.Ext(path)) || strings.Contains(inner, ".tmp") || strings.Contains(inner, "incoming") ||
			strings.HasPrefix(inner, storeDir+"/"):
			raw, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			return os.WriteFile(target, raw, 0o600)
		}
		return os.Link(path, target)
	})
	if err != nil {
		return fmt.Errorf("copying what a crash leaves: %w", err)
	}
	raw, err := d.left(to)
	if err != nil {
		return fmt.Errorf("copying Raft's log as a crash leaves it: %w", err)
	}
	inner, err := filepath.Rel(from, d.options.Path)
	if err != nil || len(raw) == 0 {
		return err
	}
	return os.WriteFile(filepath.Join(to, inner), raw, 0o600)
}
