package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
)

// Published reads a file of the farm's transparency log, without verifying it. Reading stops as soon as more than
// limit bytes have arrived. The error wraps fs.ErrNotExist if there is no such file.
func (c *Client) Published(ctx context.Context, path string, limit int64) (content []byte, err error) {
	err = c.conn.tryEach(ctx, gavelv1.History_Published_FullMethodName, 0, func(ctx context.Context, conn *grpc.ClientConn, opts []grpc.CallOption) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		content = []byte{}
		parts, err := gavelv1.NewHistoryClient(conn).Published(ctx, &gavelv1.PublishedRequest{Path: path}, opts...)
		for err == nil && int64(len(content)) <= limit {
			var part *gavelv1.PublishedPart
			part, err = parts.Recv()
			content = append(content, part.GetData()...)
		}
		return err
	})
	switch {
	case err == nil, errors.Is(err, io.EOF):
		return content, nil
	case status.Code(err) == codes.NotFound:
		err = fs.ErrNotExist
	}
	return nil, fmt.Errorf("reading %s of the farm's log: %w", path, err)
}
