package api

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
)

// Given lists the builds of which this account may have been given a result since a farm time. The list is whole,
// or there is an error.
func (c *Client) Given(ctx context.Context, sinceMillis int64) (all []*gavelv1.GivenBuild, err error) {
	err = c.conn.each(ctx, gavelv1.Answers_Given_FullMethodName, 0, func(ctx context.Context, conn *grpc.ClientConn, opts []grpc.CallOption) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		all = nil
		stream, err := gavelv1.NewAnswersClient(conn).Given(ctx, &gavelv1.GivenRequest{SinceMillis: sinceMillis}, opts...)
		for err == nil {
			var g *gavelv1.GivenBuild
			if g, err = stream.Recv(); err == nil {
				all = append(all, g)
			}
		}
		return err
	})
	if errors.Is(err, io.EOF) {
		return all, nil
	}
	return nil, err
}
