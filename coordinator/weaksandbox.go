package coordinator

import (
	"context"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/node/localuser"
	"gavel/internal/protocol/trialfarm"
	"gavel/raftfsm"
)

// ownerOnlyOptions returns the gRPC server options for a farm that uses the weak sandbox. They restrict the farm to the
// user who started it. For any other farm it returns nil.
func ownerOnlyOptions(g *raftfsm.Genesis) []grpc.ServerOption {
	if !trialfarm.Founded(g) {
		return nil
	}
	return append(localuser.OnlyOwner("this farm has the weaker sandbox, so it serves only the user who started it", "Start your own with gavel up"),
		grpc.ChainUnaryInterceptor(refuseEarlierReleases))
}

// refuseEarlierReleases is an interceptor for a farm with the weak sandbox. It refuses the first call of a client that
// is too old to know about that sandbox. Such a client would ignore the sandbox's restrictions: it would make a release
// on this farm, and its proxy would submit builds for other users.
func refuseEarlierReleases(ctx context.Context, in any, call *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	agent := strings.Join(metadata.ValueFromIncomingContext(ctx, "user-agent"), " ")
	if call.FullMethod == gavelv1.Farm_Info_FullMethodName && !strings.Contains(agent, api.UserAgent) {
		return nil, status.Error(codes.PermissionDenied, "this farm has the weaker sandbox, which your gavel does not know. Use the gavel that started the farm")
	}
	return next(ctx, in)
}
