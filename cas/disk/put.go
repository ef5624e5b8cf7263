package disk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"gavel/cas"
)

// Put implements cas.Store. It always writes the blob, even if it exists. So its duration does not
// reveal whether somebody else has stored the blob, and a damaged copy is replaced.
func (s *Store) Put(ctx context.Context, d cas.Digest, r io.Reader) error {
	return s.PutNoting(ctx, d, r, nil)
}

// PutNoting implements cas.Noter. For a blob that goes into the store's database, the callback `note` runs before the
// blob is written. If the callback writes to that database too, both writes then share one sync. For a blob that goes
// into a file, the callback runs while the file is flushed to disk.
func (s *Store) PutNoting(ctx context.Context, d cas.Digest, r io.Reader, note func() error) error {
	if err := errors.Join(ctx.Err(), d.Validate()); err != nil {
		return err
	}
	if d.Size > cas.MaxBlobBytes {
		return fmt.Errorf("blob %s: %w: the limit is %d bytes", d, cas.ErrTooLarge, int64(cas.MaxBlobBytes))
	}
	if d == cas.Empty {
		if err := cas.ExpectEnd(d, r); err != nil || note == nil {
			return err
		}
		return note()
	}
	done, err := s.admit(ctx, d)
	if err != nil {
		return fmt.Errorf("storing blob %s: %w", d, err)
	}
	defer done()
	if b, ok := r.(*bytes.Buffer); ok { // its content needs no copy
		return s.putContent(ctx, cas.Content{Digest: d, Data: b.Next(b.Len())}, note)
	}
	first := s.chunks.Get().(*[chunkBytes]byte)
	defer s.chunks.Put(first)
	if d.Size <= chunkBytes {
		// Small blobs are verified before a file is created.
		b := first[:d.Size]
		if _, err := io.ReadFull(cas.Verify(d, r), b); err != nil {
			return err
		}
		return s.commitSmall(ctx, cas.Content{Digest: d, Data: b}, note)
	}
	second := s.chunks.Get().(*[chunkBytes]byte)
	defer s.chunks.Put(second)
	return s.commit(ctx, d, func(f file) error { return s.receive(ctx, d, r, f, first, second) }, note)
}

// admit asks Options.Gate, if there is one, whether the blobs may be written.
func (s *Store) admit(ctx context.Context, ds ...cas.Digest) (done func(), err error) {
	if s.options.Gate == nil {
		return func() {}, nil
	}
	return s.options.Gate.Admit(ctx, ds)
}

// putContent stores a blob that is in memory. A large one is verified while it is written.
func (s *Store) putContent(ctx context.Context, b cas.Content, note func() error) error {
	if len(b.Data) <= chunkBytes {
		if err := check(b); err != nil {
			return err
		}
		return s.commitSmall(ctx, b, note)
	}
	return s.commit(ctx, b.Digest, func(f file) error {
		checked := make(chan error, 1)
		go func() {
			err := check(b)
			if err == nil {
				s.checksums.Add(b.Digest, crc32.Checksum(b.Data, castagnoli))
			}
			checked <- err
		}()
		_, err := s.largeBlobWriter(f).Write(b.Data)
		return errors.Join(<-checked, err)
	}, note)
}

// commitSmall stores a small blob that the caller has verified, in the store's database or as a file. It also calls the
// callback `note`, unless that is nil.
func (s *Store) commitSmall(ctx context.Context, b cas.Content, note func() error) error {
	if !s.isRow(b.Digest) {
		return s.commit(ctx, b.Digest, func(f file) error { _, err := f.Write(b.Data); return err }, note)
	}
	if note != nil {
		if err := note(); err != nil {
			return err
		}
	}
	if err := s.addSmall(ctx, []cas.Content{b}); err != nil {
		return fmt.Errorf("storing blob %s: %w", b.Digest, err)
	}
	return nil
}

// commit stores the blob d as a file. It calls `fill` to write a temporary file, and then renames that file to the
// blob's path. The callback `note` may be nil. It starts once `fill` has succeeded, and runs in parallel with the
// remaining steps; commit waits for it.
func (s *Store) commit(ctx context.Context, d cas.Digest, fill func(file) error, note func() error) (err error) {
	temp := s.staging.newPath()
	f, err := s.files.Create(temp)
	if err != nil {
		return fmt.Errorf("storing blob %s: %w", d, err)
	}
	// A crash before the rename leaves a file under incoming/, which the next process that opens
	// the store removes.
	err = fill(f)
	if err == nil && note != nil {
		noted := make(chan error, 1)
		go func() { noted <- note() }()
		defer func() {
			nerr := <-noted
			if err == nil {
				err = nerr
			}
		}()
	}
	if err == nil && !s.options.Cache {
		// Sync the content before the rename. Otherwise the file could contain zeros after a power
		// cut. A cache takes that risk, because Open verifies.
		err = f.Sync()
	}
	cerr := f.Close()
	if err == nil {
		err = cerr
	}
	if times, routine := cas.LastUsesFrom(ctx); err == nil && routine {
		used := times.Of(d.String())
		if own, err := os.Lstat(s.path(d)); err == nil && own.ModTime().After(used) {
			used = own.ModTime()
		}
		err = os.Chtimes(temp, used, used)
	}
	if err == nil {
		err = s.renameIntoPlace(temp, d)
	}
	if err != nil {
		// If this fails too, the next process removes the file.
		_ = s.files.Remove(temp)
		return fmt.Errorf("storing blob %s: %w", d, err)
	}
	return nil
}

// renameIntoPlace renames a complete temporary file to its blob's path, and syncs the directory.
func (s *Store) renameIntoPlace(temp string, d cas.Digest) error {
	if made := &s.made[d.Sum()[0]]; s.rows != nil && !made.Load() {
		dir := filepath.Dir(s.path(d))
		if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		if err := s.files.SyncDir(filepath.Dir(dir)); err != nil {
			return err
		}
		made.Store(true)
	}
	// After this, the complete blob is visible, but perhaps not durable.
	if err := s.files.Rename(temp, s.path(d)); err != nil {
		return err
	}
	return s.syncName(d)
}

// syncName fsyncs the directory that contains a blob's file, unless the store is a cache. A crash before the sync
// leaves the old or the new directory, and both are valid.
func (s *Store) syncName(d cas.Digest) error {
	if s.options.Cache {
		return nil
	}
	return s.files.SyncDir(filepath.Dir(s.path(d)))
}
