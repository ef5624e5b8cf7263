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

// PutFile writes an object that is no blob, by its name below the prefix. Sweep never removes it.
func (b *bucket) PutFile(ctx context.Context, name string, content io.Reader, size int64) error {
	return b.put(ctx, path.Join(b.at.Path, name), content, size)
}

// ReadFile returns n bytes of such an object, or fewer at its end. The error wraps fs.ErrNotExist if the
// bucket is there and lacks the object.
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
