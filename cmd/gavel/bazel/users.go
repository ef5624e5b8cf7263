package bazel

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"gavel/api/execution"
	"gavel/internal/localuser"
)

// tellUsersApart returns the options of a server that gives each user of this machine their own operations, because
// an operation names the digests by which its sources are read. Root and the user of this process are the zero
// User. With onlyOwner, all others are refused.
func tellUsersApart(find func(net.Conn) (uint32, error), onlyOwner bool) []grpc.ServerOption {
	admit := func(ctx context.Context) (context.Context, error) {
		uid, err := localuser.Caller(ctx)
		who := fmt.Sprintf("you are user %d", uid)
		switch {
		case err == nil && localuser.Owner(uid):
			return ctx, nil
		case err != nil:
			who = "you are no known user of its machine" // all of other machines are one user
		}
		if onlyOwner {
			return nil, status.Errorf(codes.PermissionDenied, "this proxy was started with --only-me, and %s. Start your own gavel proxy", who)
		}
		return execution.User{ID: sha256.Sum256([]byte(who))}.In(ctx), nil
	}
	return []grpc.ServerOption{
		grpc.Creds(localuser.Credentials(insecure.NewCredentials(), find)),
		grpc.ChainUnaryInterceptor(func(ctx context.Context, in any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			ctx, err := admit(ctx)
			if err != nil {
				return nil, err
			}
			return next(ctx, in)
		}),
		grpc.ChainStreamInterceptor(func(server any, s grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
			ctx, err := admit(s.Context())
			if err != nil {
				return err
			}
			return next(server, usersStream{s, ctx})
		}),
	}
}

// usersStream is a stream whose context names its user.
type usersStream struct {
	grpc.ServerStream
	ctx context.Context
}

// Context implements grpc.ServerStream.
func (s usersStream) Context() context.Context { return s.ctx }
