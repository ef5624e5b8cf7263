package fakefarm

import (
	"bytes"
	"context"
	"io"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/internal/reapi/platform"
)

// Store implements cas.Store and pipeline.Store.
type Store struct {
	cas.InProcess
	blobs sync.Map // of []byte, by digest
}

// NewStore makes an empty store.
func NewStore() *Store {
	s := new(Store)
	s.Store = s
	s.Add(nil)
	return s
}

// Add stores a blob.
func (s *Store) Add(raw []byte) cas.Digest {
	s.blobs.Store(cas.Of(raw), raw)
	return cas.Of(raw)
}

// Lose removes a blob.
func (s *Store) Lose(raw []byte) { s.blobs.Delete(cas.Of(raw)) }

// Read returns a blob.
func (s *Store) Read(d cas.Digest) ([]byte, error) {
	if raw, ok := s.blobs.Load(d); ok {
		return raw.([]byte), nil
	}
	return nil, cas.NotFound(d)
}

// Missing implements cas.Store.
func (s *Store) Missing(ctx context.Context, ds []cas.Digest) ([]cas.Digest, error) {
	return cas.Filter(ctx, cas.Unique(ds), func(d cas.Digest) (bool, error) {
		_, has := s.blobs.Load(d)
		return !has, nil
	})
}

// Open implements cas.Store.
func (s *Store) Open(_ context.Context, d cas.Digest) (io.ReadCloser, error) {
	raw, err := s.Read(d)
	return io.NopCloser(bytes.NewReader(raw)), err
}

// Put implements cas.Store.
func (s *Store) Put(_ context.Context, d cas.Digest, r io.Reader) error {
	raw, err := io.ReadAll(cas.Verify(d, r))
	if err == nil {
		s.Add(raw)
	}
	return err
}

// PutAll implements pipeline.Store.
func (s *Store) PutAll(ctx context.Context, blobs map[cas.Digest][]byte) error {
	for d, raw := range blobs {
		if err := s.Put(ctx, d, bytes.NewReader(raw)); err != nil {
			return err
		}
	}
	return nil
}

// Image implements pipeline.Store. There are no images.
func (*Store) Image(_ context.Context, name string) (platform.Image, error) {
	return platform.Image{}, status.Errorf(codes.FailedPrecondition, "the farm has no image %q", name)
}
