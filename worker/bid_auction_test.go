package worker

import (
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"strings"
	"sync"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/testkit/longtest"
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
	rng := mathrand.New(mathrand.NewPCG(longtest.Seed(t), 0))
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

// asking is a list of duties with one auction.
func asking(rules build.Rules, farmMillis int64) *gavelv1.Assignments {
	a := auction("a")
	a.Rules = uint32(rules)
	return &gavelv1.Assignments{Registered: true, FarmMillis: farmMillis, Stake: int64(100 * escrow.One), Auctions: []*gavelv1.Auction{a}}
}

// answer does the duties that a list of duties gives the bidder.
func (b *bench) answer(a *gavelv1.Assignments) (err error) {
	for _, d := range b.w.askedBids(nil, a) {
		err = errors.Join(err, d.run(b.t.Context()))
	}
	return err
}

func TestAWorkerThatDeclinesPasses(t *testing.T) {
	for why, change := range map[string]func(*bench, *gavelv1.Assignments){
		"exceeds the reserve": func(_ *bench, a *gavelv1.Assignments) { a.Auctions[0].Reserve = 1_999_999 },
		"is leaving":          func(b *bench, _ *gavelv1.Assignments) { b.w.attendance.leaving.Store(true) },
	} {
		t.Run(why, func(t *testing.T) {
			for rules, want := range map[build.Rules]int{build.RulesFair: 1, build.RulesShared: 0} { // rules 11 know no pass
				b, a := newBench(t, nil), asking(rules, 1100)
				change(b, a)
				if err := b.answer(a); err != nil {
					t.Fatal(err)
				}
				passes, bids := b.farm.of(build.TypePass), b.farm.of(build.TypeBid)
				if len(passes) != want || len(bids) > 0 || !strings.Contains(b.log.String(), why) {
					t.Fatalf("under rules %d: %d passes and %d bids, want %d passes, with the reason in the log", rules, len(passes), len(bids), want)
				}
				if want > 0 && *passes[0].(*build.Pass) != (build.Pass{Build: id("build of a"), Auction: id("a")}) {
					t.Errorf("it sends %+v", passes[0])
				}
			}
		})
	}
}

// A pass that the farm refuses came too late. One that got no answer is sent again, or the auction would wait its whole time.
func TestOnlyALostPassIsRepeated(t *testing.T) {
	for answer, again := range map[error]bool{refusal(build.CodeWrongState): false, errors.New("no answer"): true} {
		b := newBench(t, func(c *Config) { c.Price = nil })
		b.farm.answer = func(build.Type, wire.Record) error { return answer }
		if err := b.answer(asking(build.RulesFair, 1100)); (err != nil) != again {
			t.Errorf("after %v the duty ends with %v", answer, err)
		}
	}
}

// The farm may have the first bid. A pass would then be refused, and otherwise it would throw the bid away.
func TestAStoredBidIsSentAgainAndNotWithdrawn(t *testing.T) {
	b, a := newBench(t, nil), asking(build.RulesFair, 1100)
	first := b.answer(a)
	b.w.attendance.leaving.Store(true)
	if err := errors.Join(first, b.answer(a)); err != nil {
		t.Fatal(err)
	}
	if passes, bids := len(b.farm.of(build.TypePass)), len(b.farm.of(build.TypeBid)); passes != 0 || bids != 2 {
		t.Errorf("%d passes and %d bids", passes, bids)
	}
	b.checkBids("a")
}

// A full worker once passed. The search for attacks found that a dearer rival then gained by answering late.
func TestAFullWorkerBidsWhereAnAuctionCanCloseEarly(t *testing.T) {
	for rules, want := range map[build.Rules]int{build.RulesFair: 1, build.RulesShared: 0} {
		b, a := newBench(t, nil), asking(rules, 1100)
		a.Leases = []*gavelv1.Lease{b.assignment("l", true)}
		if err := b.answer(a); err != nil {
			t.Fatal(err)
		}
		if bids, passes := len(b.farm.of(build.TypeBid)), len(b.farm.of(build.TypePass)); bids != want || passes > 0 {
			t.Errorf("under rules %d: %d bids and %d passes, want %d bids", rules, bids, passes, want)
		}
	}
}

// All workers passed, so the requester could only guess which maximum price would do.
func TestWorkerNamesItsPriceOnlyInTheLastAuction(t *testing.T) {
	for _, c := range []struct {
		rules  build.Rules
		number uint32
		bids   int
	}{{build.RulesSized, 2, 0}, {build.RulesSized, 3, 1}, {build.RulesSized, 4, 0}, {build.RulesFair, 3, 0}} {
		b, a := newBench(t, nil), auction("a")
		auctionID := build.AuctionID(build.ID(a.Build), c.number)
		a.Auction, a.Rules, a.Reserve = auctionID[:], uint32(c.rules), 1
		if err := b.bid(a, 0); err != nil {
			t.Fatal(err)
		}
		if bids := len(b.farm.of(build.TypeBid)); bids != c.bids {
			t.Errorf("%+v: %d bids", c, bids)
		}
	}
}
