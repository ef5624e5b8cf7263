package client

import (
	"context"
	"slices"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// zstdSupport records whether a server supports zstd, and when it was asked.
type zstdSupport struct {
	zstd  bool
	asked time.Time
}

// supportsZstd reports whether the server at conn accepts and sends blobs compressed with zstd. A server that does not
// announce zstd, such as an older one, gets uncompressed blobs. An error means that the server does not answer.
func (c *Client) supportsZstd(ctx context.Context, conn grpc.ClientConnInterface) (bool, error) {
	if known, ok := c.offers.Load(conn); ok && time.Since(known.(zstdSupport).asked) < offerMaxAge {
		return known.(zstdSupport).zstd, nil
	}
	a, err := repb.NewCapabilitiesClient(conn).GetCapabilities(ctx, &repb.GetCapabilitiesRequest{InstanceName: c.options.Instance})
	switch status.Code(err) {
	case codes.OK, codes.Unimplemented:
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled:
		return false, err // the transfer would wait as long once more
	default:
		return false, nil // the transfer itself shows what is wrong
	}
	zstd := slices.Contains(a.GetCacheCapabilities().GetSupportedCompressors(), repb.Compressor_ZSTD)
	c.offers.Store(conn, zstdSupport{zstd, time.Now()})
	return zstd, nil
}

// refusedZstd reports whether the server refused zstd. Several servers may share one address, and an
// older one may not know it. Then blobs are sent uncompressed.
func (c *Client) refusedZstd(conn grpc.ClientConnInterface, err error) bool {
	switch status.Code(err) {
	case codes.InvalidArgument, codes.Unimplemented:
		c.offers.Store(conn, zstdSupport{false, time.Now()})
		return true
	case codes.FailedPrecondition:
		return true
	}
	return false
}
