package worker

import (
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/testkit/part"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// fault says how a write fails.
type fault struct{ fails, stored bool }

var faults = map[string]fault{
	"works": {false, true}, "fails, not stored": {true, false}, "fails, stored": {true, true},
}

var errDisk = errors.New("the disk says no")

// faulty is a state database some of whose writes fail.
type faulty struct {
	records
	mu   sync.Mutex
	next func(bucket) fault
}

func (f *faulty) Put(s bucket, key build.ID, r wire.Record) error {
	f.mu.Lock()
	what := fault{stored: true}
	if f.next != nil {
		what = f.next(s)
	}
	f.mu.Unlock()
	if what.stored {
		if err := f.records.Put(s, key, r); err != nil {
			return err
		}
	}
	if what.fails {
		return errDisk
	}
	return nil
}

func auction(name string) *gavelv1.Auction {
	auctionID, buildID, digest := id(name), id("build of "+name), id("action")
	return &gavelv1.Auction{
		Auction: auctionID[:], Build: buildID[:], ActionDigest: digest[:], Platform: "host", TimeoutMillis: 600_000,
		Reserve: int64(10 * escrow.One), Bond: int64(50 * escrow.One), OpenedMillis: 1000,
	}
}

func (b *bench) bid(a *gavelv1.Auction, busy int) error {
	b.t.Helper()
	c, err := callOf(a, 1100, 100*escrow.One, busy, b.config.Slots)
	if err != nil {
		b.t.Fatal(err)
	}
	return b.w.bidder.bid(b.t.Context(), c)
}

// checkBids fails unless every commitment sent can be opened from the state database,
// and no auction got two different ones.
func (b *bench) checkBids(auctions ...string) {
	b.t.Helper()
	seen := make(map[build.ID]build.ID)
	for _, r := range b.farm.of(build.TypeBid) {
		m := r.(*build.PlaceBid)
		if before, ok := seen[m.Auction]; ok && before != m.Commitment {
			b.t.Fatal("two different commitments to one auction")
		}
		seen[m.Auction] = m.Commitment
	}
	for _, name := range auctions {
		if _, bid := seen[id(name)]; !bid {
			continue
		}
		before := len(b.farm.of(build.TypeReveal))
		if err := b.w.bidder.reveal(b.t.Context(), id(name)); err != nil {
			b.t.Fatal(err)
		}
		reveals := b.farm.of(build.TypeReveal)
		if len(reveals) != before+1 {
			b.t.Fatalf("the bid of %s was not opened", name)
		}
		m := reveals[before].(*build.Reveal)
		if build.BidCommitment(b.cluster, m.Auction, b.signer.ID, m.Price, m.FinishMillis, m.Result, m.Nonce) != seen[m.Auction] {
			b.t.Fatalf("the opening of %s does not match its commitment", name)
		}
	}
}

// The nonce must be on disk before the commitment is sent. Whether or not the write
// succeeds, and whether the process dies before or after sending, the bid can be opened and
// is never replaced.
func TestBidIsStoredBeforeItIsSent(t *testing.T) {
	for name, f := range faults {
		for _, crash := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, crash %v", name, crash), func(t *testing.T) {
				b := newBench(t, nil)
				b.stop()
				b.wrap = func(r records) records { return &faulty{records: r, next: func(bucket) fault { return f }} }
				b.open()
				b.farm.answer = func(kind build.Type, payload wire.Record) error {
					m, ok := payload.(*build.PlaceBid)
					if !ok {
						return nil
					}
					var r bidRecord
					found, err := b.stateDB.Get(bucketBids, m.Auction, &r)
					if err != nil || !found || b.w.bidder.commitment(m.Auction, &r, build.ID{}) != m.Commitment {
						t.Errorf("a commitment was sent that is not in the journal (found %v, %v)", found, err)
					}
					return nil
				}
				err := b.bid(auction("a"), 0)
				if f.fails != (err != nil) {
					t.Fatalf("bidding: %v", err)
				}
				if f.fails && len(b.farm.of(build.TypeBid)) != 0 {
					t.Fatal("a bid was sent although its record failed")
				}
				b.wrap = nil
				if crash {
					b.restart()
				} else {
					b.w.bidder.stateDB = b.stateDB
				}
				if err := b.bid(auction("a"), 0); err != nil {
					t.Fatal(err)
				}
				b.checkBids("a")
			})
		}
	}
}

