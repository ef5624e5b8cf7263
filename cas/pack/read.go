package pack

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"gavel/cas"
	"gavel/cas/catalog"
)

// errLost says that a blob is not where an entry of the catalog has it.
var errLost = errors.New("its pack is gone or damaged")

// Get returns a verified blob and records its use. If the store does not have it, the error wraps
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
			_, _ = s.Missing([]cas.Digest{d}, time.Now()) // the reader has its blob, and the next one tries again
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

// read returns the blob at a place, if it has its digest.
func (s *Store) read(at catalog.Change) ([]byte, error) {
	if at.Size > MaxBlobBytes {
		return nil, errLost
	}
	b := make([]byte, at.Size)
	f, err := os.Open(s.path(at.Pack))
	if err == nil {
		_, err = f.ReadAt(b, int64(at.Offset))
		f.Close() // it was only read
	}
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
