package kv

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// failures broadcasts a failed disk write to all goroutines that wait for the engine.
type failures struct {
	next   atomic.Pointer[failure]
	closed chan struct{} // closed when the DB is
}

type failure struct {
	happened chan struct{} // closed when err is set
	err      error
}

func newFailures() *failures {
	f := &failures{closed: make(chan struct{})}
	f.next.Store(&failure{happened: make(chan struct{})})
	return f
}

func (f *failures) report(err error) {
	last := f.next.Swap(&failure{happened: make(chan struct{})})
	last.err = err
	close(last.happened)
}

// await receives from ready. It returns an error instead if a disk write fails first, or the DB is closed.
func await[T any](f *failures, ready <-chan T) (v T, err error) {
	next := f.next.Load()
	select {
	case v = <-ready:
		return v, nil
	case <-next.happened:
		return v, next.err
	case <-f.closed:
		return v, errClosed
	}
}

// run calls do in a goroutine and returns its error. If a disk write fails first, run returns that error at once, and
// do continues in the background.
func (f *failures) run(do func() error) error {
	done := make(chan error, 1)
	go func() { done <- do() }()
	result, err := await(f, done)
	if err != nil {
		return err
	}
	return result
}

// files is the file system that Pebble uses. Pebble ends the process if a write to its log or manifest fails, so files
// retries such a write until it succeeds, and reports each error to failures. Only a compaction gets its error, so that
// it frees the space that it has taken.
type files struct {
	vfs.FS
	dir      string
	failures *failures
	log      *slog.Logger
	synced   string // the path of noteSynced's file, once it is known

	waiting   atomic.Int32 // writes that the disk has refused
	stalled   atomic.Bool  // writers wait for compactions
	abandoned atomic.Bool  // the directory is no longer this engine's, so its writes never return
	warned    atomic.Int64 // when, in seconds since 1970
}

// warn logs an error, at most once a minute.
func (f *files) warn(err error) {
	if now, last := time.Now().Unix(), f.warned.Load(); now-last >= 60 && f.warned.CompareAndSwap(last, now) {
		f.log.Warn("the store's engine has an error", "dir", f.dir, "error", err)
	}
}

func (f *files) haltIfAbandoned() {
	if f.abandoned.Load() {
		select {}
	}
}

// retryUntilWritten calls write until it succeeds, and reports each error to f.failures.
func (f *files) retryUntilWritten(write func() error) error {
	f.haltIfAbandoned()
	err := write()
	if err == nil {
		return nil
	}
	f.waiting.Add(1)
	defer f.waiting.Add(-1)
	for ; err != nil; err = write() {
		f.warn(err)
		f.failures.report(err)
		time.Sleep(retryEvery)
		f.haltIfAbandoned()
	}
	return nil
}

// tryOnce calls write once, for a compaction. It sleeps after an error, because Pebble restarts a failed compaction
// immediately.
func (f *files) tryOnce(write func() error) error {
	f.haltIfAbandoned()
	err := write()
	if err != nil {
		if f.stalled.Load() {
			f.failures.report(err)
		}
		time.Sleep(4 * retryEvery)
	}
	return err
}

// Lock does nothing, because DB has the lock.
func (f *files) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

func (f *files) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if filepath.Dir(name) != f.dir { // of CopyTo
		return f.FS.Create(name, category)
	}
	created := &file{files: f, name: filepath.Base(name), category: category}
	create := func() error {
		return created.try(func() (err error) { created.File, err = f.FS.Create(name, category); return err })
	}
	steps := []func() error{create}
	if strings.HasPrefix(filepath.Base(name), "marker.") {
		// A marker names the manifest. Pebble makes both and removes the old marker with one sync of the directory,
		// and a power cut may keep any of the three changes.
		steps = []func() error{f.syncDir, create, f.syncDir}
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return created, nil
}

// syncDir syncs the engine's directory. It blocks instead of failing, because Pebble would end the process after an
// error.
func (f *files) syncDir() error {
	var dir vfs.File
	_ = f.retryUntilWritten(func() (err error) { dir, err = f.OpenDir(f.dir); return err })
	defer dir.Close()
	return dir.Sync()
}

func (f *files) OpenDir(name string) (vfs.File, error) {
	dir, err := f.FS.OpenDir(name)
	if err != nil || name != f.dir {
		return dir, err
	}
	return &file{File: dir, files: f}, nil
}

func (f *files) Rename(from, to string) error {
	return f.retryUntilWritten(func() error { return f.FS.Rename(from, to) })
}

func (f *files) Remove(name string) error {
	f.haltIfAbandoned()
	return f.FS.Remove(name)
}

// file is a file of Pebble whose writes are retried as files describes. Only one goroutine writes it at a time.
type file struct {
	vfs.File
	files           *files
	name            string
	category        vfs.DiskWriteCategory
	written, zeroed int64
}

// These are the categories with which Pebble creates its write-ahead logs and the outputs of compactions.
const (
	ofLog        vfs.DiskWriteCategory = "pebble-wal"
	ofCompaction vfs.DiskWriteCategory = "pebble-compaction"
)

func (f *file) try(write func() error) error {
	if f.category == ofCompaction {
		return f.files.tryOnce(write)
	}
	return f.files.retryUntilWritten(write)
}

func (f *file) Write(p []byte) (done int, err error) {
	err = f.try(func() error {
		n, err := f.File.Write(p[done:])
		done += n
		return err
	})
	f.written += int64(done)
	return done, err
}

// Preallocate does nothing, so that an engine takes only the room that it uses.
func (f *file) Preallocate(_, _ int64) error { return nil }

func (f *file) Sync() error {
	err := f.sync(f.File.Sync)
	if err == nil && strings.HasPrefix(f.name, "MANIFEST-") {
		f.files.noteSynced(f.name, f.written)
	}
	return err
}

var zeros [logStep]byte

func (f *file) SyncData() error {
	if f.category == ofLog && f.written > f.zeroed {
		f.zeroed = f.written + logStep
		_, _ = f.File.WriteAt(zeros[:], f.written) // it only saves time
	}
	return f.sync(f.File.SyncData)
}

func (f *file) SyncTo(length int64) (whole bool, err error) {
	err = f.sync(func() (err error) { whole, err = f.File.SyncTo(length); return err })
	return whole, err
}

// sync calls the given sync function. After a failure it never calls the function again, because the kernel may have
// dropped the data and would then report success.
func (f *file) sync(sync func() error) error {
	if f.category == ofCompaction {
		return f.try(sync)
	}
	var failed error
	return f.try(func() error {
		if failed != nil {
			return failed
		}
		if err := sync(); err != nil {
			failed = fmt.Errorf("a sync has failed, so the store accepts no writes until the process is restarted: %w", err)
		}
		return failed
	})
}
