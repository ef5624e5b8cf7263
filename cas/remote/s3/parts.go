package s3

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"gavel/cas"
)

// noSuchUpload is S3's error code for a multipart upload that has ended, or that another coordinator has removed.
const noSuchUpload = "NoSuchUpload"

// RemoveBroken removes the unfinished multipart uploads of blobs that began before the given time. A crash or a
// cancelled call leaves their parts behind. The service bills these parts although no object listing shows them.
func (b *bucket) RemoveBroken(ctx context.Context, before time.Time) (uploads int, err error) {
	core := minio.Core{Client: b.client}
	var page minio.ListMultipartUploadsResult
	var old []minio.ObjectMultipartInfo // removed afterwards, because the next page begins at an upload of this one
	for more := true; more; more = page.IsTruncated && len(page.Uploads) > 0 {
		if page, err = core.ListMultipartUploads(ctx, b.at.Host, b.blob(""), page.NextKeyMarker, page.NextUploadIDMarker, "", 0); err != nil {
			return 0, fmt.Errorf("listing the unfinished uploads of the store %s: %w", b.at, err)
		}
		for _, u := range page.Uploads {
			hash, ours := strings.CutPrefix(u.Key, b.blob(""))
			if ours && (cas.Digest{Hash: hash, Size: 1}).Validate() == nil && !u.Initiated.IsZero() && u.Initiated.Before(before) {
				old = append(old, u)
			}
		}
	}
	for _, u := range old {
		err := core.AbortMultipartUpload(ctx, b.at.Host, u.Key, u.UploadID)
		if err == nil {
			uploads++
		} else if minio.ToErrorResponse(err).Code != noSuchUpload {
			return uploads, fmt.Errorf("removing an unfinished upload from the store %s: %w", b.at, err)
		}
	}
	return uploads, nil
}
