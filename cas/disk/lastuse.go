package disk

import (
	"errors"
	"io/fs"
	"os"
	"time"
)

// useEvery is how old a recorded use may become. Zero records none.
func (o Options) useEvery() time.Duration {
	if o.Cache {
		return useGranularity
	}
	return o.RecordUse
}

// recordUse records a use of a blob in its file's modification time, which has no other purpose and
// was last until now. It reports whether the blob still exists, because a sweep may have removed it
// since last was read.
func (s *Store) recordUse(hash string, last time.Time) (there bool) {
	every := s.options.useEvery()
	if every == 0 || time.Since(last) < every {
		return true
	}
	now, path := time.Now(), s.at(hash)
	if err := os.Chtimes(path, now, now); errors.Is(err, fs.ErrNotExist) {
		return false
	}
	// Any other failure only makes the recorded time inexact. A sweep may have moved the file away
	// between the two steps of Chtimes, so check that it is still there.
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}
