package bazel

import (
	"context"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"gavel/internal/localuser"
)

// ownerOnly returns the options of a server that refuses all but root and the user of this process. Anybody
// else could spend the key's credits and read its sources, because the digests of actions are public.
func ownerOnly(find func(net.Conn) (uint32, error)) []grpc.ServerOption {
	const hint = "Start your own gavel proxy, or start this one with --any-user"
	admit := func(ctx context.Context) error {
		uid, err := localuser.Caller(ctx)
		if err != nil {
			return status.Errorf(codes.PermissionDenied, "this proxy cannot find out which user calls: %v. %s", err, hint)
		}
		if !localuser.Owner(uid) {
			return status.Errorf(codes.PermissionDenied, "this proxy serves only the user who started it, and you are user %d. %s", uid, hint)
		}
		return nil
	}
	return []grpc.ServerOption{
		grpc.Creds(localuser.Credentials(insecure.NewCredentials(), find)),
		grpc.ChainUnaryInterceptor(func(ctx context.Context, in any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			if err := admit(ctx); err != nil {
				return nil, err
			}
			return next(ctx, in)
		}),
		grpc.ChainStreamInterceptor(func(server any, s grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
			if err := admit(s.Context()); err != nil {
				return err
			}
			return next(server, s)
		}),
	}
}