// A bid that was sent just before the process died is opened by its successor.
func TestRevealAfterRestart(t *testing.T) {
	b := newBench(t, nil)
	if err := b.bid(auction("a"), 0); err != nil {
		t.Fatal(err)
	}
	b.restart()
	b.loop()
	auctionID := id("a")
	b.farm.feed <- &gavelv1.Assignments{Registered: true, Reveals: [][]byte{auctionID[:]}}
	b.farm.await(t, "the reveal", func() bool { return len(b.farm.of(build.TypeReveal)) > 0 })
	b.stop()
	b.open()
	b.checkBids("a")
}

// With random crashes, failing writes and refusals in many auctions, no commitment is lost
// or contradicted.
func TestBidsSurviveAnything(t *testing.T) {
	rng := mathrand.New(mathrand.NewPCG(part.Seed(t), 0))
	b := newBench(t, nil)
	b.wrap = func(r records) records {
		return &faulty{records: r, next: func(bucket) fault { return [...]fault{{false, true}, {true, false}, {true, true}}[rng.IntN(3)] }}
	}
	b.restart()
	b.farm.answer = func(kind build.Type, _ wire.Record) error {
		if kind == build.TypeBid && rng.IntN(3) == 0 {
			return errors.New("no answer")
		}
		return nil
	}
	var names []string
	for i := range 8 {
		names = append(names, fmt.Sprint("auction ", i))
	}
	for range 60 {
		if rng.IntN(6) == 0 {
			b.restart()
		}
		_ = b.bid(auction(names[rng.IntN(len(names))]), 0) // faults are the point
	}
	b.farm.answer, b.wrap = nil, nil
	b.restart()
	b.checkBids(names...)
}

func TestBidsOnlyWhatItCanServe(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*gavelv1.Auction)
		config func(*Config)
		busy   int
		why    string // empty: it bids
	}{
		"fits":             {},
		"price at reserve": {change: func(a *gavelv1.Auction) { a.Reserve = 2_000_000 }},
		"above reserve":    {change: func(a *gavelv1.Auction) { a.Reserve = 1_999_999 }, why: "exceeds the reserve"},
		"other platform":   {change: func(a *gavelv1.Auction) { a.Platform = "sha256:00" }, why: "not offered"},
		"busy":             {busy: 1, why: "slots are taken"},
		"second slot":      {busy: 1, config: func(c *Config) { c.Slots = 2 }},
		"bond too large":   {change: func(a *gavelv1.Auction) { a.Bond = int64(101 * escrow.One) }, why: "free stake"},
		"no price":         {config: func(c *Config) { c.Price = nil }, why: "no price"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, c.config)
			a := auction("a")
			if c.change != nil {
				c.change(a)
			}
			if err := b.bid(a, c.busy); err != nil {
				t.Fatal(err)
			}
			if bids := len(b.farm.of(build.TypeBid)); (bids == 1) != (c.why == "") {
				t.Fatalf("%d bids", bids)
			}
			if !strings.Contains(b.log.String(), c.why) {
				t.Errorf("the log does not say %q", c.why)
			}
		})
	}
}

