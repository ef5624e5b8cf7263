package reapiserver

import (
	"cmp"
	"context"
	"errors"
	"net"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"gavel/api"
	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/cas"
	"gavel/cas/visibility"
	"gavel/coordinator/receivedresults"
	"gavel/coordinator/revokedstreams"
	"gavel/coordinator/service"
	"gavel/internal/assurance"
	"gavel/internal/node/localuser"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
)

const (
	// localValidators is how many validators rebuild an action of a keyless local program, if the private pool is large
	// enough. localDeadline is how long such an action may wait for a worker.
	localValidators = 2
	localDeadline   = time.Hour
)

// Local is the account of this machine's programs that have no key, such as Bazel. They build in the first private
// pool.
type Local struct {
	Key       api.Signer
	LogKey    *seal.PrivateKey
	Shared    bool   // all users of the machine are served, each with their own part of the account; otherwise only its owner and root
	VerifyPPM uint32 // the chance that others build an action again; 0 is always
	TestsOnce bool   // nobody runs a test again
	Machine   string // tells this machine from others that have the same key
	Flags     string // that name the farm and the key, with a space before them
}

// fromHere reports whether a call comes from this machine. The caller may be a load balancer or a tunnel, so a
// coordinator that other machines reach has no Local by default.
func fromHere(ctx context.Context) bool {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return false
	}
	a, ok := p.Addr.(*net.TCPAddr)
	return ok && a.IP.IsLoopback()
}

func (d *Service) localAccount() (build.ID, error) {
	return d.Farm.AccountOf(build.AccountID(d.Local.Key.PublicPKIX()))
}

// Keyless returns the account of this machine's programs, if a call comes from this machine.
func (d *Service) Keyless(ctx context.Context) (build.ID, bool) {
	if d.Local == nil || !fromHere(ctx) {
		return build.ID{}, false
	}
	account, err := d.localAccount()
	return account, err == nil
}

// localCaller identifies the local operating system user who makes a keyless call. Root and the coordinator's own user
// get all rights of the local account, because they can read its key anyway.
func (d *Service) localCaller(ctx context.Context) (*caller, error) {
	uid, err := localuser.Caller(ctx)
	if err != nil {
		return nil, status.Errorf(codes.Unauthenticated, "this call has no key, and the farm cannot find out which user is calling: %v. Run gavel proxy and connect to the proxy instead", err)
	}
	if !d.Local.Shared && !localuser.Owner(uid) {
		return nil, errNoKey
	}
	account, err := revokedstreams.RequireKey(ctx, build.AccountID(d.Local.Key.PublicPKIX()), d.Farm.AccountOf)
	if err != nil {
		return nil, err
	}
	if err := d.Farm.RequireAdmission(ctx, account); err != nil {
		return nil, err
	}
	c := &caller{order: source{load: d.localOrder}, account: account, wants: func() assurance.Order {
		pool, domains := d.Farm.PrivatePool(localValidators + 1)
		o := d.Local.terms(pool, max(1, domains)).Order()
		o.TestsOnce, o.Fitted = d.Local.TestsOnce, true
		return o
	}}
	if !localuser.Owner(uid) {
		c.session = d.Farm.Blobs.User(account, d.Local.Machine, uid)
		c.user = &pipeline.User{ID: c.session, Blobs: userBlobs{cas.InProcess{Store: d.Farm.Blobs.View(c.session)}, d.Farm.Blobs, account, c.session}}
	}
	return c, nil
}

// terms returns the terms for an action of a keyless local program. They ask for as many validators as the pool allows,
// up to localValidators. domains is the number of independent parties among the pool's workers.
func (l *Local) terms(pool string, domains uint32) *build.Terms {
	return &build.Terms{Pool: pool, Validators: validatorsAmong(domains), SamplePPM: cmp.Or(l.VerifyPPM, draw.PPM)}
}

func validatorsAmong(domains uint32) uint32 {
	if domains == 0 { // the workers may only have lost their coordinators for a moment
		return localValidators
	}
	return min(localValidators, max(1, domains-1))
}

// localOrder returns the build settings for programs on this machine that call without a key, such as a local Bazel.
// They build in the private pool. They get a result before its verdict if the farm allows that.
func (d *Service) localOrder() (*tenantConfig, error) {
	account, err := d.localAccount()
	l, logKey := d.Local, d.Local.LogKey.Public()
	terms := func(info *gavelv1.InfoResponse, a *action.Action) (*build.Terms, error) {
		for _, p := range info.Pools {
			if p.Lane == build.LaneHouse.String() && !p.Closed {
				t := l.terms(p.Name, p.Domains)
				t.Platform, t.TimeoutMillis, t.DeadlineMillis, t.LogKey = a.Root, a.TimeoutMillis, info.FarmMillis+localDeadline.Milliseconds(), logKey
				return t, nil
			}
		}
		return nil, errors.New("the farm has no private pool: use gavel proxy, or a token")
	}
	pool, _ := d.Farm.PrivatePool(0)
	return &tenantConfig{Order: receivedresults.Order{Account: account}, pipeline: pipeline.Order{Terms: terms, LogKey: l.LogKey, Provisional: true, TestsOnce: l.TestsOnce, Validators: validatorsAmong}, pool: pool, validators: localValidators, key: l.Key, flags: l.Flags}, err
}

// userBlobs implements pipeline.UserBlobs.
type userBlobs struct {
	cas.InProcess // the user's view
	all           *service.Blobs
	account, user build.ID
}

func (b userBlobs) Holds(ctx context.Context, action cas.Digest) error {
	return b.all.Holds(ctx, b.user, action)
}

// Share grants the user access to blobs. It skips the blobs that the user's account may not read.
func (b userBlobs) Share(ctx context.Context, ds []cas.Digest) error {
	closed, err := b.all.View(b.account).Missing(ctx, ds)
	if err != nil {
		return err
	}
	return b.all.Share(ctx, b.user, visibility.Without(ds, closed))
}
