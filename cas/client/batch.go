package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
)

// batches divides items into groups, each of which is transferred in one call. A large blob gets its own group. Large
// blobs come first, because one that started last would delay the end of the whole transfer.
func batches[T any](items []T, digest func(T) cas.Digest) [][]T {
	var small, large [][]T
	var batch []T
	var cost int64
	for _, item := range items {
		d := digest(item)
		if d.Size > streamBytes {
			large = append(large, []T{item})
			continue
		}
		if cost+cas.BatchCost(d) > cas.MaxBatchBytes || len(batch) == batchBlobs {
			small, batch, cost = append(small, batch), nil, 0
		}
		batch = append(batch, item)
		cost += cas.BatchCost(d)
	}
	if len(batch) > 0 {
		small = append(small, batch)
	}
	return append(large, small...)
}

// Upload implements cas.Uploader.
func (c *Client) Upload(ctx context.Context, blobs []cas.Blob, done func(cas.Digest)) error {
	var mu sync.Mutex
	groups := batches(blobs, func(b cas.Blob) cas.Digest { return b.Digest })
	return cas.Parallel(ctx, calls, groups, func(ctx context.Context, group []cas.Blob) error {
		if err := c.uploadGroup(ctx, group); err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		for _, b := range group {
			done(b.Digest)
		}
		return nil
	})
}

func (c *Client) uploadGroup(ctx context.Context, blobs []cas.Blob) error {
	if blobs[0].Digest.Size > streamBytes {
		return c.sendStream(ctx, blobs[0])
	}
	batch := make([]cas.Content, 0, len(blobs))
	for _, b := range blobs {
		data := make([]byte, b.Digest.Size)
		r, err := b.Open()
		if err == nil {
			err = errors.Join(readAll(b.Digest, r, data), r.Close())
		}
		if err != nil {
			return fmt.Errorf("uploading blob %s: %w", b.Digest, err)
		}
		batch = append(batch, cas.Content{Digest: b.Digest, Data: data})
	}
	return c.sendBatch(ctx, batch)
}

// sendBatch uploads blobs that fit into one message. It retries the blobs for which the server reports a temporary
// failure.
func (c *Client) sendBatch(ctx context.Context, batch []cas.Content) error {
	left := make(map[cas.Digest][]byte, len(batch))
	for _, p := range batch {
		if p.Digest != cas.Empty {
			left[p.Digest] = p.Data
		}
	}
	if len(left) == 0 {
		return nil
	}
	err := c.retry(ctx, func(conn grpc.ClientConnInterface) error {
		q := &repb.BatchUpdateBlobsRequest{InstanceName: c.options.Instance, DigestFunction: repb.DigestFunction_SHA256}
		for d, data := range left {
			q.Requests = append(q.Requests, &repb.BatchUpdateBlobsRequest_Request{Digest: d.Proto(), Data: data})
		}
		a, err := repb.NewContentAddressableStorageClient(conn).BatchUpdateBlobs(ctx, q)
		if err != nil {
			return err
		}
		var failed error
		for _, r := range a.Responses {
			d, err := cas.FromProto(r.Digest)
			if err != nil {
				return fmt.Errorf("the server's response has an invalid blob digest: %w", err)
			}
			if err := status.FromProto(r.Status).Err(); err == nil {
				delete(left, d)
			} else if failed == nil || !isRetryable(err) { // a lasting error replaces one that may pass
				failed = err
			}
		}
		if failed == nil && len(left) > 0 {
			return fmt.Errorf("the server reported no status for %d blobs", len(left))
		}
		return failed
	})
	if err != nil {
		return fmt.Errorf("uploading %d small blobs: %w", len(batch), err)
	}
	return nil
}

// Fetch implements cas.Fetcher.
func (c *Client) Fetch(ctx context.Context, ds []cas.Digest, sink func(cas.Digest, io.Reader) error) error {
	ds = cas.Unique(ds)
	for _, d := range ds {
		if err := d.Validate(); err != nil {
			return err
		}
	}
	groups := batches(ds, func(d cas.Digest) cas.Digest { return d })
	return cas.Parallel(ctx, calls, groups, func(ctx context.Context, group []cas.Digest) error {
		if group[0].Size <= streamBytes {
			return c.fetchBatch(ctx, group, sink)
		}
		r, err := c.Open(ctx, group[0])
		if err != nil {
			return err
		}
		defer r.Close()
		return sink(group[0], r)
	})
}

func (c *Client) fetchBatch(ctx context.Context, ds []cas.Digest, sink func(cas.Digest, io.Reader) error) error {
	left := make(map[cas.Digest]bool, len(ds))
	for _, d := range ds {
		left[d] = true
	}
	if left[cas.Empty] {
		delete(left, cas.Empty)
		if err := deliver(cas.Content{Digest: cas.Empty}, sink); err != nil {
			return err
		}
	}
	for len(left) > 0 { // each round brings one blob at least
		got, err := c.readBatch(ctx, left)
		if err != nil {
			return err
		}
		for _, p := range got {
			if !left[p.Digest] {
				return fmt.Errorf("reading blobs: the server sent %s, which was not requested", p.Digest)
			}
			delete(left, p.Digest)
			if err := deliver(p, sink); err != nil {
				return err
			}
		}
	}
	return nil
}

// readBatch requests the blobs in left with one batch call, and returns the blobs that arrived. The server may return
// only some of them.
func (c *Client) readBatch(ctx context.Context, left map[cas.Digest]bool) ([]cas.Content, error) {
	q := &repb.BatchReadBlobsRequest{InstanceName: c.options.Instance, DigestFunction: repb.DigestFunction_SHA256}
	for d := range left {
		q.Digests = append(q.Digests, d.Proto())
	}
	var got []cas.Content
	err := c.retry(ctx, func(conn grpc.ClientConnInterface) error {
		a, err := repb.NewContentAddressableStorageClient(conn).BatchReadBlobs(ctx, q)
		if err != nil {
			return err
		}
		got = nil
		var later error
		for _, r := range a.Responses {
			d, err := cas.FromProto(r.Digest)
			if err != nil {
				return fmt.Errorf("the server's response has an invalid blob digest: %w", err)
			}
			switch s := status.FromProto(r.Status); {
			case s.Code() == codes.OK:
				got = append(got, cas.Content{Digest: d, Data: r.Data})
			case s.Code() == codes.NotFound:
				return cas.NotFound(d)
			case isRetryable(s.Err()):
				later = s.Err()
			default:
				return s.Err()
			}
		}
		if len(got) == 0 {
			if later == nil {
				return errors.New("the server returned no response for any of the requested blobs")
			}
			return later
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("reading %d small blobs: %w", len(left), err)
	}
	return got, nil
}
