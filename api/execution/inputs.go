package execution

import (
	"bytes"
	"context"
	"io"
	"sync"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/cas/client"
)

// directories fetches directories, and remembers them.
type directories struct {
	store *client.Client

	mu    sync.Mutex // guards what follows
	known map[cas.Digest][]byte
	bytes int64
}

// Fetch implements cas.Fetcher.
func (f *directories) Fetch(ctx context.Context, ds []cas.Digest, sink func(cas.Digest, io.Reader) error) error {
	var unknown []cas.Digest
	for _, d := range cas.Unique(ds) {
		f.mu.Lock()
		raw, ok := f.known[d]
		f.mu.Unlock()
		if !ok {
			unknown = append(unknown, d)
		} else if err := sink(d, bytes.NewReader(raw)); err != nil {
			return err
		}
	}
	return f.store.Fetch(ctx, unknown, func(d cas.Digest, r io.Reader) error {
		raw, err := io.ReadAll(r)
		if err != nil {
			return err
		}
		f.remember(d, raw)
		return sink(d, bytes.NewReader(raw))
	})
}

func (f *directories) remember(d cas.Digest, raw []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.bytes += int64(len(raw)); f.bytes > maxKnownDirectories || f.known == nil {
		f.known, f.bytes = map[cas.Digest][]byte{}, int64(len(raw)) // to fetch them again is cheap
	}
	f.known[d] = raw
}

// read returns a small blob.
func (s *Server) read(ctx context.Context, d cas.Digest, limit int64) ([]byte, error) {
	if d.Size > limit {
		return nil, status.Errorf(codes.InvalidArgument, "blob %s is larger than %d bytes", d, limit)
	}
	if s.config.Near != nil {
		if raw, err := cas.ReadAll(ctx, s.config.Near, d); err == nil {
			return raw, nil
		}
	}
	var raw []byte
	err := s.store.Fetch(ctx, []cas.Digest{d}, func(_ cas.Digest, r io.Reader) (err error) {
		raw, err = io.ReadAll(r)
		return err
	})
	return raw, err
}

// Missing tells a client which blobs it must upload, in the form that REAPI prescribes. Of very many it
// names the first.
func Missing(blake3 bool, ds ...cas.Digest) error {
	detail := &errdetails.PreconditionFailure{}
	for _, d := range ds[:min(len(ds), maxMissingNamed)] {
		detail.Violations = append(detail.Violations, &errdetails.PreconditionFailure_Violation{Type: "MISSING", Subject: cas.Resource{Blake3: blake3, Digest: d}.String()})
	}
	text := "an input of the action is not in the store: " + ds[0].String()
	s, err := status.New(codes.FailedPrecondition, text).WithDetails(detail)
	if err != nil {
		return status.Error(codes.FailedPrecondition, text)
	}
	return s.Err()
}
