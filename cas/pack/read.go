package pack

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"time"

	"gavel/cas"
	"gavel/cas/catalog"
)

// errLost says that a blob is not where an entry of the catalog has it.
var errLost = errors.New("its pack is gone or damaged")

// Get returns a verified blob and records its use soon after. If the store does not have it, the error wraps
// cas.ErrNotFound. A damaged blob leaves the store.
func (s *Store) Get(d cas.Digest) ([]byte, error) {
	if !suits(d) {
		return nil, cas.ErrNotFound
	}
	k := catalog.KeyOf(d)
	e, ok := s.catalog.Get(k)
	if !ok {
		if err := s.catalog.Follow(); err != nil {
			return nil, err
		}
		e, ok = s.catalog.Get(k)
	}
	for ; ok; e, ok = s.catalog.Get(k) {
		b, err := s.read(catalog.Change{Key: k, Entry: e})
		if err == nil && s.outdated(e, time.Now()) {
			s.noteRead(d)
		}
		if errors.Is(err, errLost) { // or it has moved, which drop finds out
			if err = s.drop(catalog.Change{Key: k, Entry: e}); err == nil {
				continue
			}
		}
		if err != nil {
			return nil, fmt.Errorf("reading blob %s: %w", d, err)
		}
		return b, nil
	}
	return nil, cas.ErrNotFound
}

// reads are the blobs whose use is still to be recorded. Readers do not wait for the catalog's lock, which
// a process that hangs may hold.
type reads struct {
	recording sync.Mutex // held while they are recorded

	mu    sync.Mutex
	blobs map[cas.Digest]bool // guarded by mu
}

func (s *Store) noteRead(d cas.Digest) {
	s.reads.mu.Lock()
	defer s.reads.mu.Unlock()
	if s.reads.blobs == nil {
		s.reads.blobs = map[cas.Digest]bool{}
		time.AfterFunc(readsWait, s.recordReads)
	}
	s.reads.blobs[d] = true
}

func (s *Store) recordReads() {
	s.reads.recording.Lock()
	defer s.reads.recording.Unlock()
	s.reads.mu.Lock()
	ds := slices.Collect(maps.Keys(s.reads.blobs))
	s.reads.blobs = nil
	s.reads.mu.Unlock()
	if len(ds) > 0 {
		_, _ = s.Missing(ds, time.Now()) // the readers have their blobs, and the next one tries again
	}
}

// read returns the blob at a place, if it has its digest.
func (s *Store) read(at catalog.Change) ([]byte, error) {
	if at.Size > MaxBlobBytes {
		return nil, errLost
	}
	b := make([]byte, at.Size)
	err := s.files.read(at.Pack, s.path, b, int64(at.Offset))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.EOF) || err == nil && sha256.Sum256(b) != at.Sum {
		return nil, errLost
	}
	return b, err
}

// drop removes a lost blob from the catalog, unless it has another place by now.
func (s *Store) drop(lost catalog.Change) error {
	err := s.catalog.Update(func() []catalog.Change {
		if !s.stillAt(lost) {
			return nil
		}
		s.options.Log.Warn("the pack of a blob is damaged or gone, so the blob must be uploaded again", "blob", lost.Digest().String(), "pack", s.path(lost.Pack))
		return []catalog.Change{{Key: lost.Key}}
	})
	if errors.Is(err, fs.ErrNotExist) { // the whole directory is gone
		return s.catalog.Follow()
	}
	return err
}

func (s *Store) stillAt(place catalog.Change) bool {
	e, ok := s.catalog.Get(place.Key)
	return ok && e.Pack == place.Pack && e.Offset == place.Offset
}
