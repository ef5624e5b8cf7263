package remote

import (
	"context"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/cas/client"
	"gavel/cas/health"
)

// Attempts is how often a call to a remote CAS is tried. The farm's clients also retry their own calls.
const Attempts = 3

// AtOnce is how many small requests one call sends at the same time, to hide their latency.
const AtOnce = 64

// batchBytes bounds a batch, because servers may take less than gRPC's usual 4 MiB.
const batchBytes = 1 << 20

// reapi is the CAS of a REAPI server.
type reapi struct {
	*client.Client
	io.Closer
}

// OpenREAPI prepares the connection to a CAS, which need not run yet.
func OpenREAPI(a Address) (Service, error) {
	transport := insecure.NewCredentials()
	if a.Scheme == "grpcs" {
		transport = credentials.NewTLS(nil) // with this machine's authorities
	}
	conn, err := grpc.NewClient(a.Host, grpc.WithTransportCredentials(transport), grpc.WithConnectParams(grpc.ConnectParams{
		Backoff: backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 2, Jitter: 0.2, MaxDelay: time.Second}, MinConnectTimeout: 10 * time.Second,
	}))
	if err != nil {
		return nil, err
	}
	c, err := client.New([]grpc.ClientConnInterface{conn}, client.Options{Instance: a.Path, Attempts: Attempts})
	return reapi{c, conn}, err
}

func (r reapi) Missing(ctx context.Context, ds []cas.Digest) ([]cas.Digest, error) {
	missing, err := r.Client.Missing(ctx, ds)
	return missing, translateNonRead(err)
}

func (r reapi) Put(ctx context.Context, d cas.Digest, from io.Reader) error {
	return translateNonRead(r.Client.Put(ctx, d, from))
}

func (r reapi) Upload(ctx context.Context, blobs []cas.Blob, done func(cas.Digest)) error {
	return translateNonRead(inBatches(blobs, func(b cas.Blob) cas.Digest { return b.Digest }, func(some []cas.Blob) error { return r.Client.Upload(ctx, some, done) }))
}

func (r reapi) Fetch(ctx context.Context, ds []cas.Digest, sink func(cas.Digest, io.Reader) error) error {
	return inBatches(ds, func(d cas.Digest) cas.Digest { return d }, func(some []cas.Digest) error { return r.Client.Fetch(ctx, some, sink) })
}

// inBatches splits items into batches of at most batchBytes, and calls do for each batch until it fails. A larger item
// gets its own batch.
func inBatches[T any](items []T, digest func(T) cas.Digest, do func([]T) error) error {
	for len(items) > 0 {
		n, cost := 1, cas.BatchCost(digest(items[0]))
		for ; n < len(items) && cost+cas.BatchCost(digest(items[n])) <= batchBytes; n++ {
			cost += cas.BatchCost(digest(items[n]))
		}
		if err := do(items[:n]); err != nil {
			return err
		}
		items = items[n:]
	}
	return nil
}

// translateNonRead translates the error of a call that reads no blob. NotFound then refers to the instance, and must not be
// mistaken for a missing blob.
func translateNonRead(err error) error {
	switch status.Code(err) {
	case codes.OK:
		return nil
	case codes.ResourceExhausted:
		return fmt.Errorf("%w: %v", health.ErrFull, err)
	}
	return fmt.Errorf("%v", err)
}
