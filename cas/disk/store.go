package disk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"gavel/cas"
	"gavel/cas/pack"
	"gavel/cas/small"
)

// Options are the settings of a store.
type Options struct {
	// Cache says that every blob can be fetched again from elsewhere. Then nothing is fsynced,
	// because verification finds blobs that a power cut has damaged, and uses are recorded for
	// Trim.
	Cache bool
	// RecordUse makes the store record uses for Sweep, for each blob at most once in this time. A
	// use is that Missing finds the blob, or that it is opened. Zero records none.
	RecordUse time.Duration
	// Journal, if set, makes small blobs durable with fewer syncs. The store must lie below its root.
	Journal *Journal
	// Packs, if set, takes the small blobs of large batches, in place of a file for each. Its RecordUse must
	// be the same. Trim and Collect do not look at it.
	Packs *pack.Store
}

// Store is a directory of blobs:
//
//	blobs/ab/ab…   one file a blob, named by hash, in 256 directories
//	incoming/…     unfinished uploads, one directory for each process (see staging)
//	damaged/…      what verification found wrong
//	swept/…        blobs on their way out, see Sweep
type Store struct {
	dir     string
	options Options
	files   filesystem
	staging *staging
	chunks  sync.Pool // of *[chunkBytes]byte

	checksums checksums
}

var _ cas.Batcher = (*Store)(nil)

// Open opens the store in dir, and creates the directory if necessary.
func Open(dir string, o Options) (*Store, error) { return open(dir, o, osFiles{}) }

func open(dir string, o Options, files filesystem) (*Store, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("opening blob store: %w", err)
	}
	if err := makeDirs(dir); err != nil {
		return nil, fmt.Errorf("opening blob store (is %s writable?): %w", dir, err)
	}
	st, err := openStaging(filepath.Join(dir, "incoming"))
	if err != nil {
		return nil, fmt.Errorf("opening blob store: %w", err)
	}
	if err := restoreSwept(dir); err != nil {
		return nil, errors.Join(fmt.Errorf("opening blob store: %w", err), st.close())
	}
	o.Journal = o.Journal.Of(filepath.Join(dir, "blobs"))
	s := &Store{dir: dir, options: o, files: files, staging: st, checksums: newChecksums()}
	s.chunks.New = func() any { return new([chunkBytes]byte) }
	return s, nil
}

// makeDirs creates the directories and syncs them before the first blob, because a blob is only as
// durable as its path.
func makeDirs(dir string) error {
	blobs := filepath.Join(dir, "blobs")
	if _, err := os.Stat(filepath.Join(blobs, "ff")); err == nil {
		return nil // created last, so all exist
	}
	for _, d := range []string{dir, blobs, filepath.Join(dir, "damaged")} {
		if err := os.MkdirAll(d, 0o755); err != nil {
			return err
		}
	}
	for i := range 256 {
		if err := os.Mkdir(filepath.Join(blobs, fmt.Sprintf("%02x", i)), 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	for _, d := range []string{blobs, dir, filepath.Dir(dir)} {
		if err := (osFiles{}).SyncDir(d); err != nil {
			return err
		}
	}
	return nil
}

// Close removes this process's unfinished uploads. Blobs stay.
func (s *Store) Close() error { return s.staging.close() }

func (s *Store) path(d cas.Digest) string { return s.at(d.Hash) }

func (s *Store) at(hash string) string {
	return s.dir + "/blobs/" + hash[:2] + "/" + hash
}

// Has reports whether the store has a blob. Unlike Missing it does not record a use.
func (s *Store) Has(d cas.Digest) bool {
	info, err := os.Lstat(s.path(d))
	return err == nil && info.Size() == d.Size || s.options.Packs != nil && s.options.Packs.Has(d)
}

// Missing implements cas.Store. It checks sizes, not contents.
func (s *Store) Missing(ctx context.Context, ds []cas.Digest) ([]cas.Digest, error) {
	ds, err := s.unpacked(cas.Unique(ds), time.Now())
	if err != nil {
		return nil, err
	}
	return cas.Filter(ctx, ds, func(d cas.Digest) (bool, error) {
		if err := d.Validate(); err != nil || d == cas.Empty {
			return false, err
		}
		switch about, err := small.Stat(s.path(d)); {
		case errors.Is(err, fs.ErrNotExist):
			return true, nil
		case err != nil:
			return false, fmt.Errorf("looking for blob %s: %w", d, err)
		default:
			return about.Size != d.Size || !s.recordUse(d.Hash, time.Unix(about.Mtim.Unix())), nil
		}
	})
}

// Open implements cas.Store. If it finds damage while reading, it moves the file away and returns
// cas.ErrNotFound.
func (s *Store) Open(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	if err := errors.Join(ctx.Err(), d.Validate()); err != nil {
		return nil, err
	}
	if d == cas.Empty {
		return io.NopCloser(bytes.NewReader(nil)), nil
	}
	if s.options.Packs != nil {
		if b, err := s.options.Packs.Get(d); err == nil {
			return io.NopCloser(bytes.NewReader(b)), nil
		} else if !errors.Is(err, cas.ErrNotFound) {
			return nil, err
		}
	}
	if d.Size <= wholeBytes {
		if b := s.read(d); b != nil {
			return io.NopCloser(bytes.NewReader(b)), nil
		}
	}
	f, err := os.Open(s.path(d))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, cas.NotFound(d)
	}
	if err != nil {
		return nil, fmt.Errorf("opening blob %s: %w", d, err)
	}
	info, err := f.Stat()
	if err == nil && info.Size() != d.Size {
		// Either the caller's size is wrong or the file is incomplete. In both cases the next Put
		// with the right digest replaces the file.
		err = cas.NotFound(d)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	_ = s.recordUse(d.Hash, info.ModTime()) // the file is open, so it can be read even if it is removed
	r := &reader{store: s, digest: d, file: f}
	if d.Size > wholeBytes {
		r.verified = s.checksums.verify(d, f)
		return r, nil
	}
	r.verified = cas.Verify(d, f)
	return r.whole()
}
