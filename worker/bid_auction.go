package worker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/bidbatch"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// bidder places sealed bids and opens them. It saves each bid in the state database before it sends the commitment, and never changes a saved bid.
// The worker would be fined if it sent two commitments to one auction, or could not open its commitment.
type bidder struct {
	id        build.ID
	farm      build.ID // the cluster's id
	cluster   Farm
	answers   *bidbatch.Sender // of bids, passes and reveals
	stateDB   records
	kept      *keptResults
	estimates *estimator
	price     pricer // nil in a private pool
	bidPrice  func(*gavelv1.Auction) (escrow.Credits, error)
	standing  standingAsks
	finished  *escrow.Credits // the price for selling a result that the worker already has; if nil, it sells none
	promises  bool            // if true, each bid promises a finish time
	offers    func(platform string) bool
	room      func() build.Room
	offered   func() []string // returns the offered platforms
	class     func() string   // returns the worker's current class
	log       *slog.Logger
	unasked   sync.Map // name of a rate pool → why the worker gets no work there, or ""; a warning is logged when the reason changes
}

// call is a call for bids: one open auction, decoded and checked.
type call struct {
	auction, build, action   build.ID
	platform                 string
	profile                  build.Profile
	asked                    *gavelv1.Auction // as the farm sent it
	rules                    build.Rules
	timeoutMillis            int64
	declaredMillis           int64 // 0 if the terms declare no size
	inputBytes               uint64
	reserve, bond, stake     escrow.Credits // bond is 0 from rules version 8 on, so a worker can bid even with no free stake
	farmMillis, openedMillis int64
	unstarted                int // the number of waiting or running assignments
	slots                    int
	declines                 string // why the worker bids in no auction now; empty if it does
}

func callOf(a *gavelv1.Auction, farmMillis int64, stake escrow.Credits, unstarted, slots int) (call, error) {
	c := call{
		platform: a.Platform, timeoutMillis: a.TimeoutMillis, inputBytes: a.InputBytes, reserve: escrow.Credits(a.Reserve), bond: escrow.Credits(a.Bond),
		asked: a, rules: build.Rules(a.Rules), declaredMillis: min(a.Size.GetMillis(), a.TimeoutMillis),
		stake: stake, farmMillis: farmMillis, openedMillis: a.OpenedMillis, unstarted: unstarted, slots: slots,
	}
	var err error
	c.profile, err = build.ParseProfile(a.SandboxProfile)
	err = errors.Join(err, idOf(a.Auction, &c.auction), idOf(a.Build, &c.build), idOf(a.ActionDigest, &c.action))
	return c, err
}

const (
	// lastQuietAuction is the number of a build's fourth auction, after which a build without bids ends.
	lastQuietAuction = 3
	// maxBid is the highest price that the farm lets a bidder open. It would fine the bidder of a higher one.
	maxBid = escrow.Credits(1) << 55
)

// wantsDearBid reports whether the worker bids a price above the build's maximum. Such a bid cannot win, but it tells
// the requester what the build would cost.
func (c call) wantsDearBid(price escrow.Credits) bool {
	return c.rules.Has(build.RuleDearBidsInform) && c.auction == build.AuctionID(c.build, lastQuietAuction) && price <= maxBid
}

// bid places the worker's bid, or passes.
func (b *bidder) bid(ctx context.Context, c call) error {
	var r bidRecord
	found, err := b.stateDB.Get(bucketBids, c.auction, &r)
	if err != nil {
		return err
	}
	if !found {
		why, err := b.decide(c, &r)
		if err != nil {
			return err
		}
		if why != "" {
			return b.pass(ctx, c, why)
		}
		if err := b.stateDB.Put(bucketBids, c.auction, &r); err != nil {
			return err
		}
	}
	result, err := b.offeredCommitment(c.auction)
	if err != nil {
		return err
	}
	m := &build.PlaceBid{Build: c.build, Auction: c.auction, Commitment: b.commitment(c.auction, &r, result)}
	if err := b.answers.Send(ctx, build.TypeBid, m); err != nil {
		if refused(err) {
			b.log.Warn("bid refused", "build", full(c.build), "auction", short(c.auction), "why", err)
			return nil
		}
		return err
	}
	b.log.Info("bid placed", "build", full(c.build), "auction", short(c.auction), "finish_ms", r.FinishMillis, "finished", result != build.ID{})
	return nil
}

