package coordinator

import (
	"context"
	"net"
	"os"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"gavel/api"
	"gavel/api/execution"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/scope"
	"gavel/coordinator/service"
	"gavel/internal/localuser"
	"gavel/raftfsm/build"
)

// errNoKey tells how to use the Remote Execution API from elsewhere.
var errNoKey = status.Error(codes.Unauthenticated, "this call has no key. Programs of the farm's own machine need none if the farm is private; everywhere else run gavel proxy, and give its address instead of this one")

// machineName tells this machine from others that have the same key. If it changes, users upload their inputs again.
func machineName() string {
	id, _ := os.ReadFile("/etc/machine-id") // a container may have none
	host, _ := os.Hostname()
	return string(id) + host
}

// fromHere reports whether a call comes from this machine.
func fromHere(ctx context.Context) bool {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return false
	}
	a, ok := p.Addr.(*net.TCPAddr)
	return ok && a.IP.IsLoopback()
}

// user returns the user of this machine who makes a call without a key. Root and the coordinator's own user can
// read the account's key, so they are the zero User.
func (l *local) user(ctx context.Context) (execution.User, error) {
	if api.HasToken(ctx) || l.key == nil || !fromHere(ctx) {
		return execution.User{}, errNoKey
	}
	uid, err := localuser.Caller(ctx)
	if err != nil {
		return execution.User{}, status.Errorf(codes.Unauthenticated, "this call has no key, and the farm cannot find out which user makes it: %v. Run gavel proxy, and give its address instead of this one", err)
	}
	if localuser.Owner(uid) {
		return execution.User{}, nil
	}
	account, err := l.node.service.AccountOf(l.key.ID)
	if err != nil {
		return execution.User{}, err
	}
	id := l.node.stores.access.User(account, l.machine, uid)
	return execution.User{ID: id, Blobs: userBlobs{cas.InProcess{Store: l.node.stores.access.View(id)}, l.node.service, account, id}}, nil
}

// Caller returns the account for which a call of the Remote Execution API is made, or the user in its place.
func (l *local) Caller(ctx context.Context) (_ [32]byte, err error) {
	var u execution.User
	switch {
	case ctx.Value(ownCall{}) != nil:
		u = execution.UserIn(ctx)
	case api.HasToken(ctx):
		return l.caller(ctx)
	default:
		u, err = l.user(ctx)
	}
	if err != nil || u.Blobs != nil {
		return u.ID, err
	}
	return l.node.service.AccountOf(l.key.ID)
}

// streamOf is a stream whose context names its user.
type streamOf[M any] struct {
	grpc.ServerStreamingServer[M]
	ctx context.Context
}

// Context implements grpc.ServerStream.
func (s streamOf[M]) Context() context.Context { return s.ctx }

// userBlobs implements execution.UserBlobs.
type userBlobs struct {
	cas.InProcess // the user's view
	farm          *service.Server
	account, user build.ID
}

// Holds implements execution.UserBlobs.
func (b userBlobs) Holds(ctx context.Context, action cas.Digest) error {
	return b.farm.Blobs.Holds(ctx, b.user, action)
}

// Share implements execution.UserBlobs. It leaves out the blobs that the account may not read.
func (b userBlobs) Share(ctx context.Context, ds []cas.Digest) error {
	closed, err := b.farm.Blobs.View(b.account).Missing(ctx, ds)
	if err != nil {
		return err
	}
	return b.farm.Blobs.Share(ctx, b.user, scope.Without(ds, closed))
}

// Rename implements execution.UserBlobs.
func (b userBlobs) Rename(ctx context.Context, q *gavelv1.RenameRequest) (*gavelv1.RenameResponse, error) {
	return b.farm.RenameFor(ctx, b.user, q)
}
