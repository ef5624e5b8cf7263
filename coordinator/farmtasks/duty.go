// Package farmtasks performs the tasks that the farm state gives this coordinator: it generates keys, signs for the beacon, runs
// auctions, decrypts sealed results, signs that outputs are stored, and archives settled builds. It makes no decisions. Each
// duty is read from the applied state, so it is harmless to do a duty twice, late or after a restart. The node signs and
// decrypts only when its own applied state asks for that. It writes its share of the beacon key to disk before using it.
//
// A duty is retried until the state no longer lists it. The leader acts at once. The other coordinators act after a
// delay, in case the leader fails.
package farmtasks

import (
	"context"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"

	"gavel/api/seal"
	"gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
)

// ID identifies coordinators, builds and assignments.
type ID = build.ID

// Proposer proposes commands. consensus.Node implements it.
type Proposer interface {
	Propose(ctx context.Context, commands []build.Command) ([]build.Outcome, uint64, error)
	// Leads reports whether this node believes that it is the leader.
	Leads() bool
}

// Peers reaches the other coordinators.
type Peers interface {
	// Partial sends another coordinator p, which is this node's part of the joint signature that d requests.
	Partial(ctx context.Context, to ID, d raftfsm.Demand, p beacon.Partial) error
	// Vouch asks a coordinator to sign a claim about an assignment: that its outputs are stored (TypeStored), or that its opening does
	// not match its commitment (TypeMismatch). The signature covers build.VouchBytes. If the coordinator refuses, the error says why.
	Vouch(ctx context.Context, to ID, kind build.Type, buildID, assignment ID) (signature []byte, err error)
}

// Signer signs with this coordinator's key.
type Signer interface {
	Sign(msg []byte) ([]byte, error)
}

// Store checks the outputs of builds.
type Store interface {
	// Stored returns nil if the manifest and outputs of b.Attempts[attempt] are complete and intact in the farm's store.
	Stored(ctx context.Context, b *build.Build, attempt int) error
}

// Salts checks the salted digests of builds. A salted digest is a hash of a result's files with a value that differs
// for each worker. It shows that the worker really had those files.
type Salts interface {
	// Check checks the salted digests of b.Attempts[attempt], and returns the findings for coordinators to sign. The outputs must be stored.
	Check(ctx context.Context, b *build.Build, attempt int) (*build.Checked, error)
}

// Verifier verifies group signatures as beacon.VerifyBatch does. raftfsm.FSM implements it.
type Verifier interface {
	VerifyBeacons(key beacon.GroupKey, msgs [][]byte, sigs []beacon.Signature) error
}

// Leader names the cluster's leader. consensus.Node implements it.
type Leader interface {
	// LeaderName returns the leader's name, or "" if no leader is known.
	LeaderName() string
}

// Config configures New. Archive and the fields after it are optional.
type Config struct {
	Genesis  *raftfsm.Genesis
	Self     ID               // this coordinator's id
	Dir      string           // an existing directory for the beacon's secret files
	SealKey  *seal.PrivateKey // decrypts the shares of results and of the beacon key that were sealed for this coordinator
	Source   Source
	Propose  Proposer
	Peers    Peers
	Sign     Signer
	Store    Store
	Archive  *Archive // receives settled builds; if nil, no build is archived
	Log      *slog.Logger
	Verifier Verifier
	Leader   Leader
	Salts    Salts // if nil, salted digests are not checked
}

// Duties performs the tasks that the farm state gives one coordinator, such as generating keys, signing random draws
// and running auctions.
type Duties struct {
	config  Config
	cluster ID
	log     *slog.Logger

	keys       *keyManager
	partials   *partials
	unverified unverified
	crypto     chan struct{}        // a semaphore that allows one signature or decryption per processor
	seen       atomic.Pointer[Look] // the last snapshot of the farm state; never nil, and read-only
	loops      sync.WaitGroup
}

// New returns a coordinator's Duties, which Run then performs. If the node is not in a roster, its only duty is to archive builds.
func New(c Config) (*Duties, error) {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	d := &Duties{
		config: c, cluster: c.Genesis.Digest(), log: c.Log,
		crypto: make(chan struct{}, runtime.GOMAXPROCS(0)),
	}
	if err := d.checkSealKey(c.Genesis.Coordinators); err != nil {
		return nil, err
	}
	d.seen.Store(&Look{Generation: Generation{Members: c.Genesis.Coordinators}})
	d.keys = newKeeper(d)
	d.partials = newPartials()
	return d, nil
}

// Run does this coordinator's duties until ctx ends. It returns when all its goroutines have ended.
func (d *Duties) Run(ctx context.Context) {
	if d.config.Archive != nil {
		d.loops.Go(func() { d.archiveLoop(ctx) })
	}
	keys := newTasks[keyStep](ctx, &d.loops, d.keys.step)
	beacons := newTasks[keyedDemand](ctx, &d.loops, d.answerDemand)
	endorsements := newTasks[string](ctx, &d.loops, d.endorse)
	acts := newTasks[build.Auctioneer](ctx, &d.loops, d.actAsAuctioneer)
	openings := newTasks[string](ctx, &d.loops, d.openRound)
	for {
		changed := d.config.Source.Changed() // get the channel before reading the state, so that no change is missed
		look := d.readState()
		d.seen.Store(look)
		keys.reconcile(d.keys.due(look))
		beacons.reconcile(d.signings(look))
		d.keys.forgetOthers(look)
		endorsements.reconcile(byKey(look.Endorse, func(msg []byte) string { return string(msg) }))
		d.partials.setDemands(look.Demands)
		acts.reconcile(byKey(look.Acts, func(x build.Auctioneer) build.Auctioneer { return x }))
		openings.reconcile(d.openingsByBuild(look))
		select {
		case <-changed:
		case <-ctx.Done():
			d.loops.Wait()
			return
		}
	}
}

type assignmentKey struct{ Build, Lease ID }

func (d *Duties) compute(ctx context.Context, fn func()) error {
	select {
	case d.crypto <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-d.crypto }()
	fn()
	return nil
}
