package api

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
)

// Producers lists the build steps that produced the given files.
func (c *Client) Producers(ctx context.Context, in *gavelv1.ProducersRequest) (*gavelv1.ProducersResponse, error) {
	return askLineage(ctx, c, gavelv1.Lineage_Producers_FullMethodName, gavelv1.LineageClient.Producers, in)
}

// StepEvidence returns the evidence that a proof needs for the given steps.
func (c *Client) StepEvidence(ctx context.Context, in *gavelv1.EvidenceRequest) (*gavelv1.EvidenceResponse, error) {
	return askLineage(ctx, c, gavelv1.Lineage_Evidence_FullMethodName, gavelv1.LineageClient.Evidence, in)
}

// Recall lists the steps that used a worker, an image, a file or a package.
func (c *Client) Recall(ctx context.Context, in *gavelv1.RecallRequest) (*gavelv1.RecallResponse, error) {
	return askLineage(ctx, c, gavelv1.Lineage_Recall_FullMethodName, gavelv1.LineageClient.Recall, in)
}

// Provenance returns the gRPC client of the service that signs statements about steps and files.
func (c *Client) Provenance() gavelv1.ProvenanceClient { return gavelv1.NewProvenanceClient(c.conn) }

// Explain asks the farm why a build was run again. It can also ask this for the actions of one invocation of a build
// tool.
func (c *Client) Explain(ctx context.Context, in *gavelv1.ExplainRequest) (*gavelv1.Explanation, error) {
	return gavelv1.NewExplainerClient(c.conn).Explain(ctx, in)
}

// askLineage calls a streaming method of the Lineage service and merges the messages into one response. If the
// stream breaks, askLineage restarts the call at another coordinator.
func askLineage[In, Out any, P interface {
	*Out
	proto.Message
}](ctx context.Context, c *Client, name string, method func(gavelv1.LineageClient, context.Context, *In, ...grpc.CallOption) (grpc.ServerStreamingClient[Out], error), in *In) (all P, err error) {
	err = c.conn.tryEach(ctx, name, 0, func(ctx context.Context, conn *grpc.ClientConn, opts []grpc.CallOption) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stream, err := method(gavelv1.NewLineageClient(conn), ctx, in, opts...)
		for all = new(Out); err == nil; {
			var part P
			if part, err = stream.Recv(); err == nil {
				proto.Merge(all, part)
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}
