package sim

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"gavel/api"
	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/internal/base/retry"
	"gavel/internal/protocol/saltedhash"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
)

// worker is a model of a worker: it does all that the farm asks, and instead of running a
// command it waits and makes up the result. What a worker has on its disk outlives its crashes.
type worker struct {
	farm     *farm
	name     string
	host     string
	signer   party
	pool     string
	operator string
	stake    escrow.Credits
	slots    uint32 // builds at once
	forges   bool   // results of its own, which nobody else gets
	reliable bool   // it is never silent while it runs
	tidy     bool   // it forgets the results of builds in which it has no part any more

	stop  context.CancelFunc // nil while it is down
	ended chan struct{}

	mu      sync.Mutex // guards what follows
	random  *rand.Rand
	bids    map[build.ID]*build.Reveal // by auction
	results map[build.ID]*product      // by assignment
	logs    map[build.ID]*logFile      // by assignment
	busy    map[build.ID]bool          // what is under way, by what it is about
	turn    turn
}

// turn is how far a worker is with the newest shift that it builds.
type turn int

const (
	noTurn    turn = iota
	building       // and not committed
	committed      // and not delivered
)

// product is a result that a worker has committed to, or is about to.
type product struct {
	manifest *build.Manifest
	contents [][]byte // of its outputs and streams
	actions  []*action.Action
	results  []*build.Manifest // of each action
	annex    sideoutputs.Annex
	encoded  []byte // the annex; nil unless the action asks for one
	joined   bool   // it is the result of a shift
	shift    bool   // as the builder
	opening  *build.Opening
	commit   *build.Commit
}

func (w *worker) reset(random *rand.Rand) {
	w.random, w.bids, w.results, w.logs = random, map[build.ID]*build.Reveal{}, map[build.ID]*product{}, map[build.ID]*logFile{}
}

func (w *worker) start() {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	w.stop, w.ended = cancel, ended
	go func() {
		defer close(ended)
		w.run(ctx)
	}()
}

// crash ends the worker. What it had not written down is lost.
func (w *worker) crash() {
	w.farm.net.crash(w.host, false)
	w.stop()
	<-w.ended
	w.stop = nil
	w.mu.Lock()
	defer w.mu.Unlock()
	w.turn = noTurn
	for _, f := range w.logs {
		f.crash()
	}
}

func (w *worker) run(ctx context.Context) {
	w.mu.Lock()
	w.busy = map[build.ID]bool{}
	first := w.random.IntN(len(w.farm.nodes))
	w.mu.Unlock()
	c, err := w.farm.dial(ctx, w.host, w.signer, first)
	if err != nil {
		return
	}
	defer c.Close()
	store, err := client.New([]grpc.ClientConnInterface{c.CASConn()}, client.Options{})
	if err != nil {
		w.farm.history.find("%s has no store: %v", w.name, err)
		return
	}
	h := &hands{worker: w, client: c, store: store}
	defer h.tasks.Wait()
	h.tasks.Go(func() { h.sendLogs(ctx) })
	var newest int64
	for ctx.Err() == nil {
		for a, err := range c.Work(ctx) {
			if err != nil {
				break
			}
			if a.FarmMillis >= newest {
				newest = a.FarmMillis
				h.do(ctx, a)
			}
		}
		retry.Pause(ctx, 100*time.Millisecond)
	}
}

// hands are what one life of a worker works with.
type hands struct {
	*worker
	client *api.Client
	store  *client.Client
	tasks  sync.WaitGroup
}

// once does something unless it is under way.
func (h *hands) once(what string, about []byte, do func() error) {
	key := wire.NewHasher(what).Fixed([32]byte(sha256.Sum256(about))).Sum()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.busy[key] {
		return
	}
	h.busy[key] = true
	h.tasks.Go(func() {
		_ = do() // the farm asks again
		h.mu.Lock()
		delete(h.busy, key)
		h.mu.Unlock()
	})
}

