package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/internal/base/retry"
)

// Options adjust a Client. Zero fields mean the defaults.
type Options struct {
	Instance string // REAPI instance name
	Attempts int    // of one call, the first included; DefaultAttempts
	// Wait pauses before retry n, where 1 is the first retry. The default pause doubles from 50 ms to 3 s, and ends early
	// when ctx ends.
	Wait func(ctx context.Context, n int) error
	// Outage, if set, makes calls keep retrying while no server answers, or while the servers report that their store is
	// full or not working. A transfer then goes on where it broke off. Outage is called with the reason when a call begins to wait.
	Outage func(error)
}

// Client talks to servers that share one store, preferring the one that
// answered last. It is safe for concurrent use.
type Client struct {
	conns   []grpc.ClientConnInterface
	options Options
	at      atomic.Uint32 // index of the connection to use, modulo len(conns)
	offers  sync.Map      // what each server said of compression: offer by connection
}

var (
	_ cas.Store    = (*Client)(nil)
	_ cas.Uploader = (*Client)(nil)
	_ cas.Fetcher  = (*Client)(nil)
)

// New returns a client of the servers at conns, which must not be empty. The caller remains responsible for closing the
// connections.
func New(conns []grpc.ClientConnInterface, o Options) (*Client, error) {
	if len(conns) == 0 {
		return nil, errors.New("blob client needs at least one connection")
	}
	if o.Attempts == 0 {
		o.Attempts = DefaultAttempts
	}
	if o.Wait == nil {
		o.Wait = pause
	}
	return &Client{conns: conns, options: o}, nil
}

func pause(ctx context.Context, n int) error {
	if !retry.Pause(ctx, min(firstWait<<min(n-1, 10), maxWait)) {
		return ctx.Err()
	}
	return nil
}

// retry calls do until it succeeds, fails permanently, or has used up its attempts. Each retry goes to the next server.
func (c *Client) retry(ctx context.Context, do func(grpc.ClientConnInterface) error) error {
	for n, waited := 1, 0; ; n++ {
		at := c.at.Load()
		err := do(c.conns[int(at)%len(c.conns)])
		repeat := n
		switch {
		case c.options.Outage != nil && (cas.StoreFailed(err) || isUnanswered(err) && ctx.Err() == nil):
			if waited++; waited == 1 {
				c.options.Outage(err)
			}
			repeat, n = waited, 0 // an outage uses up no attempts
		case err == nil || ctx.Err() != nil || !isRetryable(err):
			return translate(err)
		case n == c.options.Attempts && cas.StoreFailed(err):
			return err
		case n == c.options.Attempts:
			return fmt.Errorf("no server answered in %d attempts; check the address and that the farm is up: %w", n, err)
		}
		c.at.CompareAndSwap(at, at+1) // unless another call already moved on
		if err := c.options.Wait(ctx, repeat); err != nil {
			return err
		}
	}
}

// isRetryable reports whether another attempt may succeed after err. An Internal status or a digest mismatch is
// permanent.
func isRetryable(err error) bool {
	return status.Code(err) == codes.Unavailable
}

// isUnanswered reports whether a connection has given up on reaching a server.
func isUnanswered(err error) bool {
	return status.Code(err) == codes.DeadlineExceeded
}

// translate converts a server's gRPC status to the matching error of package cas or context. Other errors are returned
// unchanged.
func translate(err error) error {
	if cas.StoreFailed(err) {
		return err
	}
	switch status.Code(err) {
	case codes.OK:
		return nil
	case codes.NotFound:
		return fmt.Errorf("%w: the server says %q", cas.ErrNotFound, status.Convert(err).Message())
	case codes.Canceled:
		return errors.Join(context.Canceled, err)
	case codes.DeadlineExceeded:
		return errors.Join(context.DeadlineExceeded, err)
	}
	return err
}

// Missing implements cas.Store and cas.Uploader.
func (c *Client) Missing(ctx context.Context, ds []cas.Digest) ([]cas.Digest, error) {
	ds = cas.Unique(ds)
	var mu sync.Mutex
	gone := make(map[cas.Digest]bool, len(ds)) // has a key for each digest that is asked for
	for _, d := range ds {
		gone[d] = false
	}
	err := cas.Parallel(ctx, calls, slices.Collect(slices.Chunk(ds, missingPerCall)), func(ctx context.Context, part []cas.Digest) error {
		q := &repb.FindMissingBlobsRequest{InstanceName: c.options.Instance, DigestFunction: repb.DigestFunction_SHA256}
		for _, d := range part {
			q.BlobDigests = append(q.BlobDigests, d.Proto())
		}
		var a *repb.FindMissingBlobsResponse
		err := c.retry(ctx, func(conn grpc.ClientConnInterface) (err error) {
			a, err = repb.NewContentAddressableStorageClient(conn).FindMissingBlobs(ctx, q)
			return err
		})
		mu.Lock()
		defer mu.Unlock()
		for _, p := range a.GetMissingBlobDigests() {
			d, err := cas.FromProto(p)
			if _, asked := gone[d]; err != nil || !asked {
				return fmt.Errorf("the server returned %q, which was not requested", p.GetHash())
			}
			gone[d] = true
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("asking for missing blobs: %w", err)
	}
	var missing []cas.Digest
	for _, d := range ds {
		if gone[d] {
			missing = append(missing, d)
		}
	}
	return missing, nil
}

// Open implements cas.Store.
func (c *Client) Open(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	if err := d.Validate(); err != nil {
		return nil, err
	}
	if d == cas.Empty {
		return io.NopCloser(strings.NewReader("")), nil
	}
	r, err := c.openStream(ctx, d)
	if err != nil {
		return nil, fmt.Errorf("reading blob %s: %w", d, err)
	}
	return r, nil
}

// Put implements cas.Store. An interrupted upload of a large blob resumes only if r is an io.Seeker. Otherwise Put
// fails.
func (c *Client) Put(ctx context.Context, d cas.Digest, r io.Reader) error {
	if err := d.Validate(); err != nil {
		return err
	}
	if d.Size <= streamBytes {
		b := make([]byte, d.Size)
		if err := readAll(d, r, b); err != nil || d == cas.Empty {
			return err
		}
		return c.sendBatch(ctx, []cas.Content{{Digest: d, Data: b}})
	}
	used := false
	return c.sendStream(ctx, cas.Blob{Digest: d, Open: func() (io.ReadCloser, error) {
		if seeker, ok := r.(io.Seeker); ok {
			if _, err := seeker.Seek(0, io.SeekStart); err != nil {
				return nil, err
			}
		} else if used {
			return nil, errors.New("the connection was lost and the upload's source cannot be rewound; try again")
		}
		used = true
		return io.NopCloser(r), nil
	}})
}

// readAll reads the blob d from r into b, which has d.Size bytes. It verifies the content, and that r has no more data.
func readAll(d cas.Digest, r io.Reader, b []byte) error {
	v := cas.Verify(d, r)
	if len(b) == 0 {
		_, err := io.Copy(io.Discard, v) // ReadFull would not read at all
		return err
	}
	_, err := io.ReadFull(v, b)
	return err
}
