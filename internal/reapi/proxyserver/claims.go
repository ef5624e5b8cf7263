package proxyserver

import (
	"context"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/internal/reapi/dedup"
	"gavel/internal/reapi/pipeline"
)

// Ask implements pipeline.Claims. It looks up an action in the cache, and sends the claim (the announcement that this
// request wants to build the action) in the same call. So the claim costs no round trip.
func (c account) Ask(ctx context.Context, a pipeline.Action, o assurance.Order, claim *gavelv1.Claim) (*repb.ActionResult, *gavelv1.ClaimState, error) {
	raw, err := proto.Marshal(claim)
	if err != nil {
		return nil, nil, err
	}
	var trailer metadata.MD
	known, err := c.lookup(metadata.AppendToOutgoingContext(ctx, dedup.Header, string(raw)), a, o, grpc.Trailer(&trailer))
	if said, state := trailer.Get(dedup.Header), new(gavelv1.ClaimState); err != nil && len(said) == 1 && proto.Unmarshal([]byte(said[0]), state) == nil {
		return nil, state, err
	}
	return known, nil, err
}

// Renew implements pipeline.Claims.
func (c account) Renew(ctx context.Context, all []*gavelv1.Claim) ([]*gavelv1.ClaimState, error) {
	out, err := gavelv1.NewClaimsClient(c.farm.CASConn()).Renew(ctx, &gavelv1.RenewClaimsRequest{Claims: all})
	return out.GetStates(), err
}
