package history

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"
)

// Bucket keeps old bundles. A bucket of cas/remote/s3 implements it.
type Bucket interface {
	// PutFile returns when the object is durable.
	PutFile(ctx context.Context, name string, content io.Reader, size int64) error
	// ReadFile returns n bytes of an object, or fewer at its end. The error wraps fs.ErrNotExist if the
	// bucket is there and lacks the object.
	ReadFile(ctx context.Context, name string, offset, n int64) ([]byte, error)
}

// ErrBucket says that the bucket of a bundle is unknown or does not answer. The bundle may be whole.
var ErrBucket = errors.New("its bucket cannot be used")

// object returns the name of a bundle in the bucket. It has the checksum, so coordinators with equal bundles
// share an object, and a farm that was restored or recovered overwrites none with other content.
func (b *bundle) object() string {
	return fmt.Sprintf("%s-%x%s", strings.TrimSuffix(Path(b.n), bundleSuffix), b.sum[:16], bundleSuffix)
}

func (d *Dir) download(ctx context.Context, b *bundle, offset, n int64) ([]byte, error) {
	if d.bucket == nil {
		return nil, fmt.Errorf("%w: the file has moved to the object %s. Read the log from a running coordinator that has \"history_store\", or copy that object over the file", ErrBucket, b.object())
	}
	if n == 0 {
		return nil, nil // S3 has no empty range
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	raw, err := d.bucket.ReadFile(ctx, b.object(), offset, n)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, damaged("its object %s is missing from the bucket", b.object())
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBucket, err)
	}
	return raw, nil
}

// Upload copies the bundle of range n to the bucket and reads it back, if it is on this machine, has its whole
// range and was written before a time. Then drop removes its blocks from this machine; otherwise drop is nil.
// Upload may run beside Pack, but drop must not.
func (d *Dir) Upload(ctx context.Context, n uint64, before time.Time) (drop func() error, err error) {
	b, err := d.open(n, false)
	if err != nil {
		return nil, about(n, err)
	}
	defer b.close()
	if d.bucket == nil || b.moved || b.bytes == 0 || b.end%RangeLeaves != 0 || !b.info.ModTime().Before(before) {
		return nil, nil
	}
	// Another coordinator may depend on the same object, which a damaged copy must not replace.
	if err := d.check(ctx, b, nil); err != nil {
		return nil, about(n, err)
	}
	ctx, cancel := context.WithTimeout(ctx, uploadTimeout)
	defer cancel()
	if err := d.bucket.PutFile(ctx, b.object(), io.NewSectionReader(b.file, 0, b.info.Size()), b.info.Size()); err != nil {
		return nil, about(n, fmt.Errorf("%w: %w", ErrBucket, err))
	}
	b.moved = true
	if err := d.check(ctx, b, nil); err != nil {
		return nil, about(n, fmt.Errorf("%w: the data that was read back differs from the upload: %v", ErrBucket, err))
	}
	// A crash before drop leaves the bundle in both places, and it is uploaded again.
	return func() error {
		return about(n, d.write(Path(n), func(w io.Writer) error { _, err := w.Write(b.tail(b.end)); return err }))
	}, nil
}

// Moved reports whether the blocks of range n are only in the bucket.
func (d *Dir) Moved(n uint64) bool {
	b, err := d.open(n, true)
	if err != nil {
		return false
	}
	b.close()
	return b.moved
}

// AnyMoved reports whether a reader of the whole log needs the bucket.
func (d *Dir) AnyMoved() bool {
	folders, _ := d.folders() // the reader meets these errors too
	for _, folder := range folders {
		if ranges, _ := d.ranges(folder); slices.ContainsFunc(ranges, d.Moved) {
			return true
		}
	}
	return false
}
