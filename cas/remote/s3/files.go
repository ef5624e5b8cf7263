package s3

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"path"

	"github.com/minio/minio-go/v7"
)

// PutFile writes an object that is not a blob. The name is relative to the bucket's prefix. Sweep never removes such
// objects.
func (b *bucket) PutFile(ctx context.Context, name string, content io.Reader, size int64) error {
	return b.put(ctx, path.Join(b.at.Path, name), content, size)
}

// ReadFile returns n bytes of an object that PutFile wrote, or fewer at the object's end. The error wraps
// fs.ErrNotExist if the bucket exists but the object does not.
func (b *bucket) ReadFile(ctx context.Context, name string, offset, n int64) ([]byte, error) {
	var part minio.GetObjectOptions
	if err := part.SetRange(offset, offset+n-1); err != nil {
		return nil, err
	}
	body, _, err := b.get(ctx, path.Join(b.at.Path, name), part)
	switch {
	case body == nil && err == nil:
		return nil, fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	case minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable:
		return nil, nil
	case err != nil:
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(io.LimitReader(body, n))
}
