package plaindir

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"

	"gavel/cas"
)

// blobsDir is the directory of blobs, relative to the layout (OCI image layout specification).
const blobsDir = "blobs/sha256"

// Dir is a directory with blobs.
type Dir struct {
	path string
	root *os.Root
	next atomic.Uint64 // for names of unfinished blobs
}

var _ cas.Store = (*Dir)(nil)

// Is reports whether path looks like a directory that Open can read.
func Is(path string) bool {
	info, err := os.Stat(filepath.Join(path, filepath.FromSlash(blobsDir)))
	return err == nil && info.IsDir()
}

// Open opens a directory with blobs. It writes nothing there until Put is called.
func Open(path string) (*Dir, error) {
	if !Is(path) {
		return nil, fmt.Errorf("opening inputs: %s has no %s directory: want a directory written by gavel download --inputs", path, blobsDir)
	}
	root, err := os.OpenRoot(path)
	if err != nil {
		return nil, fmt.Errorf("opening inputs: %w", err)
	}
	return &Dir{path: path, root: root}, nil
}

// Create creates a directory for blobs, or opens an existing one.
func Create(path string) (*Dir, error) {
	if err := os.MkdirAll(filepath.Join(path, filepath.FromSlash(blobsDir)), 0o777); err != nil {
		return nil, fmt.Errorf("creating the inputs directory: %w", err)
	}
	return Open(path)
}

// Close closes the directory. Blobs that are open stay readable.
func (d *Dir) Close() error { return d.root.Close() }

func name(hash string) string { return blobsDir + "/" + hash }

// file opens a blob's file without checking its content. If there is none, the error wraps
// cas.ErrNotFound.
func (d *Dir) file(g cas.Digest) (*os.File, error) {
	if err := g.Validate(); err != nil {
		return nil, err
	}
	f, err := d.root.OpenFile(name(g.Hash), os.O_RDONLY|syscall.O_NONBLOCK, 0) // opening a fifo would block
	if errors.Is(err, fs.ErrNotExist) {
		return nil, cas.NotFound(g)
	}
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s is not a regular file", name(g.Hash))
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Missing implements cas.Store. A file with another size does not count as the blob.
func (d *Dir) Missing(ctx context.Context, ds []cas.Digest) ([]cas.Digest, error) {
	var missing []cas.Digest
	for _, g := range cas.Unique(ds) {
		if err := errors.Join(ctx.Err(), g.Validate()); err != nil {
			return nil, err
		}
		if g == cas.Empty {
			continue
		}
		info, err := d.root.Stat(name(g.Hash))
		switch {
		case errors.Is(err, fs.ErrNotExist), err == nil && info.Size() != g.Size:
			missing = append(missing, g)
		case err != nil:
			return nil, err
		}
	}
	return missing, nil
}

// Open implements cas.Store.
func (d *Dir) Open(_ context.Context, g cas.Digest) (io.ReadCloser, error) {
	r, err := d.OpenFound(Finding{Want: g, Got: g})
	if errors.Is(err, cas.ErrNotFound) && g == cas.Empty {
		return io.NopCloser(strings.NewReader("")), nil
	}
	return r, err
}

// Put implements cas.Store. The blob is not synced, so it may be lost in a power cut.
func (d *Dir) Put(ctx context.Context, g cas.Digest, r io.Reader) error {
	if err := errors.Join(ctx.Err(), g.Validate()); err != nil {
		return err
	}
	temp := fmt.Sprintf("%s/.incoming-%d-%d", blobsDir, os.Getpid(), d.next.Add(1))
	f, err := d.root.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return fmt.Errorf("writing blob %s: %w", g, err)
	}
	_, err = io.Copy(f, cas.Verify(g, r))
	if err = errors.Join(err, f.Close()); err == nil {
		err = d.root.Rename(temp, name(g.Hash))
	}
	if err != nil {
		return errors.Join(fmt.Errorf("writing blob %s: %w", g, err), d.root.Remove(temp))
	}
	return nil
}

// Finding is a blob that is missing or has wrong content.
type Finding struct {
	Want cas.Digest
	// Got is the digest of the file that is stored under the blob's name. It is zero if there is no such file.
	Got cas.Digest
}

// Absent reports whether the blob's file is missing.
func (f Finding) Absent() bool { return f.Got == cas.Digest{} }

// Check reads the blobs ds and returns those that are missing or have wrong content, in order.
func (d *Dir) Check(ctx context.Context, ds []cas.Digest) ([]Finding, error) {
	ds = cas.Unique(ds)
	got := make([]cas.Digest, len(ds))
	at := make([]int, len(ds))
	for i := range at {
		at[i] = i
	}
	err := cas.Parallel(ctx, readers, at, func(_ context.Context, i int) (err error) {
		got[i], err = d.actualDigest(ds[i]) // each index belongs to one call
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("checking inputs: %w", err)
	}
	var out []Finding
	for i, g := range got {
		if g != ds[i] {
			out = append(out, Finding{Want: ds[i], Got: g})
		}
	}
	return out, nil
}

// actualDigest hashes the file that is stored under the name of blob g. It returns the zero Digest if there is no such file.
func (d *Dir) actualDigest(g cas.Digest) (cas.Digest, error) {
	f, err := d.file(g)
	switch {
	case errors.Is(err, cas.ErrNotFound) && g == cas.Empty:
		return g, nil
	case errors.Is(err, cas.ErrNotFound):
		return cas.Digest{}, nil
	case err != nil:
		return cas.Digest{}, err
	}
	defer f.Close()
	h := sha256.New()
	n, err := io.Copy(h, f)
	if err != nil {
		return cas.Digest{}, fmt.Errorf("reading %s: %w", name(g.Hash), err)
	}
	return cas.OfSum([sha256.Size]byte(h.Sum(nil)), n), nil
}

// OpenFound opens the file with wrong content that Check found under a blob's name. The content must match f.Got.
func (d *Dir) OpenFound(f Finding) (io.ReadCloser, error) {
	in, err := d.file(f.Want)
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{cas.Verify(f.Got, in), in}, nil
}

// OpenSum opens a blob by its SHA-256 alone. The blob may have at most limit bytes.
func (d *Dir) OpenSum(ctx context.Context, sum [sha256.Size]byte, limit int64) (io.ReadCloser, error) {
	hash := cas.OfSum(sum, 1).Hash
	info, err := d.root.Stat(name(hash))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("blob %s: %w", hash, cas.ErrNotFound)
	}
	if err != nil {
		return nil, err
	}
	if info.Size() > limit {
		return nil, fmt.Errorf("blob %s: %w: it has %d bytes, at most %d are allowed", hash, cas.ErrTooLarge, info.Size(), limit)
	}
	return d.Open(ctx, cas.Digest{Hash: hash, Size: info.Size()})
}
