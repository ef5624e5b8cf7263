// Package fleet gives a farm of gavel up many workers and a load of builds, all in this process. The workers use the
// real client and protocol, each over a connection of its own. They execute nothing, so the coordinators are the limit.
package fleet

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"gavel/api"
	"gavel/api/action"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/cas"
	casclient "gavel/cas/client"
	"gavel/internal/base/retry"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
	"gavel/internal/protocol/bidbatch"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
	"gavel/verify/dossier"
	"gavel/verify/keys"
)

const (
	slots   = 32                     // of each worker, so that ten workers have room for all builds in flight
	credits = 1_000_000 * escrow.One // each worker's stake; the requester gets a thousand times as much
	class   = "linux/amd64/v3/native/host-0123456789abcdef"

	joinsAtOnce = 60 // a new connection waits for a read barrier, and many share one
	callsAtOnce = 60 // a coordinator takes 64 calls of one account at once, and as many of all workers that are not registered yet
)

// Fleet is the workers and the requester of one farm.
type Fleet struct {
	dir        farmdir.Dir
	endpoints  []string
	members    []build.Coordinator
	info       *gavelv1.InfoResponse
	sandbox    build.Sandbox // that each worker states
	requesters []*api.Client // one account, at each coordinator
	actions    sync.Map      // by digest; the coordinators send them too, but the workers need not decode them
	turns      chan struct{} // has a place for each command of the admin, the requester or a new worker
	submitted  atomic.Int64
	bids       atomic.Int64             // opened in the last auctions of the settled builds
	last       atomic.Pointer[build.ID] // the build that settled last

	life  context.Context
	fail  context.CancelCauseFunc
	tasks sync.WaitGroup
}

