package remote

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"

	"gavel/cas"
	"gavel/cas/health"
)

// Service is a client of another service's store. Store calls it with valid digests of blobs that
// are not empty. The reader that Put gets has the right content, and can seek.
type Service interface {
	cas.Store
	io.Closer
}

// maxHeldBytes is the largest blob that waits in memory for its upload. A larger one waits in a file.
const maxHeldBytes = 1 << 20

// refusableBytes is the largest write that every working service accepts. The failure of a larger write does not prove
// that the service is broken.
const refusableBytes = 4 << 10

// Store adapts a Service to cas.Store. It reports the service's failures as *cas.StoreError.
type Store struct {
	service Service
	watch   *health.Watch
	dir     string
}

var _ cas.Batcher = (*Store)(nil)

// New returns a Store for a service. The Store reports the service's failures to watch, and buffers large uploads in
// dir.
func New(service Service, watch *health.Watch, dir string) *Store { return &Store{service, watch, dir} }

// classifyError converts an error of the service. If ctx has ended, it returns the cause. Any other error except
// cas.ErrNotFound is recorded as a failure of the store. ctx must come from Watch.Bound.
func (s *Store) classifyError(ctx context.Context, err error) error {
	return s.classifyWriteError(ctx, 0, err)
}

// classifyWriteError is like classifyError, for a write of the given size. A failed large write does not mark the store as
// broken, because services and proxies refuse large writes with all kinds of errors.
func (s *Store) classifyWriteError(ctx context.Context, bytes int64, err error) error {
	switch {
	case err == nil, errors.Is(err, cas.ErrNotFound):
		return err
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case deadlinePassed(ctx):
		return context.DeadlineExceeded
	case bytes > refusableBytes:
		return s.watch.Refused(err)
	}
	return s.watch.Failed(err)
}

// Missing implements cas.Store.
func (s *Store) Missing(ctx context.Context, ds []cas.Digest) ([]cas.Digest, error) {
	ds = slices.DeleteFunc(cas.Unique(ds), func(d cas.Digest) bool { return d == cas.Empty })
	for _, d := range ds {
		if err := d.Validate(); err != nil {
			return nil, err
		}
	}
	ctx, release := s.watch.Bound(ctx)
	defer release()
	missing, err := s.service.Missing(ctx, ds)
	return missing, s.classifyError(ctx, err)
}

// Open implements cas.Store.
func (s *Store) Open(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	if err := d.Validate(); err != nil {
		return nil, err
	}
	if d == cas.Empty {
		return io.NopCloser(bytes.NewReader(nil)), nil
	}
	ctx, release := s.watch.Bound(ctx)
	r, err := s.service.Open(ctx, d)
	if err != nil {
		defer release()
		return nil, s.classifyError(ctx, err)
	}
	return &download{r, ctx, release, s.watch}, nil
}

// ReadMany implements cas.BulkReader for a service that sends many blobs in one answer.
func (s *Store) ReadMany(ctx context.Context, ds []cas.Digest) map[cas.Digest][]byte {
	many, ok := s.service.(cas.Fetcher)
	if !ok {
		return nil
	}
	ctx, release := s.watch.Bound(ctx)
	defer release()
	var mu sync.Mutex
	found := make(map[cas.Digest][]byte, len(ds))
	_ = many.Fetch(ctx, ds, func(d cas.Digest, r io.Reader) error {
		content, err := io.ReadAll(r)
		if err == nil {
			mu.Lock()
			defer mu.Unlock()
			found[d] = content
		}
		return err
	})
	return found
}

// download reads a blob from the service.
type download struct {
	from    io.ReadCloser
	ctx     context.Context
	release func()
	watch   *health.Watch
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.from.Read(p)
	switch {
	case err == nil, err == io.EOF, errors.Is(err, cas.ErrNotFound):
		return n, err
	case d.ctx.Err() != nil:
		return n, context.Cause(d.ctx)
	}
	// This is not noted as trouble, because a service also ends the download of a slow reader.
	return n, d.watch.Named(err)
}

func (d *download) Close() error {
	defer d.release()
	return d.from.Close()
}

// Put implements cas.Store. It receives the whole content before it calls the service, so that a slow or dishonest
// uploader cannot make the store look broken.
func (s *Store) Put(ctx context.Context, d cas.Digest, r io.Reader) error {
	if err := d.Validate(); err != nil {
		return err
	}
	if d.Size > cas.MaxBlobBytes {
		return fmt.Errorf("blob %s: %w: the limit is %d bytes", d, cas.ErrTooLarge, int64(cas.MaxBlobBytes))
	}
	if d.Size <= maxHeldBytes {
		content, err := io.ReadAll(cas.Verify(d, r))
		if err != nil || d == cas.Empty {
			return err
		}
		return s.send(ctx, d, bytes.NewReader(content))
	}
	f, err := os.CreateTemp(s.dir, ".upload-*")
	if err == nil {
		defer f.Close()
		err = os.Remove(f.Name()) // so that a crash leaves nothing
	}
	if err == nil {
		_, err = io.Copy(f, cas.Verify(d, r))
	}
	if err != nil {
		if _, ofDisk := errors.AsType[*fs.PathError](err); ofDisk {
			err = fmt.Errorf("the coordinator's own disk cannot buffer the upload: %w", err)
		}
		return s.watch.OfFiles(err)
	}
	return s.send(ctx, d, io.NewSectionReader(f, 0, d.Size))
}

func (s *Store) send(ctx context.Context, d cas.Digest, r io.ReadSeeker) error {
	ctx, release := s.watch.Bound(ctx)
	defer release()
	return s.classifyWriteError(ctx, d.Size, s.service.Put(ctx, d, r))
}

// PutAll implements cas.Batcher.
func (s *Store) PutAll(ctx context.Context, blobs []cas.Content) []error {
	many, ok := s.service.(cas.Uploader)
	if !ok {
		return cas.PutEach(ctx, s, blobs)
	}
	errs := make([]error, len(blobs))
	var right []cas.Blob
	var total int64
	for i, b := range blobs {
		if got := cas.Of(b.Data); got != b.Digest {
			errs[i] = cas.Mismatch(b.Digest, "its digest is "+got.String())
			continue
		}
		total += b.Digest.Size
		right = append(right, cas.Blob{Digest: b.Digest, Open: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(b.Data)), nil }})
	}
	ctx, release := s.watch.Bound(ctx)
	defer release()
	err := s.classifyWriteError(ctx, total, many.Upload(ctx, right, func(cas.Digest) {}))
	for i := range errs {
		if errs[i] == nil {
			errs[i] = err
		}
	}
	return errs
}

// deadlinePassed reports whether the deadline of ctx has passed. A service may notice this before ctx does.
func deadlinePassed(ctx context.Context) bool {
	at, ok := ctx.Deadline()
	return ok && !time.Now().Before(at)
}
