package assurancepb

import (
	"context"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
)

// MetadataHeader is the gRPC header with a REAPI client's RequestMetadata, which names the invocation of a call, for
// example.
const MetadataHeader = "build.bazel.remote.execution.v2.requestmetadata-bin"

type metadataKey struct{}

// MetadataOf returns the metadata that WithMetadata was given, or else that of the incoming call, or nil.
func MetadataOf(ctx context.Context) *repb.RequestMetadata {
	if m, ok := ctx.Value(metadataKey{}).(*repb.RequestMetadata); ok {
		return m
	}
	for _, raw := range metadata.ValueFromIncomingContext(ctx, MetadataHeader) {
		if m := new(repb.RequestMetadata); proto.Unmarshal([]byte(raw), m) == nil {
			return m
		}
	}
	return nil
}

// WithMetadata returns a context that carries m, so that the action cache records its hits under m's invocation. It
// works both within this process and for calls to a coordinator.
func WithMetadata(ctx context.Context, m *repb.RequestMetadata) context.Context {
	ctx = context.WithValue(ctx, metadataKey{}, m)
	ids := &repb.RequestMetadata{ToolInvocationId: m.GetToolInvocationId(), CorrelatedInvocationsId: m.GetCorrelatedInvocationsId(), TargetId: m.GetTargetId()}
	raw, err := proto.Marshal(ids)
	if err != nil || m.GetToolInvocationId() == "" {
		return ctx
	}
	headers, _ := metadata.FromOutgoingContext(ctx)
	headers = headers.Copy() // never nil
	headers.Set(MetadataHeader, string(raw))
	return metadata.NewOutgoingContext(ctx, headers)
}
