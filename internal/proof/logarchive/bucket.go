package logarchive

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

// Bucket is the object storage to which old bundles are moved. Package cas/remote/s3 has an implementation.
type Bucket interface {
	// PutFile uploads an object, and returns once the object is stored durably.
	PutFile(ctx context.Context, name string, content io.Reader, size int64) error
	// ReadFile returns n bytes of an object, or fewer if the object ends earlier. The error wraps fs.ErrNotExist if the
	// bucket exists but the object does not.
	ReadFile(ctx context.Context, name string, offset, n int64) ([]byte, error)
}

// ErrBucket means that the bucket which stores a bundle is unknown or does not respond. The bundle itself may be
// intact.
var ErrBucket = errors.New("its bucket cannot be used")

// objectName returns the bundle's name in the bucket. The name includes the bundle's checksum, so coordinators with
// identical bundles share one object. For the same reason, a restored or recovered farm never overwrites an object with
// different content.
func (b *bundle) objectName() string {
	return fmt.Sprintf("%s-%x%s", strings.TrimSuffix(Path(b.n), bundleSuffix), b.sum[:16], bundleSuffix)
}

func (d *Dir) download(ctx context.Context, b *bundle, offset, n int64) ([]byte, error) {
	if d.bucket == nil {
		return nil, fmt.Errorf("%w: the file has moved to the object %s. Read the log from a running coordinator that has \"history_store\", or copy that object over the file", ErrBucket, b.objectName())
	}
	if n == 0 {
		return nil, nil // S3 has no empty range
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	raw, err := d.bucket.ReadFile(ctx, b.objectName(), offset, n)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, damaged("its object %s is missing from the bucket", b.objectName())
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBucket, err)
	}
	return raw, nil
}

// Upload copies the bundle of range n to the bucket, and reads it back to verify the copy. It returns a function drop
// that removes the bundle's blocks from this machine.
//
// Upload does nothing and returns a nil drop if d has no bucket. It also does so unless the bundle's blocks are on this
// machine, cover the whole range, and were written before the given time. Upload may run concurrently with Pack, but
// drop must not.
func (d *Dir) Upload(ctx context.Context, n uint64, before time.Time) (drop func() error, err error) {
	b, err := d.open(n, false)
	if err != nil {
		return nil, wrapBundleError(n, err)
	}
	defer b.close()
	if d.bucket == nil || b.moved || b.bytes == 0 || b.end%RangeLeaves != 0 || !b.info.ModTime().Before(before) {
		return nil, nil
	}
	// Another coordinator may depend on the same object, which a damaged copy must not replace.
	if err := d.check(ctx, b, nil); err != nil {
		return nil, wrapBundleError(n, err)
	}
	ctx, cancel := context.WithTimeout(ctx, uploadTimeout)
	defer cancel()
	if err := d.bucket.PutFile(ctx, b.objectName(), io.NewSectionReader(b.file, 0, b.info.Size()), b.info.Size()); err != nil {
		return nil, wrapBundleError(n, fmt.Errorf("%w: %w", ErrBucket, err))
	}
	b.moved = true
	if err := d.check(ctx, b, nil); err != nil {
		return nil, wrapBundleError(n, fmt.Errorf("%w: the data that was read back differs from the upload: %v", ErrBucket, err))
	}
	// A crash before drop leaves the bundle in both places, and it is uploaded again.
	return func() error {
		return wrapBundleError(n, d.write(Path(n), func(w io.Writer) error { _, err := w.Write(b.tail(b.end)); return err }))
	}, nil
}

// Moved reports whether the blocks of the bundle of range n are stored only in the bucket, and not on this machine.
func (d *Dir) Moved(n uint64) bool {
	b, err := d.open(n, true)
	if err != nil {
		return false
	}
	b.close()
	return b.moved
}

// AnyMoved reports whether any bundle has moved to the bucket. If so, reading the whole log requires the bucket.
func (d *Dir) AnyMoved() bool {
	folders, _ := d.folders() // the reader meets these errors too
	for _, folder := range folders {
		if ranges, _ := d.ranges(folder); slices.ContainsFunc(ranges, d.Moved) {
			return true
		}
	}
	return false
}