// A worker once bid 0.043 credits for a build of 20 s, because its last build had been short.
func TestPricePerSecondFollowsTheTerms(t *testing.T) {
	b := newBench(t, func(c *Config) { c.Price, c.PricePerSecond = nil, new(Amount(10_000)) })
	if err := b.w.bidder.estimates.learn(id("action"), "host", 40); err != nil {
		t.Fatal(err)
	}
	check := func(name, account string, declared int64, price escrow.Credits, finish int64) {
		t.Helper()
		a := auction(name)
		a.Account, a.Size = []byte(account), &gavelv1.Size{Millis: declared}
		if name != "an action that it has run" && declared > 0 {
			a.ActionDigest = a.Auction
		}
		if r := b.bidOn(a); r.Price != price || r.FinishMillis != 100+auctionMillis+finish {
			t.Errorf("%s: %v credits and a finish of %d ms, want %v and %d after the award", name, r.Price, r.FinishMillis, price, finish)
		}
	}
	check("by the time limit", "ann", 0, 6*escrow.One, 40)
	check("by the declared time", "ann", 5000, 50_000, 5000)
	check("an action that it has run", "ann", 5000, 50_000, 40)
	for account, ran := range map[string]time.Duration{"ann": 19 * time.Second, "bob": 20 * time.Second} {
		b.runner.run = taking(ran)
		m := b.assignment(account, true)
		m.Account, m.DeclaredMillis = []byte(account), 5000
		if err := b.w.workshop.serve(t.Context(), b.parsed(m)); err != nil {
			t.Fatal(err)
		}
	}
	b.restart()
	check("after a longer build", "ann", 5000, 50_000, 5000)
	check("after an overrun", "bob", 5000, 6*escrow.One, 5000)
	if err := b.stateDB.Put(bucketOverruns, accountKey("bob"), &overrunRecord{time.Now().Add(-overrunAge).UnixMilli()}); err != nil {
		t.Fatal(err)
	}
	check("a day later", "bob", 5000, 50_000, 5000)
}

// bidOn returns the worker's bid in an auction.
func (b *bench) bidOn(a *gavelv1.Auction) (r bidRecord) {
	b.t.Helper()
	if err := b.bid(a, 0); err != nil {
		b.t.Fatal(err)
	}
	if found, err := b.stateDB.Get(bucketBids, build.ID(a.Auction), &r); err != nil || !found {
		b.t.Fatalf("no bid: %v", err)
	}
	return r
}

// Older rules refuse a promise, and the worker would forfeit its bid.
func TestOnlyTheOwnerPromisesSpeed(t *testing.T) {
	for _, asked := range []bool{false, true} {
		b := newBench(t, func(c *Config) { c.PromiseSpeed = asked })
		for _, rules := range []build.Rules{build.RulesAssured, build.NewestRules} {
			a := auction(fmt.Sprint(rules))
			a.Rules = uint32(rules)
			if r := b.bidOn(a); r.FinishMillis < 0 != (asked && rules == build.NewestRules) {
				t.Errorf("promise_speed %v under rules %d: a finish of %d ms", asked, rules, r.FinishMillis)
			}
		}
	}
}

func TestNegativePriceNeedsItsRule(t *testing.T) {
	b := newBench(t, func(c *Config) { c.Price = new(Amount(-escrow.One)) })
	for rules, want := range map[build.Rules]escrow.Credits{build.NewestRules: -escrow.One, build.RuleNegativePrices.Since() - 1: 0} {
		a := auction(fmt.Sprint(rules))
		a.Rules = uint32(rules)
		if b.bidOn(a).Price != want {
			t.Errorf("under rules %d it bids %v, want %v", rules, b.bidOn(a).Price, want)
		}
	}
}

func TestMedianAndMemoryAreBounded(t *testing.T) {
	b := newBench(t, nil)
	e := newEstimator(b.stateDB)
	for i := range int64(40) {
		if err := e.learn(id("x"), "host", i); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := e.estimate(id("x"), "host", 1000); err != nil || got != 35 {
		t.Errorf("median of the last %d: %d, %v", estimateSamples, got, err)
	}
}