// Join registers workers in the first pool of the farm in dir, each of an operator of its own.
func Join(ctx context.Context, dir string, workers int) (*Fleet, error) {
	f := &Fleet{dir: farmdir.Dir(dir), turns: make(chan struct{}, callsAtOnce)}
	f.life, f.fail = context.WithCancelCause(ctx)
	if err := f.join(ctx, workers); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

func (f *Fleet) join(ctx context.Context, workers int) error {
	admin, err := client.ConnectAdmin(ctx, string(f.dir), "")
	if err != nil {
		return err
	}
	defer admin.Close()
	if f.info, err = admin.Info(ctx); err != nil {
		return err
	}
	if name := f.info.Pools[0].SandboxProfile; name != "" { // a farm of an older release has none
		profile, err := build.ParseProfile(name)
		if err != nil {
			return err
		}
		f.sandbox.Profiles = []build.Profile{profile}
	}
	genesis, err := dossier.ReadGenesis(f.info.Genesis)
	if err != nil {
		return err
	}
	f.endpoints, f.members = admin.File.Endpoints, genesis.Coordinators
	key, err := keys.Load(ctx, admin.File.Requester.Key)
	if err != nil {
		return err
	}
	for i := range f.endpoints {
		c, err := f.dial(key, i)
		if err != nil {
			return err
		}
		f.requesters = append(f.requesters, c)
	}
	var joins errgroup.Group
	joins.SetLimit(joinsAtOnce)
	asAdmin := func(kind build.Type, m wire.Record) error {
		_, err := f.inTurn(ctx, admin.Do, kind, m)
		return err
	}
	if f.priced() {
		joins.Go(func() error { return asAdmin(build.TypeMint, &build.Money{Account: key.ID, Amount: 1000 * credits}) })
	}
	for i := range workers {
		joins.Go(func() error { return f.hire(asAdmin, i) })
	}
	return joins.Wait()
}

// inTurn sends a command, unless callsAtOnce others are under way. Then it waits.
func (f *Fleet) inTurn(ctx context.Context, do func(context.Context, build.Type, wire.Record) (*gavelv1.Receipt, error), kind build.Type, m wire.Record) (*gavelv1.Receipt, error) {
	f.turns <- struct{}{}
	defer func() { <-f.turns }()
	return do(ctx, kind, m)
}

func (f *Fleet) priced() bool { return f.info.Pools[0].Lane != build.LaneHouse.String() }

// dial connects as gavel worker does. The numbers spread the connections over the coordinators.
func (f *Fleet) dial(key *keys.Signer, number int) (*api.Client, error) {
	first := number % len(f.endpoints)
	o := api.Options{Endpoints: slices.Concat(f.endpoints[first:], f.endpoints[:first]), Signer: logins.Signer{Signer: key}, TakesInputs: true}
	if err := f.dir.Trust(&o); err != nil {
		return nil, err
	}
	f.dir.Follow(&o, nil)
	c, err := api.Dial(f.life, o)
	if err == nil {
		context.AfterFunc(f.life, func() { c.Close() })
	}
	return c, err
}

// hire admits, registers and starts one worker.
func (f *Fleet) hire(asAdmin func(build.Type, wire.Record) error, number int) error {
	name := fmt.Sprintf("fleet-%04d", number)
	key, err := keys.Create(filepath.Join(f.dir.Keys(), name), keys.Ed25519)
	if err != nil {
		return err
	}
	w := &worker{Fleet: f, key: key, price: escrow.Credits(10_000 + number)}
	w.self = build.Worker{ID: key.ID, Name: name, Operator: name, Class: class, Platforms: []string{sandbox.HostRoot}}
	if w.Client, err = f.dial(key, number); err != nil {
		return err
	}
	w.answers = bidbatch.NewSender(w.Client, func() build.Rules { return build.Rules(f.info.Rules) })
	if err := asAdmin(build.TypeAdmit, &build.Admit{Operator: name, Members: []build.Member{{Account: key.ID, Machine: name}}}); err != nil {
		return err
	}
	if _, err := f.inTurn(f.life, w.Do, build.TypeRegister, &build.Register{
		Key: key.Public, Name: name, Pool: f.info.Pools[0].Name, Operator: name, Machine: name, Class: class,
		Platforms: w.self.Platforms, Slots: slots, Sandbox: f.sandbox,
	}); err != nil {
		return err
	}
	if f.priced() {
		if err := asAdmin(build.TypeMint, &build.Money{Account: key.ID, Amount: credits}); err != nil {
			return err
		}
		if _, err := w.Do(f.life, build.TypeStake, &build.Stake{Amount: credits}); err != nil {
			return err
		}
	}
	f.tasks.Go(func() { w.serve(f.life) })
	return nil
}

// Close ends the workers.
func (f *Fleet) Close() {
	f.fail(nil)
	f.tasks.Wait()
}

// Load keeps builds in flight for a time, and returns how many they were once all have settled. Each has the default
// terms and is a new action. Load fails unless a builder and two validators agree on every one.
func (f *Fleet) Load(pool string, inFlight int, lasts time.Duration) (builds int64, err error) {
	logKey, err := seal.GenerateKey()
	if err != nil {
		return 0, err
	}
	before, end := f.submitted.Load(), time.Now().Add(lasts)
	flights, ctx := errgroup.WithContext(f.life)
	for i := range inFlight {
		flights.Go(func() error {
			c := f.requesters[i%len(f.requesters)]
			store, err := casclient.New([]grpc.ClientConnInterface{c.BlobConn()}, casclient.Options{})
			for first := true; err == nil && (first || time.Now().Before(end)); first = false {
				err = f.order(ctx, c, store, pool, logKey.Public())
			}
			return err
		})
	}
	err = flights.Wait()
	return f.submitted.Load() - before, cmp.Or(context.Cause(f.life), err)
}

// order uploads an action, submits it, and follows the build until it has settled.
func (f *Fleet) order(ctx context.Context, c *api.Client, store cas.Uploader, pool string, logKey build.ID) error {
	o := client.Order{Pool: pool, Validators: client.DefaultValidators, Action: action.Action{
		Argv: []string{"make", fmt.Sprint(f.submitted.Add(1))}, Outputs: []string{"out"}, InputRoot: cas.Of(nil),
		Root: sandbox.HostRoot, TimeoutMillis: client.DefaultTimeout.Milliseconds(),
	}}
	encoded, command, err := o.Action.Encode()
	if err != nil {
		return err
	}
	f.actions.Store(o.Action.Digest.Sum(), &o.Action)
	var blobs []cas.Blob
	for _, raw := range [][]byte{command, encoded} {
		blobs = append(blobs, cas.Blob{Digest: cas.Of(raw), Open: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(raw)), nil }})
	}
	if err := store.Upload(ctx, blobs, func(cas.Digest) {}); err != nil {
		return err
	}
	terms, _, err := o.Terms(f.info, logKey)
	if err != nil {
		return err
	}
	terms.ActionDigest, terms.ActionBytes = o.Action.Digest.Sum(), uint64(o.Action.Digest.Size)
	receipt, err := f.inTurn(ctx, c.Do, build.TypeSubmit, &build.Submit{Terms: *terms})
	if err != nil {
		return err
	}
	id := build.ID(receipt.Subject)
	var b *gavelv1.Build
	for b, err = range c.WatchBuild(ctx, id) {
	}
	if err == nil && (b.Verdict != build.Agreed.String() || !b.Delivered) {
		return fmt.Errorf("build %x ended as %s: %s", id[:4], b.Verdict, b.Reason)
	}
	f.last.Store(&id)
	f.bids.Add(int64(b.GetReveals()))
	return err
}

// MeanBids returns how many opened bids a build has had on average. Fewer than were invited mean that bids came too late.
func (f *Fleet) MeanBids() float64 { return float64(f.bids.Load()) / float64(f.submitted.Load()) }

// AwaitLog returns when every coordinator has the last build in its public log.
func (f *Fleet) AwaitLog() error {
	for _, c := range f.requesters {
		for {
			a, err := c.Farm().Attestations(f.life, &gavelv1.GetBuildRequest{Build: f.last.Load()[:]})
			if err != nil {
				return err
			}
			if a.Logged {
				break
			}
			retry.Pause(f.life, 100*time.Millisecond)
		}
	}
	return nil
}
