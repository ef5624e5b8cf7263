package blake3names

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/zeebo/blake3"

	"gavel/cas"
)

// View is a store whose blobs are named by BLAKE3.
type View struct {
	table *Table
	own   cas.Store
}

var _ cas.Store = View{}

// View wraps the store `own`, which names blobs by SHA-256, so that callers can name the same blobs by BLAKE3. This
// table translates between the two digests.
func (t *Table) View(own cas.Store) View { return View{t, own} }

// Missing implements cas.Store. A blob whose BLAKE3 digest is not in the table counts as missing.
func (v View) Missing(ctx context.Context, ds []cas.Digest) ([]cas.Digest, error) {
	ds = cas.Unique(ds)
	if err := v.table.fetch(ctx, ds...); err != nil {
		return nil, err
	}
	own := make(map[cas.Digest]cas.Digest, len(ds))
	known := make([]cas.Digest, 0, len(ds))
	for _, d := range ds {
		o, ok, err := v.table.Own(d)
		if err != nil {
			return nil, err
		}
		if ok {
			own[d] = o
			known = append(known, o)
		}
	}
	gone, err := v.own.Missing(ctx, known)
	if err != nil {
		return nil, err
	}
	lacks := make(map[cas.Digest]bool, len(gone))
	for _, d := range gone {
		lacks[d] = true
	}
	var out []cas.Digest
	for _, d := range ds {
		if o, ok := own[d]; !ok || lacks[o] {
			out = append(out, d)
		}
	}
	return out, nil
}

// Open implements cas.Store.
func (v View) Open(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	if err := v.table.fetch(ctx, d); err != nil {
		return nil, err
	}
	own, ok, err := v.table.Own(d)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, cas.NotFound(d)
	}
	r, err := v.own.Open(ctx, own)
	if errors.Is(err, cas.ErrNotFound) {
		err = cas.NotFound(d) // its own name would tell that somebody else has the blob
	}
	return r, err
}

// maxHeldBytes is the largest upload that is buffered in memory while its SHA-256 is computed. A larger upload is
// buffered in a file.
const maxHeldBytes = 256 << 10

// Put implements cas.Store. It reads the whole content before storing it, because the underlying store needs the
// SHA-256 digest first.
func (v View) Put(ctx context.Context, d cas.Digest, r io.Reader) error {
	if err := errors.Join(ctx.Err(), d.Validate()); err != nil {
		return err
	}
	if d.Size > cas.MaxBlobBytes {
		return fmt.Errorf("%w: blob %s has more than %d bytes", cas.ErrTooLarge, d, int64(cas.MaxBlobBytes))
	}
	var held io.ReadWriter = &bytes.Buffer{}
	if d.Size > maxHeldBytes {
		if err := os.MkdirAll(v.table.dir, 0o755); err != nil {
			return fmt.Errorf("receiving a blob: %w", err)
		}
		f, err := os.CreateTemp(v.table.dir, ".new-*")
		if err != nil {
			return fmt.Errorf("receiving a blob: %w", err)
		}
		defer f.Close()
		if err := os.Remove(f.Name()); err != nil { // so that a crash leaves nothing
			return fmt.Errorf("receiving a blob: %w", err)
		}
		held = f
	}
	other, own := blake3.New(), sha256.New()
	n, err := io.Copy(io.MultiWriter(held, other, own), io.LimitReader(r, d.Size+1))
	if err != nil {
		return err
	}
	if got := named(other.Sum(nil), n); got != d {
		return fmt.Errorf("%w: the content hashes to %s, but was sent as %s (BLAKE3)", cas.ErrDigestMismatch, got, d)
	}
	if f, ok := held.(*os.File); ok {
		if _, err := f.Seek(0, io.SeekStart); err != nil {
			return err
		}
	}
	name := cas.OfSum([32]byte(own.Sum(nil)), n)
	if err := v.own.Put(ctx, name, held); err != nil {
		return err
	}
	return v.table.record(ctx, d, name)
}

// readLimited reads a whole blob. It refuses a blob of more than limit bytes.
func readLimited(ctx context.Context, from cas.Store, d cas.Digest, limit int64) ([]byte, error) {
	if d.Size > limit {
		return nil, fmt.Errorf("%w: blob %s has more than %d bytes", cas.ErrTooLarge, d, limit)
	}
	return cas.ReadAll(ctx, from, d)
}
