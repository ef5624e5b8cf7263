package api

import (
	"context"

	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/assurancepb"
)

// Given lists the results that the farm may have handed out to this account: the builds, the cache hits, and the
// results that clients uploaded to the cache.
func (c *Client) Given(ctx context.Context, in *gavelv1.GivenRequest) (all *gavelv1.GivenBuilds, err error) {
	err = c.conn.tryEach(ctx, gavelv1.Answers_Given_FullMethodName, 0, func(ctx context.Context, conn *grpc.ClientConn, opts []grpc.CallOption) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stream, err := gavelv1.NewAnswersClient(conn).Given(ctx, in, opts...)
		if err == nil {
			all, err = assurancepb.Merged(stream)
		}
		return err
	})
	return all, err
}

// Invocation returns the farm's record of the results that one run of Bazel received under this account. id is Bazel's invocation id.
func (c *Client) Invocation(ctx context.Context, id string) (all *gavelv1.InvocationRecord, err error) {
	err = c.conn.tryEach(ctx, gavelv1.Answers_Invocation_FullMethodName, 0, func(ctx context.Context, conn *grpc.ClientConn, opts []grpc.CallOption) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stream, err := gavelv1.NewAnswersClient(conn).Invocation(ctx, &gavelv1.InvocationRequest{Invocation: id}, opts...)
		if err == nil {
			all, err = assurancepb.Merged(stream)
		}
		return err
	})
	return all, err
}

// Record tells the farm what this account did with a build's result, so that gavel confirm can check the result
// later. If `early` is true, the account passed the builder's result to a client before the verdict. If `early` is
// false, the account held the result back because other machines contradicted it.
func (c *Client) Record(ctx context.Context, build []byte, early bool) error {
	_, err := gavelv1.NewAnswersClient(c.conn).Record(ctx, &gavelv1.RecordRequest{Build: build, Early: early})
	return err
}
