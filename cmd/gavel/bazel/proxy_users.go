package bazel

import (
	"context"
	"crypto/sha256"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"gavel/internal/node/localuser"
	"gavel/raftfsm/build"
)

// userOf returns who makes a call. Each user of this machine has their own operations, because an operation names the
// digests by which its sources are read. Root and the user of this process have the zero id.
func userOf(ctx context.Context) build.ID {
	if who, owner := localuser.Describe(ctx); !owner {
		return sha256.Sum256([]byte(who))
	}
	return build.ID{}
}

// tellUsersApart returns the options of a server whose calls userOf can read. With onlyOwner, all other users are refused.
func tellUsersApart(find func(net.Conn) (uint32, error), onlyOwner bool) []grpc.ServerOption {
	options := []grpc.ServerOption{grpc.Creds(localuser.Credentials(insecure.NewCredentials(), find))}
	if !onlyOwner {
		return options
	}
	return append(options, localuser.OnlyOwner("this proxy was started with --only-me", "Start your own gavel proxy")...)
}
