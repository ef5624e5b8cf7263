package pack

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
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
		if now := time.Now(); err == nil && s.outdated(e, now) {
			_, _ = s.Missing([]cas.Digest{d}, now) // the blob has been read, even if it is being removed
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
		s.options.Log.Warn("a blob is damaged on the disk and has left the store", "blob", lost.Digest().String(), "pack", s.path(lost.Pack))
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

// files are the packs that were read lately. They are closed after openFor, so that removed ones give
// their space back.
type files struct {
	mu   sync.RWMutex
	open map[uint64]*os.File // guarded by mu
}

// read fills b from a pack.
func (f *files) read(pack uint64, path func(uint64) string, b []byte, offset int64) error {
	f.mu.RLock()
	if file, ok := f.open[pack]; ok {
		defer f.mu.RUnlock()
		_, err := file.ReadAt(b, offset)
		return err
	}
	f.mu.RUnlock()
	file, err := os.Open(path(pack))
	if err != nil {
		return err
	}
	_, err = file.ReadAt(b, offset)
	if !f.keep(pack, file) {
		file.Close()
	}
	return err
}

// keep reports whether a file stays open.
func (f *files) keep(pack uint64, file *os.File) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.open == nil {
		f.open = map[uint64]*os.File{}
		time.AfterFunc(openFor, f.closeAll)
	}
	if f.open[pack] != nil || len(f.open) >= maxOpenPacks {
		return false
	}
	f.open[pack] = file
	return true
}

func (f *files) closeAll() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, file := range f.open {
		file.Close() // it was only read
	}
	f.open = nil
}
