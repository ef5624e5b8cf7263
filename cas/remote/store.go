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

// refusableBytes is the largest write that every service that works takes.
const refusableBytes = 4 << 10

// Store is a Service whose failures are *cas.StoreError.
type Store struct {
	service Service
	watch   *health.Watch
	dir     string
}

var _ cas.Batcher = (*Store)(nil)

// New returns the store of a service, which tells watch of its failures. Large uploads wait in dir.
func New(service Service, watch *health.Watch, dir string) *Store { return &Store{service, watch, dir} }

// failed says whose failure an error of the service is. ctx comes from Bound.
func (s *Store) failed(ctx context.Context, err error) error { return s.failedWrite(ctx, 0, err) }

// failedWrite is failed for a write of so many bytes. Services and proxies refuse large ones with all kinds of errors.
func (s *Store) failedWrite(ctx context.Context, bytes int64, err error) error {
	switch {
	case err == nil, errors.Is(err, cas.ErrNotFound):
		return err
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case ended(ctx):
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
	return missing, s.failed(ctx, err)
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
		return nil, s.failed(ctx, err)
	}
	return &download{r, ctx, release, s.watch}, nil
}

// ReadMany implements bulk.Reader for a service that sends many blobs in one answer.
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

// download is a blob on its way from the service.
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

// Put implements cas.Store. It has the whole content before it calls the service, so a slow or
// lying uploader cannot look like a failing store.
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
	return s.failedWrite(ctx, d.Size, s.service.Put(ctx, d, r))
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
	err := s.failedWrite(ctx, total, many.Upload(ctx, right, func(cas.Digest) {}))
	for i := range errs {
		if errs[i] == nil {
			errs[i] = err
		}
	}
	return errs
}

// ended reports whether the deadline of ctx has passed. A service may notice this before ctx does.
func ended(ctx context.Context) bool {
	at, ok := ctx.Deadline()
	return ok && !time.Now().Before(at)
}
