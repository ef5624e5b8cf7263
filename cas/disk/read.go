package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"gavel/cas"
)

// reader reads a blob's file, and moves the file to damaged/ if its content is wrong.
type reader struct {
	store    *Store
	digest   cas.Digest
	file     *os.File
	verified io.Reader
}

func (r *reader) Read(p []byte) (int, error) {
	n, err := r.verified.Read(p)
	if errors.Is(err, cas.ErrDigestMismatch) {
		err = r.setAside()
	}
	return n, err
}

func (r *reader) Close() error { return r.file.Close() }

// readWhole reads and verifies a small blob completely, and returns a reader of the bytes in memory.
func (r *reader) readWhole() (io.ReadCloser, error) {
	defer r.Close()
	b := make([]byte, r.digest.Size)
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, err
	}
	return io.NopCloser(bytes.NewReader(b)), nil
}

// setAside moves a damaged file to damaged/, so that the next Missing reports the blob, and the
// file can be examined.
func (r *reader) setAside() error {
	gone := fmt.Errorf("blob %s was damaged on disk and has been set aside: %w", r.digest, cas.ErrNotFound)
	path := r.store.path(r.digest)
	held, err := r.file.Stat()
	if err != nil {
		return errors.Join(gone, err)
	}
	if now, err := os.Lstat(path); err != nil || !os.SameFile(held, now) {
		return gone // another process has moved or replaced it
	}
	// Keep only the last damaged copy of each blob. A rename would do nothing if both are links to one file.
	aside := filepath.Join(r.store.dir, "damaged", r.digest.Hash)
	_ = os.Remove(aside) // mostly there is none
	if err := os.Rename(path, aside); err != nil && !errors.Is(err, os.ErrNotExist) {
		return errors.Join(gone, err)
	}
	return gone
}