// send sends a command and holds the farm to its receipt.
func (f *farm) send(ctx context.Context, c *api.Client, kind build.Type, payload wire.Record, random func([]byte)) (*gavelv1.Receipt, error) {
	var request [16]byte
	random(request[:])
	r, err := c.DoAs(ctx, request, kind, payload)
	if err == nil {
		f.acknowledged(request, r)
	}
	return r, err
}

func (w *worker) bytes(p []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range p {
		p[i] = byte(w.random.Uint32())
	}
}

func (h *hands) send(ctx context.Context, kind build.Type, payload wire.Record) error {
	_, err := h.farm.send(ctx, h.client, kind, payload, h.bytes)
	return err
}

// do begins all that is asked.
func (h *hands) do(ctx context.Context, a *gavelv1.Assignments) {
	switch {
	case !a.Registered:
		h.once("register", nil, func() error {
			return h.send(ctx, build.TypeRegister, &build.Register{
				Key: h.signer.Public, Name: h.name, Pool: h.pool, Operator: h.operator, Machine: "machine-" + h.name, Class: "linux/amd64",
				Platforms: []string{"host"}, Slots: h.slots, Stake: h.stake, Sandbox: build.Sandbox{Profiles: []build.Profile{{Number: 1}}},
			})
		})
	case a.Absent:
		h.once("update", nil, func() error { return h.send(ctx, build.TypeUpdate, &build.Update{Platforms: []string{"host"}}) })
	}
	if h.tidy {
		h.mu.Lock()
		maps.DeleteFunc(h.results, func(_ build.ID, p *product) bool {
			return !slices.ContainsFunc(a.Awarded, func(id []byte) bool { return build.ID(id) == p.commit.Build })
		})
		h.mu.Unlock()
	}
	for _, o := range a.Auctions {
		if !o.Committed {
			h.once("bid", o.Auction, func() error { return h.bid(ctx, o) })
		}
	}
	for _, id := range a.Reveals {
		h.mu.Lock()
		r := h.bids[build.ID(id)]
		h.mu.Unlock()
		if r != nil {
			h.once("reveal", id, func() error { return h.send(ctx, build.TypeReveal, r) })
		}
	}
	for _, d := range a.Asks {
		h.ask(ctx, d, a.FarmMillis)
	}
	for _, l := range a.Leases {
		h.once("lease", l.Lease, func() error { return h.build(ctx, l) })
	}
	for _, u := range a.Uploads {
		h.once("upload", u.Lease, func() error { return h.deliver(ctx, u) })
	}
}

func (h *hands) bid(ctx context.Context, o *gavelv1.Auction) error {
	auction := build.ID(o.Auction)
	h.mu.Lock()
	r := h.bids[auction]
	if r == nil {
		rate := build.DefaultSpotRate/2 + escrow.Credits(h.random.Int64N(int64(build.DefaultSpotRate/2)))
		r = &build.Reveal{Build: build.ID(o.Build), Auction: auction, Price: build.PriceOfWork(rate, o.Work), FinishMillis: 2_000}
		for i := range r.Nonce {
			r.Nonce[i] = byte(h.random.Uint32())
		}
		h.bids[auction] = r
	}
	h.mu.Unlock()
	return h.send(ctx, build.TypeBid, &build.PlaceBid{Build: r.Build, Auction: auction,
		Commitment: build.BidCommitment(h.client.Cluster(), auction, h.signer.ID, r.Price, r.FinishMillis, r.Result, r.Nonce)})
}

