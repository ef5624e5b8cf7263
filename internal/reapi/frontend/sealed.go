package frontend

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/cas/compression"
	"gavel/internal/base/caches"
	"gavel/internal/protocol/sideoutputs"
	"gavel/internal/reapi/pipeline"
)

const (
	// maxSealed limits how many encrypted streams a proxy remembers. Clients read a stream right after they get its result.
	maxSealed = 1 << 16
	// sealedChunkBytes is the maximum size of the data in one ByteStream message.
	sealedChunkBytes = 1 << 20
)

// sealedStreams tracks the stdout and stderr streams that the farm stores only in encrypted form. A proxy has the key, so it
// serves the plain text under the digests that its clients received. The zero value is empty.
type sealedStreams struct {
	once    sync.Once
	openers caches.LRU[cas.Digest, pipeline.Opener]
}

func (s *sealedStreams) all() caches.LRU[cas.Digest, pipeline.Opener] {
	s.once.Do(func() { s.openers = caches.NewLRU[cas.Digest, pipeline.Opener](maxSealed) })
	return s.openers
}

// read serves a ByteStream read if the requested blob is a known encrypted stream. If taken is false, the caller must serve the read.
func (s *sealedStreams) read(q *bspb.ReadRequest, to bspb.ByteStream_ReadServer) (taken bool, err error) {
	name, zstd := cas.PlainName(q.ResourceName)
	resource, err := cas.ParseReadName(name)
	open, known := s.all().Get(resource.Digest)
	if err != nil || !known {
		return false, nil
	}
	plain, err := open(to.Context())
	if errors.Is(err, sideoutputs.ErrGarbled) { // the worker may have falsely given this stream another blob's digest, so let the farm serve the read
		s.all().Remove(resource.Digest)
		return false, nil
	}
	if err != nil {
		return true, err
	}
	return true, sendBlob(q, to, resource.Digest, plain, zstd)
}

func sendBlob(q *bspb.ReadRequest, to bspb.ByteStream_ReadServer, d cas.Digest, plain []byte, zstd bool) error {
	if q.ReadOffset < 0 || q.ReadOffset > d.Size {
		return status.Errorf(codes.OutOfRange, "the offset %d lies outside blob %s", q.ReadOffset, d)
	}
	if q.ReadLimit < 0 || zstd && q.ReadLimit != 0 {
		return status.Errorf(codes.InvalidArgument, "the read limit is %d, want 0 or more (exactly 0 in a compressed read)", q.ReadLimit)
	}
	plain = plain[q.ReadOffset:]
	if q.ReadLimit > 0 {
		plain = plain[:min(q.ReadLimit, int64(len(plain)))]
	}
	var from io.Reader = bytes.NewReader(plain)
	if zstd {
		from = compression.Pack(from)
	}
	for {
		chunk, err := io.ReadAll(io.LimitReader(from, sealedChunkBytes))
		if err == nil && len(chunk) > 0 {
			err = to.Send(&bspb.ReadResponse{Data: chunk})
		}
		if err != nil || len(chunk) < sealedChunkBytes {
			return err
		}
	}
}

// fill adds the decrypted streams to a batch response, in place of the farm's NOT_FOUND for them.
func (s *sealedStreams) fill(ctx context.Context, batch *repb.BatchReadBlobsResponse) {
	for _, r := range batch.GetResponses() {
		if r.Status.GetCode() != int32(codes.NotFound) {
			continue
		}
		if open, known := s.all().Get(cas.Digest{Hash: r.Digest.GetHash(), Size: r.Digest.GetSizeBytes()}); known {
			plain, err := open(ctx)
			r.Data, r.Status = plain, status.New(codes.OK, "").Proto()
			if err != nil {
				r.Status = statusOf(err).Proto()
			}
		}
	}
}
