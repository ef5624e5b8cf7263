// Package toolstamp gives a machine's own tools a stamp that changes when they change. It reads
// the metadata of files, never their content, and writes nothing itself. The stamp stays the same
// across restarts, and is the same on machines that were started from one disk image.
//
// The stamp is a digest of two things. One is a quick scan of the places where tools are usually
// put, which the kernel watches. The other is the newest change time (ctime) of any file since the
// machine was first watched. A slow walk of all files finds that time without an earlier walk to
// compare with, also for changes that were made while nothing watched.
package toolstamp

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"gavel/internal/base/retry"
)

// Config says where a machine has its tools. Paths are absolute, and need not exist.
type Config struct {
	// Trees lists all directories that builds can see. The slow walk reads them completely.
	Trees []string
	// Path lists the directories that contain programs. The quick scan reads them and follows their symlinks.
	Path []string
	// Quick lists further files and directories for the quick scan, each with the depth to read.
	Quick map[string]int
	// Fixed describes anything else that builds see and that cannot change during the Watcher's lifetime.
	Fixed string
	// Marks lists the names of marker files. A directory that contains such a file has data and no tools, and is skipped.
	Marks []string
	// Skip lists individual files to ignore.
	Skip []string
	// Save stores the times for the next Open.
	Save func(Times) error
	Log  *slog.Logger
}

// Times is the state that a Watcher saves for the next Watcher on the machine. Its times are in nanoseconds since 1970.
type Times struct {
	Since  int64 // when the machine was first watched; 0 if it never was
	Newest int64 // the newest change after Since; 0 if there was none
}

// Watcher keeps the stamp of a machine's tools up to date.
type Watcher struct {
	config Config
	wake   chan struct{} // holds a token when the stamp may have changed
	file   *os.File      // owns events; nil without it

	mu      sync.Mutex
	events  int // the inotify instance, or -1 without one
	times   Times
	saved   Times
	quick   [sha256.Size]byte // digest of the last quick scan
	scanned time.Time
	blind   bool // the kernel does not watch all that the last quick scan read
}

// Open returns a Watcher, after running the first quick scan. times is the value that Config.Save last stored.
func Open(c Config, times Times) (*Watcher, error) {
	w := &Watcher{config: c, wake: make(chan struct{}, 1), times: times, saved: times}
	var err error
	if w.events, err = unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC); err != nil {
		w.events = -1
	} else {
		w.file = os.NewFile(uintptr(w.events), "inotify")
		if raw, err := w.file.SyscallConn(); err == nil {
			// Read calls the function whenever events arrive, until Close. Stamp reads them.
			go func() { _ = raw.Read(func(uintptr) bool { w.signal(); return false }) }()
		}
	}
	if times.Since == 0 {
		w.times.Since = time.Now().UnixNano()
	}
	w.scan()
	if err := w.save(); err != nil {
		w.Close()
		return nil, fmt.Errorf("saving the tool watcher's state: %w", err)
	}
	if w.blind {
		c.Log.Warn("inotify cannot watch the machine's tools, so a change is noticed later: raise fs.inotify.max_user_instances and max_user_watches", "within", scanBlindEvery)
	}
	return w, nil
}

// Close removes the Watcher's inotify watches.
func (w *Watcher) Close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.events >= 0 {
		_ = w.file.Close() // nothing was written
	}
	w.events = -1
}

// Stamp returns 16 hex digits. They cover every change that the kernel has reported before the
// call. If nothing has changed, the call costs one system call.
func (w *Watcher) Stamp() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.drain() || w.untilScan() <= 0 {
		w.scan()
		w.saveOrWarn()
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %d %s", w.quick, w.times.Newest, w.config.Fixed))
	return hex.EncodeToString(sum[:8])
}

// Wait returns true when the stamp may have changed, and false when ctx has ended.
func (w *Watcher) Wait(ctx context.Context) bool {
	w.mu.Lock()
	due := w.untilScan()
	w.mu.Unlock()
	return retry.PauseOr(ctx, due, w.wake)
}

func (w *Watcher) signal() { retry.Wake(w.wake) }

// untilScan returns how long it is until the next periodic scan of the tool directories. That scan runs even if inotify
// has reported no change. w.mu is held.
func (w *Watcher) untilScan() time.Duration {
	if w.blind {
		return scanBlindEvery - time.Since(w.scanned)
	}
	return scanEvery - time.Since(w.scanned)
}

// drain discards the kernel's events, and reports whether there were any. w.mu is held.
func (w *Watcher) drain() (some bool) {
	var events [4096]byte
	for w.events >= 0 {
		if n, _ := unix.Read(w.events, events[:]); n <= 0 {
			break
		}
		some = true
	}
	return some
}

// Walk reads all trees again and again, slowly, until ctx ends.
func (w *Watcher) Walk(ctx context.Context) {
	for rest := walkFirst; retry.Pause(ctx, rest); rest = walkRest {
		w.walk(func() bool { return retry.Pause(ctx, walkPause) })
	}
}

// recordChange records a file's change time, if it is the newest so far. w.mu must be held.
func (w *Watcher) recordChange(c change) {
	if now := time.Now().UnixNano(); now < max(w.times.Since, w.times.Newest) {
		// The clock was set back, so later changes would look older than those that are known.
		w.times = Times{Since: now, Newest: now}
	}
	if c.nanos > max(w.times.Since, w.times.Newest) {
		w.times.Newest = c.nanos
		w.config.Log.Info("the machine's tools have changed", "newest", c.path)
	}
}

// save stores the times if they have changed. w.mu is held.
func (w *Watcher) save() error {
	if w.times == w.saved {
		return nil
	}
	if err := w.config.Save(w.times); err != nil {
		return err
	}
	w.saved = w.times
	return nil
}

// saveOrWarn calls save, and only logs an error, so that the stamp still changes. The next scan tries to save again.
func (w *Watcher) saveOrWarn() {
	if err := w.save(); err != nil {
		w.config.Log.Warn("the time of the tools' last change is not stored", "why", err)
	}
}