// ask seals and opens the worker's rate, which is one of four so that some are equal. It replaces its ask in one of eight
// spans of ten seconds. The ask follows from worker and epoch, so that it outlives a crash.
func (h *hands) ask(ctx context.Context, d *gavelv1.AskDuty, farmMillis int64) {
	of := func(epoch uint64) *build.OpenAsk {
		nonce := wire.NewHasher("sim-ask").Fixed(h.signer.ID).U64(epoch).Sum()
		return &build.OpenAsk{Pool: d.Pool, Epoch: epoch, Price: escrow.Credits(d.Reserve) / escrow.Credits(2+nonce[0]%4), Capacity: 1, Nonce: nonce}
	}
	if d.Opens > 0 {
		m := of(d.Opens)
		h.once("open", m.Nonce[:], func() error { return h.send(ctx, build.TypeOpenAsk, m) })
	}
	if !d.Sealed || d.Standing != nil && farmMillis/10_000%8 == int64(h.signer.ID[0]%8) {
		m := of(d.Epoch)
		cluster := h.client.Cluster()
		sealed := build.AskCommitment(cluster, build.MarketID(cluster, d.Pool), m.Epoch, h.signer.ID, m.Price, m.Capacity, m.Nonce)
		h.once("ask", m.Nonce[:], func() error {
			return h.send(ctx, build.TypeAsk, &build.PlaceAsk{Pool: d.Pool, Epoch: m.Epoch, Commitment: sealed})
		})
	}
}

// silentOf256 is of how many of 256 validations a worker never says a word.
const silentOf256 = 8

// build makes a result up, and commits to it.
func (h *hands) build(life context.Context, l *gavelv1.Lease) error {
	ctx, cancel := context.WithCancel(life)
	defer cancel()
	ref := &build.LeaseRef{Build: build.ID(l.Build), Lease: build.ID(l.Lease)}
	if ref.Lease[0] < silentOf256 && !l.Builder && !h.reliable {
		retry.Pause(ctx, time.Duration(2*l.LeaseMillis)*time.Millisecond)
		return nil
	}
	h.tasks.Go(func() {
		for retry.Pause(ctx, time.Duration(l.LeaseMillis)*time.Millisecond/3) {
			_ = h.send(ctx, build.TypeHeartbeat, ref) // there will be another
		}
	})
	h.mu.Lock()
	p := h.results[ref.Lease]
	h.mu.Unlock()
	if p == nil {
		if !l.Started {
			if err := h.send(ctx, build.TypeStart, ref); err != nil {
				return err
			}
		}
		var err error
		if p, err = h.conclude(ctx, l); err != nil {
			return err
		}
		h.mu.Lock()
		h.results[ref.Lease] = p
		h.mu.Unlock()
	}
	err := h.send(ctx, build.TypeCommit, p.commit)
	if err == nil && p.shift {
		h.at(committed)
	}
	if err == nil && l.Early {
		h.tasks.Go(func() { h.deliverEarly(life, l, p) })
	}
	return err
}

// deliverEarly gives the requester what the worker has committed to. Some of it may come too late, or not at
// all.
func (h *hands) deliverEarly(ctx context.Context, l *gavelv1.Lease, p *product) {
	in := &gavelv1.DeliverEarlyRequest{Build: l.Build, Lease: l.Lease, Opening: wire.Encode(p.opening), Manifest: p.manifest.Bytes(), Annex: p.encoded, Files: p.contents}
	if len(in.Files) > 1 && l.Lease[0]%4 == 0 {
		in.Files = in.Files[1:]
	}
	if r, err := h.client.Farm().DeliverEarly(ctx, in); err == nil && r.Delivered {
		h.farm.given.Add(1)
	}
}

// at notes how far the worker is with a shift.
func (w *worker) at(t turn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.turn = t
}

