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

// userOf returns an id for the local user who made a call. Root and the user of this process get the zero id.
//
// The proxy uses the id to hide one user's running actions (operations, in the Remote Execution API) from other users.
// An operation contains the digests of its source files, and a digest is enough to read the file.
func userOf(ctx context.Context) build.ID {
	if who, owner := localuser.Describe(ctx); !owner {
		return sha256.Sum256([]byte(who))
	}
	return build.ID{}
}

// tellUsersApart returns gRPC server options that identify the local user of each call, as userOf requires. With
// onlyOwner, the server refuses all users but root and the user of this process.
func tellUsersApart(find func(net.Conn) (uint32, error), onlyOwner bool) []grpc.ServerOption {
	options := []grpc.ServerOption{grpc.Creds(localuser.Credentials(insecure.NewCredentials(), find))}
	if !onlyOwner {
		return options
	}
	return append(options, localuser.OnlyOwner("this proxy was started with --only-me", "Start your own gavel proxy")...)
}
