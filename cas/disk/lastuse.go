package disk

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"gavel/cas"
	"gavel/cas/smallfile"
	"gavel/internal/base/hostos"
)

// useEvery returns the minimum time between two updates of a blob's last-use time. Zero means that uses are not
// recorded.
func (o Options) useEvery() time.Duration {
	if o.Cache {
		return useGranularity
	}
	return o.RecordUse
}

// SetRecordUse changes the store's Options.RecordUse.
func (s *Store) SetRecordUse(every time.Duration) {
	s.useEvery.Store(int64(every))
	if s.rows != nil {
		s.rows.SetRecordUse(every)
	}
}

// useFile reports whether a blob is stored as a file, and updates its last-use time with recordUse.
func (s *Store) useFile(d cas.Digest, at time.Time) (there bool, err error) {
	about, err := smallfile.Stat(s.path(d))
	if err == nil && about.Size == d.Size {
		return s.recordUse(d, time.Unix(about.Mtim.Unix()), at), nil
	}
	return false, ignoreAbsent(err)
}

// recordUse sets a blob's last-use time to `at`, unless the recorded time `last` is later or only slightly earlier. The
// time is stored as the file's modification time. recordUse reports whether the blob still exists, because a sweep may
// have removed it since `last` was read.
func (s *Store) recordUse(d cas.Digest, last, at time.Time) (there bool) {
	if every := time.Duration(s.useEvery.Load()); every == 0 || at.Sub(last) < every {
		return true
	}
	if err := advanceModTime(s.path(d), at); errors.Is(err, fs.ErrNotExist) {
		return false
	}
	// Any other failure only makes the recorded time inexact. A sweep may have moved the file away
	// while advanceModTime had it open, so check that it is still there.
	_, err := os.Lstat(s.path(d))
	return !errors.Is(err, fs.ErrNotExist)
}

// advanceModTime sets a file's modification time, unless the file has a later one. It locks the file, because the stores of
// other processes may have hard links to it.
func advanceModTime(path string, to time.Time) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	ctx, cancel := context.WithTimeout(context.Background(), useLockTimeout)
	defer cancel()
	_ = hostos.Lock(ctx, f) // the use is recorded also if the file system has no locks, or a frozen process holds this one
	if info, err := f.Stat(); err != nil || !to.After(info.ModTime()) {
		return err
	}
	// The time is set without the path, because a Put may have given that to a newer file.
	if err := hostos.SetTimes(int(f.Fd()), to); err != nil {
		return &fs.PathError{Op: "chtimes", Path: path, Err: err}
	}
	return nil
}

// SetBack sets a blob's last-use time to now, even if a later time is recorded. It corrects times that were written by
// a wrong clock.
func (s *Store) SetBack(d cas.Digest) error {
	if s.isRow(d) {
		return s.rows.SetBack(d)
	}
	return ignoreAbsent(os.Chtimes(s.path(d), time.Time{}, time.Now()))
}
