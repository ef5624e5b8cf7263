package bazel

import (
	"context"
	"crypto/sha256"
	"net"
	"runtime"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"gavel/api/farmtls"
	"gavel/cmd/gavel/cli"
	"gavel/internal/node/localuser"
	"gavel/raftfsm/build"
)

// knowsCallers says that this system tells a server which user has opened a TCP connection.
const knowsCallers = runtime.GOOS == "linux"

// checkAddress refuses an address at which other machines would be served, unless the owner has asked to share the proxy.
func (f *proxyFlags) checkAddress() error {
	if f.onlyMe || f.shared || farmtls.Loopback(f.listen) {
		return nil
	}
	return cli.Usage("whoever reaches %s would build with your key: listen on a loopback address, or allow that with --only-me=false", f.listen)
}

// warnIfOpen says who can use a proxy that listens at address, if other machines reach that address.
func (f *proxyFlags) warnIfOpen(term *cli.Terminal, address string) {
	switch {
	case farmtls.Loopback(address):
	case f.onlyMe:
		term.Say("this proxy refuses other machines and other users. --only-me=false lets them build with your key")
	default:
		term.Say("whoever reaches %s builds with your key, and can read what it has built", address)
	}
}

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
	return append(options, localuser.OnlyOwner("this proxy serves only the user who started it", "Start your own gavel proxy. To share a proxy, as with Bazel in a container, start gavel proxy with --only-me=false")...)
}
