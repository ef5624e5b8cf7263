package frontend

import (
	"context"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
)

const (
	// smallReadBytes is the size of the largest blob that is read in a batch. A batch is not compressed.
	smallReadBytes = 16 << 10
	// batchReadBlobs and batchReadBytes limit a batch, because each of its readers waits for all of it.
	batchReadBlobs = 256
	batchReadBytes = 256 << 10
	// batchReadTimeout ends a batch that the farm does not answer.
	batchReadTimeout = 30 * time.Second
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
		// A batch belongs to no reader. All users of a proxy may read the same blobs, those of its account.
		ctx, cancel := context.WithTimeout(context.Background(), batchReadTimeout)
		defer cancel()
		return farm.BatchReadBlobs(ctx, &repb.BatchReadBlobsRequest{Digests: ds})
	}
	return s
}

// read serves a ByteStream read if its blob is small, and is named by SHA-256 in the farm's main store. It leaves
// the read to the caller if the batch has no answer for the blob.
func (s *smallReads) read(d download) (taken bool, err error) {
	digest := d.blob.Digest
	if !inMainStore(d.blob) || digest.Size > smallReadBytes {
		return false, nil
	}
	call, at := s.batches.Join([]*repb.Digest{digest.Proto()}, int(digest.Size))
	batch, err := call.Wait(d.to.Context())
	if err != nil || at >= len(batch.Responses) {
		return false, nil // one blob can fail the whole batch
	}
	blob := batch.Responses[at] // a coordinator answers in the order of the request
	if blob.Status.GetCode() != int32(codes.OK) {
		return true, status.ErrorProto(blob.Status)
	}
	if cas.Of(blob.Data) != digest {
		return false, nil
	}
	return true, d.send(blob.Data)
}
