package fleet

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"gavel/api"
	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/internal/protocol/bidbatch"
	"gavel/internal/protocol/saltedhash"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/keys"
)

// worker makes the calls that gavel worker makes for a short build, and makes the result up from the action.
type worker struct {
	*Fleet
	*api.Client
	answers *bidbatch.Sender
	self    build.Worker
	key     *keys.Signer
	price   escrow.Credits // for a core-second
	begun   sync.Map       // the duties that are done or under way
	made    sync.Map       // the result of each assignment, and the bid of each auction
}

// serve does what the farm asks, until ctx ends.
func (w *worker) serve(ctx context.Context) {
	for a, err := range w.Work(ctx) {
		if err != nil {
			w.fail(err)
			return
		}
		if a.Absent {
			w.once(fmt.Sprint("update", a.FarmMillis), func() error { return w.do(ctx, build.TypeUpdate, &build.Update{Platforms: w.self.Platforms}) })
		}
		for _, o := range a.Auctions {
			w.once("bid"+string(o.Auction), func() error { return w.bid(ctx, o) })
		}
		for _, id := range a.Reveals {
			if r, ok := w.made.Load(string(id)); ok {
				w.once("reveal"+string(id), func() error { return w.answer(ctx, build.TypeReveal, r.(*build.Reveal)) })
			}
		}
		for _, d := range a.Asks {
			w.ask(ctx, d)
		}
		for _, l := range a.Leases {
			w.once("lease"+string(l.Lease), func() error { return w.build(ctx, l) })
		}
		for _, u := range a.Uploads {
			w.once("upload"+string(u.Lease), func() error { return w.deliver(ctx, u) })
		}
	}
}

// once begins a duty unless it has begun before. A duty that fails begins again with the next list.
func (w *worker) once(duty string, do func() error) {
	if _, begun := w.begun.LoadOrStore(duty, true); !begun {
		w.tasks.Go(func() {
			if do() != nil {
				w.begun.Delete(duty)
			}
		})
	}
}

// do sends a command. A refusal ends the duty, as it does for a bid that comes too late.
func (w *worker) do(ctx context.Context, kind build.Type, m wire.Record) error {
	_, err := w.Do(ctx, kind, m)
	return unlessRefused(err)
}

// answer is do for a bid or a reveal.
func (w *worker) answer(ctx context.Context, kind build.Type, m wire.Record) error {
	return unlessRefused(w.answers.Send(ctx, kind, m))
}

func unlessRefused(err error) error {
	if _, refused := errors.AsType[*api.RefusedError](err); refused {
		return nil
	}
	return err
}

// flatWork is the work that a worker bids for in a pool that does not pay by time: 100 core-seconds, in millionths.
const flatWork = 100_000_000

func (w *worker) bid(ctx context.Context, o *gavelv1.Auction) error {
	work := cmp.Or(o.Work, flatWork)
	r := &build.Reveal{Build: build.ID(o.Build), Auction: build.ID(o.Auction), Price: build.PriceOfWork(w.price, work), FinishMillis: 1000, Nonce: w.self.ID}
	w.made.Store(string(o.Auction), r)
	sealed := build.BidCommitment(w.Cluster(), r.Auction, w.self.ID, r.Price, r.FinishMillis, r.Result, r.Nonce)
	return w.answer(ctx, build.TypeBid, &build.PlaceBid{Build: r.Build, Auction: r.Auction, Commitment: sealed})
}

// ask seals and opens the worker's rate, unless it stands already.
func (w *worker) ask(ctx context.Context, d *gavelv1.AskDuty) {
	if d.Opens > 0 {
		open := &build.OpenAsk{Pool: d.Pool, Epoch: d.Opens, Price: w.price, Capacity: 1, Nonce: w.self.ID}
		w.once(fmt.Sprint("open", d.Opens), func() error { return w.do(ctx, build.TypeOpenAsk, open) })
	} else if !d.Sealed && d.Standing == nil {
		sealed := build.AskCommitment(w.Cluster(), build.MarketID(w.Cluster(), d.Pool), d.Epoch, w.self.ID, w.price, 1, w.self.ID)
		w.once(fmt.Sprint("ask", d.Epoch), func() error {
			return w.do(ctx, build.TypeAsk, &build.PlaceAsk{Pool: d.Pool, Epoch: d.Epoch, Commitment: sealed})
		})
	}
}

// build starts an assignment, sends the builder's empty log, and commits to the result.
func (w *worker) build(ctx context.Context, l *gavelv1.Lease) error {
	id, lease, began := build.ID(l.Build), build.ID(l.Lease), time.Now()
	r, err := w.resultOf(ctx, l)
	if err != nil {
		return err
	}
	if err := w.do(ctx, build.TypeStart, &build.LeaseRef{Build: id, Lease: lease}); err != nil {
		return err
	}
	if l.Builder {
		end, err := seal.Log(build.ID(l.LogKey), id, lease, 0, nil)
		if err != nil {
			return err
		}
		w.tasks.Go(func() { _, _ = w.AppendLog(ctx, id, lease, 0, [][]byte{end}) }) // a build settles without its log
	}
	w.made.Store(string(l.Lease), r)
	o := build.Opening{
		Summary: r.manifest.Summarise(), Rows: r.rows, Annex: r.annexed,
		StartedWallMillis: began.UnixMilli(), FinishedWallMillis: began.UnixMilli() + 1, Work: build.Work{Millis: 1},
	}
	rand.Read(o.Nonce[:])
	if l.Salts {
		if o.Work.Salted, err = saltedhash.Of(r.manifest, build.Salt(w.Cluster(), id, w.self.ID), r.files...); err != nil {
			return err
		}
	}
	by := action.Author{
		Cluster: w.Cluster(), Build: id, Role: attest.RoleValidator, Simulated: true, Form: attest.FormUnder(build.Rules(l.Rules)),
		Worker: &w.self, StartedWallMillis: o.StartedWallMillis, FinishedWallMillis: o.FinishedWallMillis,
	}
	if l.Builder {
		by.Role = attest.RoleBuilder
	}
	statement, err := r.action.Provenance(by, r.manifest).Statement()
	if err != nil {
		return err
	}
	if o.Signature, err = attest.Sign(statement, w.key); err != nil {
		return err
	}
	c := &build.Commit{Build: id, Lease: lease, Commitment: o.Commitment(w.Cluster(), w.self.ID, id)}
	if c.Lodged, err = seal.Lodgement(w.members, w.Cluster(), id, lease, c.Commitment, &o); err != nil {
		return err
	}
	return w.do(ctx, build.TypeCommit, c)
}

func (w *worker) deliver(ctx context.Context, u *gavelv1.Upload) error {
	made, _ := w.made.Load(string(u.Lease))
	r := made.(*result)
	q := &gavelv1.DeliverRequest{Build: u.Build, Lease: u.Lease, Manifest: r.manifest.Bytes(), Files: r.files}
	if r.annex != nil {
		q.Annex = wire.Encode(r.annex)
	}
	_, err := w.Farm().Deliver(ctx, q)
	return err
}