// conclude carries an action out, and makes the commitment to its result.
func (h *hands) conclude(ctx context.Context, l *gavelv1.Lease) (*product, error) {
	a, err := h.action(ctx, cas.OfSum(build.ID(l.ActionDigest), int64(l.ActionBytes)))
	if err != nil {
		return nil, err
	}
	began, p := time.Now(), &product{shift: l.Builder && a.Rows() > 0}
	if p.shift {
		h.at(building)
	}
	if err = h.carryOut(ctx, l, a, p); err != nil {
		return nil, err
	}
	o := build.Opening{Summary: p.manifest.Summarise(), StartedWallMillis: began.UnixMilli(), FinishedWallMillis: time.Now().UnixMilli()}
	o.Work.Millis = uint32(max(1, o.FinishedWallMillis-o.StartedWallMillis))
	if a.Annexed {
		p.encoded, o.Annex = wire.Encode(&p.annex), p.annex.Claim(p.actions, p.results, func(int) bool { return false })
		if a.Rows() > 0 && p.manifest.Status == build.StatusExited {
			o.Rows = action.RowDigests(p.actions, p.results)
		}
	}
	if l.Salts {
		if o.Work.Salted, err = saltedhash.Of(p.manifest, build.Salt(h.client.Cluster(), build.ID(l.Build), h.signer.ID), p.contents...); err != nil {
			return nil, err
		}
	}
	h.bytes(o.Nonce[:])
	by := action.Author{
		Cluster: h.client.Cluster(), Build: build.ID(l.Build), Role: attest.RoleValidator, Simulated: true, Form: attest.FormUnder(build.Rules(l.Rules)),
		Worker:            &build.Worker{ID: h.signer.ID, Name: h.name, Operator: h.operator, Class: "linux/amd64"},
		StartedWallMillis: o.StartedWallMillis, FinishedWallMillis: o.FinishedWallMillis,
	}
	if l.Builder {
		by.Role = attest.RoleBuilder
	}
	statement, err := a.Provenance(by, p.manifest).Statement()
	if err != nil {
		return nil, err
	}
	if o.Signature, err = attest.Sign(statement, h.signer); err != nil {
		return nil, err
	}
	p.opening = &o
	p.commit = &build.Commit{Build: build.ID(l.Build), Lease: build.ID(l.Lease), Commitment: o.Commitment(h.client.Cluster(), h.signer.ID, build.ID(l.Build))}
	p.commit.Lodged, err = seal.Lodgement(h.farm.members, h.client.Cluster(), p.commit.Build, p.commit.Lease, p.commit.Commitment, &o)
	return p, err
}

func (h *hands) action(ctx context.Context, d cas.Digest) (*action.Action, error) {
	raw, err := h.read(ctx, d)
	if err != nil {
		return nil, err
	}
	of, err := action.CommandDigest(raw)
	if err != nil {
		return nil, err
	}
	command, err := h.read(ctx, of)
	if err != nil {
		return nil, err
	}
	return action.Decode(raw, command)
}

func (h *hands) read(ctx context.Context, d cas.Digest) ([]byte, error) { return read(ctx, h.store, d) }

func read(ctx context.Context, from cas.Store, d cas.Digest) ([]byte, error) {
	r, err := from.Open(ctx, d)
	if err != nil {
		return nil, err
	}
	raw, err := io.ReadAll(r)
	return raw, errors.Join(err, r.Close())
}

// deliver uploads the output that the farm asks for.
func (h *hands) deliver(ctx context.Context, u *gavelv1.Upload) error {
	h.mu.Lock()
	p, early := h.results[build.ID(u.Lease)], h.random.IntN(8) == 0
	h.mu.Unlock()
	if early { // it says that all is there before it is
		_, err := h.client.Farm().Deliver(ctx, &gavelv1.DeliverRequest{Build: u.Build, Lease: u.Lease})
		if err == nil {
			return nil
		}
	}
	if p == nil {
		return errors.New("a result that this worker does not have")
	}
	blobs := [][]byte{p.manifest.Bytes()}
	if p.encoded != nil {
		blobs = append(blobs, p.encoded)
	}
	blobs = append(blobs, p.contents...)
	full := h.farm.full.Load() && p.joined // a single action would rightly fail
	if full {
		blobs = blobs[:len(blobs)-1]
	}
	for _, raw := range blobs {
		if err := h.store.Put(ctx, cas.Of(raw), bytes.NewReader(raw)); err != nil {
			return err
		}
	}
	if full {
		return errors.New("the store is full")
	}
	_, err := h.client.Farm().Deliver(ctx, &gavelv1.DeliverRequest{Build: u.Build, Lease: u.Lease})
	if err == nil && p.shift {
		h.at(noTurn)
	}
	return err
}
