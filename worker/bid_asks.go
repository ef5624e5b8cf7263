package worker

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// defaultUnitMillis is the assumed time of one action in a batch pool while the worker has
// built nothing yet. Most actions there are small.
const defaultUnitMillis = 250

// askRecord stores the sealed price that the worker has offered to a pool (an ask), with the nonce that is needed to
// reveal the offer later.
type askRecord struct {
	Price      escrow.Credits
	Capacity   uint64
	Nonce      build.ID
	WallMillis int64 // when the record was written; old records are deleted
}

func (r *askRecord) Code(c *wire.Coder) {
	r.Price.Code(c)
	c.U64(&r.Capacity)
	c.Bytes32(&r.Nonce)
	c.I64(&r.WallMillis)
}

// standingAsks holds the prices and the capacity that the worker offers to pools without an auction for each build.
// Such an offer is called an ask. A batch pool holds one auction for all builds of a round (epoch). A rate pool charges
// by the core-second.
type standingAsks struct {
	// batch is Config.BatchAsk.
	batch func(metered bool) (escrow.Credits, bool, error)

	rate     *escrow.Credits // price per core-second in a rate pool; nil means no ask
	capacity uint64          // units per epoch; 0 means as many as the worker can finish
	slots    int
}

// capacityOf returns how many units of work the worker offers in one round (epoch) of a pool's auction. By default that
// is as many as the worker can finish in a round, estimated from past builds. The farm uses up the cheapest offer
// first. So a larger number would make builds wait for this worker while other workers are idle.
func (b *bidder) capacityOf(d *gavelv1.AskDuty) (uint64, error) {
	if d.Rate {
		return 1, nil // a rate applies to all of the worker's slots
	}
	if b.standing.capacity > 0 {
		return b.standing.capacity, nil
	}
	unit, err := b.estimates.medianMillis(b.offered())
	if err != nil {
		return 0, err
	}
	fits := int64(b.standing.slots) * (max(0, d.EpochMillis) / max(1, unit))
	return uint64(min(max(1, fits), build.MaxCapacity)), nil
}

// askKey returns the database key of the worker's sealed price offer (ask) to a pool. There is one such offer for each
// pool and each round (epoch) of the pool's auction.
func (b *bidder) askKey(pool string, epoch uint64) build.ID {
	return wire.NewHasher("ask-key").Fixed(b.farm).Text(pool).U64(epoch).Sum()
}

// minUnitPrice returns the worker's minimum price for one unit of a pool. It returns false if no price is
// configured.
func (b *bidder) minUnitPrice(d *gavelv1.AskDuty) (escrow.Credits, bool, error) {
	if d.Rate {
		rate, known := b.rateIn(d)
		return rate, known, nil
	}
	return b.standing.batch(d.Metered)
}

// BatchAsk returns the price that a worker with this configuration asks in a batch pool: for an action, or for a
// core-second if the pool is metered. It returns false if no price is configured. The configuration must be valid.
func (c *Config) BatchAsk(metered bool) (escrow.Credits, bool, error) {
	own := c.Ask
	if metered {
		own = c.AskPerSecond
	}
	if own != nil {
		return escrow.Credits(*own), true, nil
	}
	p := c.pricer()
	if p == nil {
		return 0, false, nil
	}
	millis := int64(1000)
	if !metered { // the ask is for a whole build of unknown length
		millis = max(millis, guessedMillis(p))
	}
	price, err := p.Price(millis, 0)
	return max(0, price), err == nil, err
}

// rateIn returns the worker's price for a core-second, for a pool that charges by that unit. It returns false if no
// such price is configured.
//
// A price above the one that the pool pays to validators wins no work, but rateIn still returns it. If the worker named
// no price at all, the farm would draw it as a validator, and pay it the lower price.
func (b *bidder) rateIn(d *gavelv1.AskDuty) (escrow.Credits, bool) {
	rate, why := b.standing.rate, ""
	switch {
	case rate == nil:
		why = "no rate is configured"
	case *rate > escrow.Credits(d.Reserve):
		why = fmt.Sprintf("its rate of %s credits a core-second is above the validators' rate of %s", *rate, escrow.Credits(d.Reserve))
	}
	if last, _ := b.unasked.Swap(d.Pool, why); why != "" && last != why {
		b.log.Warn("gets no work in this pool", "pool", d.Pool, "why", why)
	}
	if rate == nil {
		return 0, false
	}
	return *rate, true
}

// outdated reports whether the farm has another price for a core-second on record for this worker than the configured
// one.
func (b *bidder) outdated(d *gavelv1.AskDuty) bool {
	if d.Standing == nil {
		return false
	}
	rate, known := b.rateIn(d)
	return known && rate != escrow.Credits(*d.Standing)
}

