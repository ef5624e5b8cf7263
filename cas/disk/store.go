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
	"sync/atomic"
	"time"

	"gavel/cas"
	"gavel/internal/store/kv"
	"gavel/internal/store/smallblobs"
)

// Options are the settings of a store.
type Options struct {
	// Cache says that every blob can be fetched again from elsewhere. The store then syncs nothing to disk; if a power cut
	// damages a blob, verification finds that when the blob is read. The store also records when each blob was last used,
	// which Trim needs.
	Cache bool
	// RecordUse is the minimum time between two updates of a blob's last-use time, which Sweep needs. A blob is used when
	// Missing finds it or when it is opened. Zero means that uses are not recorded.
	RecordUse time.Duration
	// Gate, if set, must admit blobs before they are written.
	Gate Gate
}

// Gate decides whether a store has room for blobs.
type Gate interface {
	// Admit returns an error if the blobs must not be written. It may block. After writing the blobs, the store calls done.
	Admit(ctx context.Context, blobs []cas.Digest) (done func(), err error)
}

// Store is a directory of blobs, and perhaps rows of an engine:
//
//	blobs/ab/ab…   one file a blob, named by hash; its modification time is its last use
//	incoming/…     unfinished uploads (see staging)
//	damaged/…      what verification found wrong
//	swept/…        blobs on their way out, see Sweep
type Store struct {
	dir      string
	options  Options
	useEvery atomic.Int64      // Options.useEvery, or what SetRecordUse was given
	rows     *smallblobs.Store // has all small blobs; nil without an engine
	files    filesystem
	staging  *staging
	chunks   sync.Pool        // of *[chunkBytes]byte
	made     [256]atomic.Bool // which directories of blobs/ are known to be on the disk

	checksums checksums
}

var _ cas.Batcher = (*Store)(nil)

// Open opens a store in dir that keeps its blobs in files and uses no database. It creates the directory if necessary.
// Several processes may share the store.
func Open(dir string, o Options) (*Store, error) { return open(dir, o, nil, osFiles{}) }

// OpenIn opens a store that keeps its small blobs in a table of an engine, and the others in dir. The directory
// belongs to the engine's process. Close the store before the engine.
func OpenIn(db *kv.DB, t kv.Table, dir string, o Options) (*Store, error) {
	return open(dir, o, smallblobs.New(db, t, o.useEvery()), osFiles{})
}

func open(dir string, o Options, rows *smallblobs.Store, files filesystem) (_ *Store, err error) {
	s := &Store{options: o, rows: rows, files: files, checksums: newChecksums()}
	s.useEvery.Store(int64(o.useEvery()))
	s.chunks.New = func() any { return new([chunkBytes]byte) }
	if s.dir, err = filepath.Abs(dir); err != nil {
		return nil, fmt.Errorf("opening blob store: %w", err)
	}
	if err := s.makeDirs(); err != nil {
		return nil, fmt.Errorf("opening blob store (is %s writable?): %w", s.dir, err)
	}
	stage := openStaging
	if rows != nil {
		stage = ownStaging
	}
	if s.staging, err = stage(filepath.Join(s.dir, "incoming")); err != nil {
		return nil, fmt.Errorf("opening blob store: %w", err)
	}
	if err := restoreSwept(s.dir); err != nil {
		return nil, errors.Join(fmt.Errorf("opening blob store: %w", err), s.staging.close())
	}
	return s, nil
}

// makeDirs creates and syncs the store's directories before the first blob is written, because a blob is only as
// durable as its path. A store with an engine creates the subdirectories of blobs/ on demand.
func (s *Store) makeDirs() error {
	dirs := []string{"blobs", "damaged", sweptName}
	for i := 0; i < 256 && s.rows == nil; i++ {
		dirs = append(dirs, fmt.Sprintf("blobs/%02x", i))
	}
	if _, err := os.Stat(filepath.Join(s.dir, dirs[len(dirs)-1])); err == nil {
		return nil // created last, so all exist
	}
	for _, d := range dirs {
		if err := os.MkdirAll(filepath.Join(s.dir, d), 0o755); err != nil {
			return err
		}
	}
	parent := filepath.Dir(s.dir)
	_ = SyncDir(filepath.Dir(parent)) // the parent may be new too; if it is not, this one may be closed to the process
	return errors.Join(SyncDir(filepath.Join(s.dir, "blobs")), SyncDir(s.dir), SyncDir(parent))
}

// checkDirExists returns an error if the store's directory is gone.
func (s *Store) checkDirExists() error {
	_, err := os.Lstat(s.dir + "/blobs")
	return err
}

// Close removes this process's unfinished uploads. Blobs stay.
func (s *Store) Close() error { return s.staging.close() }

func (s *Store) path(d cas.Digest) string { return pathIn(s.dir, d.Hash) }

func pathIn(dir, hash string) string { return dir + "/blobs/" + hash[:2] + "/" + hash }

// isRow reports whether the blob can be stored only in the store's database, and not in a file. That holds for small
// blobs, if the store has a database.
func (s *Store) isRow(d cas.Digest) bool { return s.rows != nil && smallblobs.Takes(d.Size) }

// Has reports whether the store has a blob. Unlike Missing it does not record a use.
func (s *Store) Has(d cas.Digest) bool {
	if s.isRow(d) {
		return s.rows.Has(d)
	}
	info, err := os.Lstat(s.path(d))
	return err == nil && info.Size() == d.Size
}

// notSmall returns the digests in ds that the store of small blobs does not have. It records a use of the blobs that it
// finds there.
func (s *Store) notSmall(ds []cas.Digest, used time.Time) ([]cas.Digest, error) {
	if s.rows == nil {
		return ds, nil
	}
	rest, err := s.rows.Missing(ds, used)
	if err != nil {
		return nil, fmt.Errorf("looking for blobs: %w", err)
	}
	return rest, nil
}

// Missing implements cas.Store. It checks sizes, not contents.
func (s *Store) Missing(ctx context.Context, ds []cas.Digest) ([]cas.Digest, error) {
	now := time.Now()
	ds, err := s.notSmall(cas.Unique(ds), now)
	if err != nil {
		return nil, err
	}
	return cas.Filter(ctx, ds, func(d cas.Digest) (bool, error) {
		if err := d.Validate(); err != nil || d == cas.Empty || s.isRow(d) {
			return err == nil && d != cas.Empty, err
		}
		there, err := s.useFile(d, now)
		if err != nil {
			return false, fmt.Errorf("looking for blob %s: %w", d, err)
		}
		return !there, nil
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
	routine := cas.IsRoutine(ctx)
	if s.isRow(d) {
		get := s.rows.Get
		if routine {
			get = s.rows.Peek
		}
		b, err := get(d)
		if err != nil {
			return nil, err
		}
		return io.NopCloser(bytes.NewReader(b)), nil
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
	if !routine {
		_ = s.recordUse(d, info.ModTime(), time.Now()) // the file is open, so it can be read even if it is removed
	}
	r := &reader{store: s, digest: d, file: f}
	if d.Size > wholeBytes {
		r.verified = s.checksums.verify(d, f)
		return r, nil
	}
	r.verified = cas.Verify(d, f)
	return r.readWhole()
}
