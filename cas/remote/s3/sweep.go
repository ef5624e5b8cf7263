package s3

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"gavel/cas"
)

// Sweep removes the blobs that no coordinator has used since the time `before`. A blob stays if the callback `keep`
// returns true for its hash, and that counts as a use. Objects that are not blobs stay too.
//
// BUG(sweep): A blob is lost if it is used between Sweep's last check and the removal, after being unused for the whole
// retention time. The last use is recorded in a second object, and S3 cannot remove one object on the condition that
// another is unchanged. The next read or listing finds the blob missing.
func (b *bucket) Sweep(ctx context.Context, before time.Time, keep func(hash string) bool) (blobs int, bytes int64, err error) {
	if b.recordUse == 0 {
		return 0, 0, errors.New("sweeping the bucket: the store does not track blob use, so it cannot find unused blobs")
	}
	used := map[string]bool{} // one listing saves a request for each old blob that is in use
	if !before.IsZero() {
		for o := range b.client.ListObjectsIter(ctx, b.at.Host, minio.ListObjectsOptions{Prefix: b.use(""), Recursive: true}) {
			if o.Err == nil && !o.LastModified.Before(before) {
				used[strings.TrimPrefix(o.Key, b.use(""))] = true
			}
		}
	}
	for o := range b.client.ListObjectsIter(ctx, b.at.Host, minio.ListObjectsOptions{Prefix: b.blob(""), Recursive: true}) {
		hash, err := strings.TrimPrefix(o.Key, b.blob("")), o.Err
		switch {
		case err != nil, cas.Digest{Hash: hash, Size: o.Size}.Validate() != nil:
		case keep(hash):
			b.recordAccess(ctx, hash, o.LastModified)
		case o.LastModified.Before(before) && !used[hash]:
			var gone bool
			if gone, err = b.sweep(ctx, hash, before); gone {
				blobs, bytes = blobs+1, bytes+o.Size
			}
		}
		if err != nil {
			return blobs, bytes, fmt.Errorf("sweeping the store %s: %w", b.at, err)
		}
	}
	return blobs, bytes, ctx.Err()
}

// HasBlobs reports whether the bucket has any blob.
func (b *bucket) HasBlobs(ctx context.Context) (bool, error) {
	for o := range b.client.ListObjectsIter(ctx, b.at.Host, minio.ListObjectsOptions{Prefix: b.blob(""), Recursive: true}) {
		if o.Err != nil {
			return false, fmt.Errorf("listing the store %s: %w", b.at, classifyError(o.Err))
		}
		if (cas.Digest{Hash: strings.TrimPrefix(o.Key, b.blob("")), Size: o.Size}).Validate() == nil {
			return true, nil
		}
	}
	return false, ctx.Err()
}

// Size adds up the sizes of the blobs. It lists the whole bucket.
func (b *bucket) Size(ctx context.Context) (bytes int64, err error) {
	for o := range b.client.ListObjectsIter(ctx, b.at.Host, minio.ListObjectsOptions{Prefix: b.blob(""), Recursive: true}) {
		if o.Err != nil {
			return 0, fmt.Errorf("listing the store %s: %w", b.at, o.Err)
		}
		bytes += o.Size
	}
	return bytes, ctx.Err()
}

// sweep removes one blob, unless it was used or rewritten since `before`.
func (b *bucket) sweep(ctx context.Context, hash string, before time.Time) (gone bool, err error) {
	for _, object := range []string{b.use(hash), b.blob(hash)} {
		if info, err := b.stat(ctx, object); err != nil || !info.LastModified.Before(before) {
			return false, err
		}
	}
	if err := b.remove(ctx, b.blob(hash)); err != nil {
		return false, err
	}
	return true, b.remove(ctx, b.use(hash))
}
