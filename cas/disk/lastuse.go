package disk

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
	"time"

	"gavel/cas"
	"gavel/cas/small"
	"gavel/internal/base/hostos"
)

// useEvery is how old a recorded use may become. Zero records none.
func (o Options) useEvery() time.Duration {
	if o.Cache {
		return useGranularity
	}
	return o.RecordUse
}

// SetRecordUse changes Options.RecordUse, but not that of Options.Packs.
func (s *Store) SetRecordUse(every time.Duration) {
	s.useEvery.Store(int64(every))
	if s.rows != nil {
		s.rows.SetRecordUse(every)
	}
}

// useFile reports whether a blob is a file, and records a use of it as recordUse does.
func (s *Store) useFile(d cas.Digest, at time.Time) (there bool, err error) {
	about, err := small.Stat(s.path(d))
	if err == nil && about.Size == d.Size {
		return s.recordUse(d, time.Unix(about.Mtim.Unix()), at), nil
	}
	return false, ignoreAbsent(err)
}

// recordUse records a use of a blob at a time, unless the last one is later or nearly as late. The record is the
// file's modification time, which has no other purpose. It reports whether the blob still exists, because a sweep
// may have removed it since last was read.
func (s *Store) recordUse(d cas.Digest, last, at time.Time) (there bool) {
	if every := time.Duration(s.useEvery.Load()); every == 0 || at.Sub(last) < every {
		return true
	}
	if err := advance(s.path(d), at); errors.Is(err, fs.ErrNotExist) {
		return false
	}
	// Any other failure only makes the recorded time inexact. A sweep may have moved the file away
	// while advance had it open, so check that it is still there.
	_, err := os.Lstat(s.path(d))
	return !errors.Is(err, fs.ErrNotExist)
}

// advance sets a file's time, unless the file has a later one. It locks the file, because the stores of other processes
// may have links to it.
func advance(path string, to time.Time) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	// The use is recorded without the lock too, if the file system has no locks or a frozen process holds it.
	for began := time.Now(); errors.Is(hostos.TryLock(f), syscall.EWOULDBLOCK) && time.Since(began) < useLockPatience; {
		time.Sleep(time.Millisecond)
	}
	if info, err := f.Stat(); err != nil || !to.After(info.ModTime()) {
		return err
	}
	// The time is set without the path, because a Put may have given that to a newer file.
	if err := hostos.SetTimes(int(f.Fd()), to); err != nil {
		return &fs.PathError{Op: "chtimes", Path: path, Err: err}
	}
	return nil
}

// SetBack records the present as a blob's last use, even if a later one is recorded. It is for uses that a wrong clock has written.
func (s *Store) SetBack(d cas.Digest) error {
	if s.isRow(d) {
		return s.rows.SetBack(d)
	}
	return ignoreAbsent(os.Chtimes(s.path(d), time.Time{}, time.Now()))
}
