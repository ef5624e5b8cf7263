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

	"gavel/internal/node/localuser"
	"gavel/raftfsm/build"
)

// userOf returns who makes a call. Each user of this machine has their own operations, because an operation names the
// digests by which its sources are read. Root and the user of this process have the zero id.
func userOf(ctx context.Context) build.ID {
	if who, owner := describe(ctx); !owner {
		return sha256.Sum256([]byte(who))
	}
	return build.ID{}
}

func describe(ctx context.Context) (who string, owner bool) {
	uid, err := localuser.Caller(ctx)
	if err != nil {
		return "you are no known user of its machine", false // all of other machines are one user
	}
	return fmt.Sprintf("you are user %d", uid), localuser.Owner(uid)
}

// tellUsersApart returns the options of a server whose calls userOf can read. With onlyOwner, all other users are refused.
func tellUsersApart(find func(net.Conn) (uint32, error), onlyOwner bool) []grpc.ServerOption {
	options := []grpc.ServerOption{grpc.Creds(localuser.Credentials(insecure.NewCredentials(), find))}
	if !onlyOwner {
		return options
	}
	admit := func(ctx context.Context) error {
		if who, owner := describe(ctx); !owner {
			return status.Errorf(codes.PermissionDenied, "this proxy was started with --only-me, but %s. Start your own gavel proxy", who)
		}
		return nil
	}
	return append(options,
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
	)
}
