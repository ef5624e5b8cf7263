package frontend

import (
	"context"
	"errors"
	"sync"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/internal/base/caches"
	"gavel/internal/protocol/sideoutputs"
	"gavel/internal/reapi/pipeline"
)

// maxSealed limits how many encrypted streams a proxy remembers. Clients read a stream right after they get its result.
const maxSealed = 1 << 16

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
func (s *sealedStreams) read(d download) (taken bool, err error) {
	open, known := s.all().Get(d.blob.Digest)
	if !known {
		return false, nil
	}
	plain, err := open(d.to.Context())
	if errors.Is(err, sideoutputs.ErrGarbled) { // the worker may have falsely given this stream another blob's digest, so let the farm serve the read
		s.all().Remove(d.blob.Digest)
		return false, nil
	}
	if err != nil {
		return true, err
	}
	return true, d.send(plain)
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
