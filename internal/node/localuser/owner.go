package localuser

import (
	"context"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Describe returns a clause for error messages that identifies the caller, such as "you are user 1000". It also reports
// whether the caller is an Owner.
func Describe(ctx context.Context) (who string, owner bool) {
	uid, err := Caller(ctx)
	if err != nil {
		return "you are no known user of its machine", false // all of other machines are one user
	}
	return fmt.Sprintf("you are user %d", uid), Owner(uid)
}

// OnlyOwner returns the options of a server that refuses every caller but an Owner. The server needs Credentials.
// The refusal has the reason, who the caller is, and the advice.
func OnlyOwner(reason, advice string) []grpc.ServerOption {
	admit := func(ctx context.Context) error {
		if who, owner := Describe(ctx); !owner {
			return status.Errorf(codes.PermissionDenied, "%s, but %s. %s", reason, who, advice)
		}
		return nil
	}
	return []grpc.ServerOption{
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
