//go:build linux

package frontend

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
)

// slowBatches counts the batch reads on a connection, makes each take a millisecond, and lets a test change the answer.
type slowBatches struct {
	*grpc.ClientConn
	calls  atomic.Int64
	change func(*repb.BatchReadBlobsResponse) error
}

func (s *slowBatches) Invoke(ctx context.Context, method string, q, answer any, opts ...grpc.CallOption) error {
	err := s.ClientConn.Invoke(ctx, method, q, answer, opts...)
	if batch, ok := answer.(*repb.BatchReadBlobsResponse); ok {
		s.calls.Add(1)
		time.Sleep(time.Millisecond)
		if s.change != nil {
			return s.change(batch)
		}
	}
	return err
}

// proxyWith starts a proxy whose farm has these blobs.
func (r *rig) proxyWith(blobs ...string) *slowBatches {
	farm := &slowBatches{ClientConn: r.coordinator(func(*grpc.Server) {})}
	q := new(repb.BatchUpdateBlobsRequest)
	for _, b := range blobs {
		q.Requests = append(q.Requests, &repb.BatchUpdateBlobsRequest_Request{Digest: cas.Of([]byte(b)).Proto(), Data: []byte(b)})
	}
	check(r.T, errorOf(repb.NewContentAddressableStorageClient(farm).BatchUpdateBlobs(r.Context(), q)))
	r.conn = serve(r.T, NewProxy(farm, r.server).Register)
	return farm
}

func (r *rig) download(ctx context.Context, blob string, offset int64) (string, error) {
	return r.stdout(ctx, "blobs/"+cas.Of([]byte(blob)).String(), offset)
}

func TestConcurrentDownloadsOfSmallFilesShareCalls(t *testing.T) {
	onFarm(t, func(r *rig) {
		var files []string
		for i := range 2 * batchReadBlobs {
			files = append(files, fmt.Sprint("file ", i%400)) // some are equal
		}
		farm := r.proxyWith(files...)
		var all sync.WaitGroup
		for i, file := range files {
			all.Go(func() {
				if got, err := r.download(r.Context(), file, int64(i%3)); got != file[i%3:] || err != nil {
					r.Errorf("%q from %d is %q, %v", file, i%3, got, err)
				}
			})
			if i%100 == 0 {
				all.Go(func() {
					wantCode(r.T, "a missing file", errorOf(r.download(r.Context(), "no "+file, 0)), codes.NotFound)
				})
			}
		}
		all.Wait()
		if calls := farm.calls.Load(); calls < 3 || calls > 4 { // the first call may go before the others have joined
			r.Errorf("%d downloads make %d calls, want 3 or 4", len(files), calls)
		}
	})
}

func TestALargeFileIsDownloadedByItself(t *testing.T) {
	onFarm(t, func(r *rig) {
		large := strings.Repeat("x", smallReadBytes+1)
		farm := r.proxyWith(large)
		if got, err := r.download(r.Context(), large, 0); got != large || farm.calls.Load() != 0 {
			r.Errorf("%d bytes in %d batches, %v", len(got), farm.calls.Load(), err)
		}
	})
}

func TestADownloadOutlivesAnotherInItsCall(t *testing.T) {
	onFarm(t, func(r *rig) {
		farm := r.proxyWith("first", "cancelled", "wanted")
		early, cancel := context.WithCancel(r.Context())
		var all sync.WaitGroup
		all.Go(func() { _, _ = r.download(r.Context(), "first", 0) }) // the others wait for its call
		synctest.Wait()
		all.Go(func() { wantCode(r.T, "the cancelled one", errorOf(r.download(early, "cancelled", 0)), codes.Canceled) })
		synctest.Wait()
		all.Go(func() {
			if got, err := r.download(r.Context(), "wanted", 0); got != "wanted" {
				r.Errorf("the other one is %q, %v", got, err)
			}
		})
		synctest.Wait()
		cancel()
		all.Wait()
		if farm.calls.Load() != 2 {
			r.Errorf("%d calls, want 2", farm.calls.Load())
		}
	})
}

func TestABadBatchCostsNoDownload(t *testing.T) {
	for name, change := range map[string]func(*repb.BatchReadBlobsResponse) error{
		"wrong":  func(b *repb.BatchReadBlobsResponse) error { b.Responses[0].Data = []byte("wrong"); return nil },
		"short":  func(b *repb.BatchReadBlobsResponse) error { b.Responses = nil; return nil },
		"failed": func(*repb.BatchReadBlobsResponse) error { return status.Error(codes.Unavailable, "another blob") },
	} {
		onFarm(t, func(r *rig) {
			r.proxyWith("right").change = change
			if got, err := r.download(r.Context(), "right", 0); got != "right" {
				r.Errorf("after a %s batch the file is %q, %v", name, got, err)
			}
		})
	}
}
