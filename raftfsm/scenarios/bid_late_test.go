package scenarios

import (
	"strings"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

// nextAuction lets time pass until the build takes bids, or has ended.
func (f *farm) nextAuction(id ID) {
	for f.duties(); f.build(id).State == build.Queued; f.duties() {
		f.tick(250)
	}
}

// staysOpen lets time pass, and reports whether the build's auction still takes bids.
func (f *farm) staysOpen(id ID, millis int64) bool {
	for ; millis > 0 && f.build(id).State == build.Bidding; millis -= 250 {
		f.tick(250)
		f.duties()
	}
	return f.build(id).State == build.Bidding
}

// Sellers that were 400 ms away never got a bid in. Every build ended with "nobody bid", and cost a fee.
func TestLateBidsDelayABuild(t *testing.T) {
	for late, want := range map[int64]uint32{3_000: 0, 6_000: 1, 12_000: 2, 24_000: 3} {
		f := timedSpot(t, 6)
		id := f.submit(0, f.sized(980))
		for f.nextAuction(id); !f.staysOpen(id, late); f.nextAuction(id) {
			if f.build(id).AuctionNumber > want {
				t.Fatalf("auction %d has not waited %d ms", want, late)
			}
		}
		f.auctioned(id, 5_000, 10_000)
		wantPay(t, f.runTimed(id, 980, takes(980)), 14_000, 20_000)
		if got := f.build(id).AuctionNumber; got != want {
			t.Errorf("bids after %d ms came in auction %d, want %d", late, got, want)
		}
	}
}

// Auctions in which the workers were busy counted towards the four, so the first late answer ended the build.
func TestLateBidsCountAfterFourBusyAuctions(t *testing.T) {
	f := flatFarm(t, build.LaneSpot, build.Settings{})
	busy := f.awardedAt(f.sized(100_000), 5_000)
	id := f.submit(0, f.sized(980))
	for f.nextAuction(id); f.build(id).AuctionNumber < 5; f.nextAuction(id) {
		f.othersPass(id)
		f.staysOpen(id, 30_000)
	}
	f.must(f.cancelCommand(busy))
	if f.staysOpen(id, 30_000) || f.build(id).State != build.Queued {
		t.Fatalf("after an auction without an answer the build is %v", f.build(id).State)
	}
	f.nextAuction(id)
	if !f.staysOpen(id, 24_000) {
		t.Fatal("the auction has not waited for a first bid")
	}
	f.auctioned(id, 5_000, 13_000)
	wantPay(t, f.runTimed(id, 980, takes(980)), 15_000, 20_000)
}

func TestUnopenedBidsDoNotEndABuild(t *testing.T) {
	for rules, want := range map[build.Rules]build.State{build.RulesPaid: build.Settled, build.NewestRules: build.Queued} {
		f := spotAlone(t, rules)
		id := f.opened(build.LaneSpot)
		f.must(f.bidCommand(id, 0))
		f.othersPass(id)
		f.tick(30_000)
		f.duties()
		f.wantState(id, want)
	}
}

// A request must not keep the queue busy for nothing. So a pass makes an auction count, even if another worker is silent.
func TestUnservedRequestPaysTheAuctioneer(t *testing.T) {
	f := timedSpot(t, 6)
	id := f.submit(0, f.sized(980))
	for f.nextAuction(id); f.build(id).State != build.Settled; f.nextAuction(id) {
		f.othersPass(id, 0)
		f.staysOpen(id, 30_000)
	}
	if b := f.build(id); b.Verdict != build.NoBids || b.AuctionNumber != 3 || earnedAs(b, b.Auctioneer, "auctioneer") != auctionFee || b.Cost() != auctionFee {
		t.Errorf("the build is %v in auction %d, and cost %v", b.Verdict, b.AuctionNumber, b.Cost())
	}
}

func TestBuildWithoutAnyAnswerWaitsUntilItsDeadline(t *testing.T) {
	f := timedSpot(t, 6)
	terms := f.sized(980)
	terms.DeadlineMillis = f.state().Now() + 100_000
	id := f.submit(0, terms)
	f.stalls(130_000)
	if b := f.build(id); b.Verdict != build.Expired || b.AuctionNumber < 5 || b.Cost() != 0 {
		t.Errorf("the build is %v in auction %d, and cost %v", b.Verdict, b.AuctionNumber, b.Cost())
	}
}

// After one of six sellers had left, the advice was more validators, then fewer, then more.
func TestSmallMarketSaysHowManySellersItLacks(t *testing.T) {
	f := timedSpot(t, 6)
	refusal := func(validators uint32) string {
		terms := f.sized(980, func(t *build.Terms) { t.Validators = validators })
		return f.refused(build.CodeTooFew, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms}))
	}
	if says := refusal(3); !strings.Contains(says, "lower --validators") {
		t.Errorf("a market that serves two validators refuses three with %q", says)
	}
	for w, want := range []string{
		`the market lacks 1 seller: a build needs workers with stake from 6 independent operators, and pool "pool" has 5`,
		`the market lacks 2 sellers: a build needs workers with stake from 6 independent operators, and pool "pool" has 4`,
	} {
		f.must(f.stakeCommand(w, -1_000*credit))
		for validators := uint32(1); validators <= 3; validators++ {
			if says := refusal(validators); says != want {
				t.Errorf("%d validators are refused with %q", validators, says)
			}
		}
	}
}