// seal offers the worker's price to a pool for the next round (epoch), as a sealed offer called an ask. It writes the
// ask to the state database, and then sends the ask's hash to the farm. After a crash it sends the same ask again,
// because the worker loses a deposit if it cannot reveal an ask later.
//
// If the worker's free stake does not cover the deposit at the moment, the error wraps errWaits. After any other
// refusal, the worker makes no ask for this round.
func (b *bidder) seal(ctx context.Context, d *gavelv1.AskDuty, stake escrow.Credits) error {
	log := b.log.With("pool", d.Pool, "epoch", d.Epoch)
	price, known, err := b.minUnitPrice(d)
	if err != nil {
		return err
	}
	if !known || !d.Rate && price > escrow.Credits(d.Reserve) {
		log.Info("no standing ask", "price", price, "reserve", escrow.Credits(d.Reserve))
		return nil
	}
	if bond := escrow.Credits(d.Bond); bond > stake {
		return fmt.Errorf("submitting a sealed offer to pool %q: %w for stake: the offer needs a bond of %s credits, but the free stake is only %s", d.Pool, errWaits, bond, stake)
	}
	key := b.askKey(d.Pool, d.Epoch)
	var r askRecord
	found, err := b.stateDB.Get(bucketAsks, key, &r)
	if err != nil {
		return err
	}
	if !found {
		capacity, err := b.capacityOf(d)
		if err != nil {
			return err
		}
		r = askRecord{Price: price, Capacity: capacity, WallMillis: time.Now().UnixMilli()}
		if _, err := rand.Read(r.Nonce[:]); err != nil {
			return fmt.Errorf("generating a nonce: %w", err)
		}
		if err := b.stateDB.Put(bucketAsks, key, &r); err != nil {
			return err
		}
	}
	market := build.MarketID(b.farm, d.Pool)
	m := &build.PlaceAsk{Pool: d.Pool, Epoch: d.Epoch, Commitment: build.AskCommitment(b.farm, market, d.Epoch, b.id, r.Price, r.Capacity, r.Nonce)}
	if _, err := b.cluster.Do(ctx, build.TypeAsk, m); err != nil {
		if stakeShort(err) {
			return fmt.Errorf("submitting a sealed offer to pool %q: %w for stake: %w", d.Pool, errWaits, err)
		}
		if refused(err) {
			log.Warn("standing ask refused", "why", err)
			return nil
		}
		return err
	}
	log.Info("standing ask sealed", "capacity", r.Capacity)
	return nil
}

// open reveals the worker's sealed price for one round (epoch) of a pool's auction. It reads the price from the state
// database, and sends it to the farm.
func (b *bidder) open(ctx context.Context, pool string, epoch uint64) error {
	log := b.log.With("pool", pool, "epoch", epoch)
	var r askRecord
	found, err := b.stateDB.Get(bucketAsks, b.askKey(pool, epoch), &r)
	if err != nil {
		return err
	}
	if !found {
		log.Error("cannot open an ask that is not in the state database; the worker will be fined for the unopened ask")
		return nil
	}
	m := &build.OpenAsk{Pool: pool, Epoch: epoch, Price: r.Price, Capacity: r.Capacity, Nonce: r.Nonce}
	if _, err := b.cluster.Do(ctx, build.TypeOpenAsk, m); err != nil {
		if refused(err) {
			log.Warn("opening of the ask refused", "why", err)
			return nil
		}
		return err
	}
	log.Info("ask opened", "price", r.Price, "capacity", r.Capacity)
	return nil
}

// askedAsks appends to ds a task for each price offer to a pool (an ask) that the worker must send in sealed form, or
// must reveal.
func (w *worker) askedAsks(ds []duty, a *gavelv1.Assignments) []duty {
	// A metered pool pays by a build's duration, and a build in an extra slot would slow the other builds
	// down. So the worker grants no extra slots in such a pool. This has an effect only under rules older than
	// build.RuleSeatsBeside.
	w.executor.neighbours.refuseExtraSlots(slices.ContainsFunc(a.Asks, func(d *gavelv1.AskDuty) bool { return d.Metered && !d.Rate }))
	for _, d := range a.Asks {
		if !d.Sealed || w.bidder.outdated(d) {
			key := dutyKey{dutySeal, w.bidder.askKey(d.Pool, d.Epoch)}
			stake := escrow.Credits(a.Stake)
			ds = append(ds, duty{key: key, once: true, run: func(ctx context.Context) error { return w.bidder.seal(ctx, d, stake) }})
		}
		if d.Opens > 0 {
			key := dutyKey{dutyOpen, w.bidder.askKey(d.Pool, d.Opens)}
			ds = append(ds, duty{key: key, run: func(ctx context.Context) error { return w.bidder.open(ctx, d.Pool, d.Opens) }})
		}
	}
	return ds
}
