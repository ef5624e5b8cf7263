package pack

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"gavel/cas"
	"gavel/cas/catalog"
	"gavel/cas/small"
)

// Store keeps small blobs durably, in a directory that several processes share:
//
//	catalog   for each blob its pack, its offset there, and its last use
//	N.pack    the blobs that came together, one after the other; it never changes
//
// A store whose directory does not exist is empty and takes nothing.
type Store struct {
	dir     string
	options StoreOptions
	catalog *catalog.Catalog

	replaced atomic.Int64 // bytes of blobs that were added again since the last tidying
	tidying  sync.Mutex   // held while packs are tidied
	closed   atomic.Bool
}

// StoreOptions are the settings of a Store.
type StoreOptions struct {
	// RecordUse is how old the recorded use of a blob may become. Zero records only that it was added.
	RecordUse time.Duration
	// Log is told what fails in the background.
	Log *slog.Logger
}

// OpenStore opens the store in a directory.
func OpenStore(dir string, o StoreOptions) (*Store, error) {
	s := &Store{dir: dir, options: o, catalog: catalog.New(filepath.Join(dir, "catalog"))}
	return s, s.catalog.Follow()
}

// Close waits for the work in the background, and closes the files.
func (s *Store) Close() error {
	s.closed.Store(true)
	s.tidying.Lock()
	defer s.tidying.Unlock()
	return s.catalog.Close()
}

func (s *Store) path(pack uint64) string { return fmt.Sprintf("%s/%016x%s", s.dir, pack, packSuffix) }

// Add stores blobs that match their digests and have at most MaxBlobBytes each. It writes those that
// exist too, so its duration does not show who has what. taken is false if the store has no room in its
// catalog, or no directory.
func (s *Store) Add(blobs []cas.Content) (taken bool, err error) {
	if s.catalog.Len()+len(blobs) > MaxStoredBlobs {
		return false, nil
	}
	replaced := int64(0)
	err = s.write(blobs, func(all []catalog.Change) []catalog.Change {
		now := time.Now().UnixNano()
		for i := range all {
			if _, ok := s.catalog.Get(all[i].Key); ok {
				replaced += all[i].Size
			}
			all[i].Nanos = now
		}
		return all
	})
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if s.replaced.Add(replaced) >= tidyBytes || err != nil { // the disk may be full
		s.tidyLater()
	}
	return err == nil, err
}

// write puts blobs into a new pack. publish gets their places there, without times, and returns the
// changes of the catalog.
func (s *Store) write(blobs []cas.Content, publish func([]catalog.Change) []catalog.Change) error {
	var random [8]byte
	_, _ = rand.Read(random[:]) // it never fails
	pack := binary.LittleEndian.Uint64(random[:])
	// The lock tells others that the catalog may still come to name this pack; see settled.
	f, err := small.Lock(s.path(pack), os.O_WRONLY|os.O_CREATE|os.O_EXCL, unix.LOCK_EX)
	if err != nil {
		return err
	}
	defer f.Close()
	bytes := 0
	for _, b := range blobs {
		bytes += len(b.Data)
	}
	content, places := make([]byte, 0, bytes), make([]catalog.Change, len(blobs))
	for i, b := range blobs {
		places[i] = catalog.Change{Key: catalog.KeyOf(b.Digest), Entry: catalog.Entry{Pack: pack, Offset: uint32(len(content))}}
		content = append(content, b.Data...)
	}
	if _, err = f.Write(content); err == nil {
		err = errors.Join(f.Sync(), small.SyncDir(s.dir))
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return s.catalog.Commit(func() []catalog.Change { return publish(places) })
}

// Has reports whether the store has a blob, without recording a use.
func (s *Store) Has(d cas.Digest) bool {
	if !suits(d) || s.catalog.Follow() != nil {
		return false
	}
	_, ok := s.catalog.Get(catalog.KeyOf(d))
	return ok
}

// suits reports whether a store can have a blob.
func suits(d cas.Digest) bool { return d.Size <= MaxBlobBytes && d.Validate() == nil }

// Each calls visit for every blob with the time of its last recorded use, until visit fails.
func (s *Store) Each(visit func(d cas.Digest, used time.Time) error) error {
	if err := s.catalog.Follow(); err != nil {
		return err
	}
	for _, c := range s.catalog.All() {
		if err := visit(c.Digest(), c.Time()); err != nil {
			return err
		}
	}
	return nil
}
