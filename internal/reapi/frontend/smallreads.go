package frontend

import (
	"context"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	"gavel/cas"
)

const (
	// smallReadBytes is the size of the largest blob that is read in a batch. A batch is not compressed.
	smallReadBytes = 16 << 10
	// batchReadBlobs and batchReadBytes limit a batch, because each of its readers waits for all of it.
	batchReadBlobs = 256
	batchReadBytes = 256 << 10
	// batchReadTimeout ends a batch that the farm does not answer.
	batchReadTimeout = 5 * time.Minute
)

// smallReads fetches the small blobs of concurrent downloads in one call. Bazel downloads each file of an output
// directory by a call of its own, and such a call costs the proxy and the coordinator more than the file does.
type smallReads struct {
	batches cas.Merger[*repb.Digest, *repb.BatchReadBlobsResponse]
}

func newSmallReads(farm repb.ContentAddressableStorageClient) *smallReads {
	s := new(smallReads)
	s.batches.MaxItems, s.batches.MaxBytes = batchReadBlobs, batchReadBytes
	s.batches.Run = func(ds []*repb.Digest) (*repb.BatchReadBlobsResponse, error) {
		ctx, cancel := context.WithTimeout(context.Background(), batchReadTimeout) // it outlives a reader that gives up
		defer cancel()
		batch, err := farm.BatchReadBlobs(ctx, &repb.BatchReadBlobsRequest{Digests: ds})
		if err == nil && len(batch.Responses) != len(ds) {
			err = status.Errorf(codes.Internal, "the farm returned %d answers for %d blobs", len(batch.Responses), len(ds))
		}
		return batch, err
	}
	return s
}

// read serves a ByteStream read if its blob is small, and is named by SHA-256 in the farm's main store.
func (s *smallReads) read(q *bspb.ReadRequest, to bspb.ByteStream_ReadServer) (taken bool, err error) {
	name, zstd := cas.PlainName(q.ResourceName)
	r, err := cas.ParseReadName(name)
	if err != nil || r.Blake3 || r.Instance == api.ImagesInstance || r.Digest.Size > smallReadBytes {
		return false, nil // the farm explains an invalid name
	}
	call, at := s.batches.Join([]*repb.Digest{r.Digest.Proto()}, int(r.Digest.Size))
	batch, err := call.Wait(to.Context())
	if err != nil {
		return true, err
	}
	blob := batch.Responses[at] // a coordinator answers in the order of the request
	if err := status.ErrorProto(blob.Status); err != nil {
		return true, err
	}
	if cas.Of(blob.Data) != r.Digest {
		return true, status.Errorf(codes.DataLoss, "the farm returned other content for blob %s", r.Digest)
	}
	return true, sendBlob(q, to, r.Digest, blob.Data, zstd)
}