// pass tells the farm that the worker does not bid, so that the auction need not wait for it.
func (b *bidder) pass(ctx context.Context, c call, why string) error {
	b.log.Info("no bid", "build", full(c.build), "auction", short(c.auction), "why", why)
	if !c.rules.Has(build.RuleEarlyClose) {
		return nil
	}
	err := b.answers.Send(ctx, build.TypePass, &build.Pass{Build: c.build, Auction: c.auction})
	if refused(err) { // the auction has ended without the answer
		return nil
	}
	return err
}

func (b *bidder) commitment(auction build.ID, r *bidRecord, result build.ID) build.ID {
	return build.BidCommitment(b.farm, auction, b.id, r.Price, r.FinishMillis, result, r.Nonce)
}

// decide fills r with a new bid, or returns why the worker does not bid.
func (b *bidder) decide(c call, r *bidRecord) (why string, err error) {
	switch {
	case c.declines != "":
		return c.declines, nil
	case !b.offers(c.platform):
		return fmt.Sprintf("platform %s is not offered by this worker", c.platform), nil
	case b.room().TooSmall(c.platform, c.inputBytes):
		return fmt.Sprintf("the build's %d bytes of inputs do not fit into this worker's caches or its disk", c.inputBytes), nil
	// A pass is final. If a full worker passed, a rival could gain by delaying the award until that worker is free again. Its bid
	// costs it nothing: the farm passes over a bidder that is still full at the award.
	case c.unstarted >= c.slots && !c.rules.Has(build.RuleEarlyClose):
		return fmt.Sprintf("all %d slots are taken", c.slots), nil
	case c.bond > c.stake:
		return fmt.Sprintf("the bond of %s credits exceeds the free stake of %s", c.bond, c.stake), nil
	}
	sells, err := b.offer(c)
	if err != nil {
		return "", err
	}
	price, estimate, err := b.priceAndTime(c, sells)
	if errors.Is(err, errNoPrice) {
		return err.Error(), nil
	}
	if err != nil {
		return "", err
	}
	if price > c.reserve && !c.wantsDearBid(price) {
		return fmt.Sprintf("the price of %s credits exceeds the reserve of %s", price, c.reserve), nil
	}
	*r = bidRecord{
		Build: c.build, Price: price, WallMillis: time.Now().UnixMilli(),
		FinishMillis: max(0, c.farmMillis-c.openedMillis) + auctionMillis + estimate,
	}
	if b.promises && c.rules.Has(build.RuleSpeedPromised) {
		r.FinishMillis = -r.FinishMillis
	}
	if _, err := rand.Read(r.Nonce[:]); err != nil {
		return "", fmt.Errorf("generating a nonce: %w", err)
	}
	return "", nil
}

// reveal reads an auction's bid from the state database and reveals it to the farm.
func (b *bidder) reveal(ctx context.Context, auction build.ID) error {
	var r bidRecord
	found, err := b.stateDB.Get(bucketBids, auction, &r)
	if err != nil {
		return err
	}
	if !found {
		b.log.Error("cannot open a bid that is not in the state database; the worker will be fined for the unopened bid", "auction", short(auction))
		return nil
	}
	result, err := b.offeredCommitment(auction)
	if err != nil {
		return err
	}
	m := &build.Reveal{Build: r.Build, Auction: auction, Price: r.Price, FinishMillis: r.FinishMillis, Result: result, Nonce: r.Nonce}
	if err := b.answers.Send(ctx, build.TypeReveal, m); err != nil {
		if refused(err) {
			b.log.Warn("reveal refused", "build", full(r.Build), "auction", short(auction), "why", err)
			return nil
		}
		return err
	}
	b.log.Info("bid opened", "build", full(r.Build), "auction", short(auction), "price", r.Price)
	return nil
}
