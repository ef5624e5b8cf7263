package scenarios

import (
	"bytes"
	"slices"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// opened submits a stranger's build a second later, and opens its auction.
func (f *farm) opened(lane build.Lane) ID {
	f.t.Helper()
	f.tick(1_000)
	id := f.submit(1, f.terms(lane))
	f.duties()
	f.wantState(id, build.Bidding)
	return id
}

func (f *farm) wantState(id ID, want build.State) {
	f.t.Helper()
	if b := f.build(id); b.State != want {
		f.t.Fatalf("the build is %v with %d bids and %d passes, want %v", b.State, len(b.Bids), len(b.Passed), want)
	}
}

func (f *farm) passCommand(id ID, w int) build.Command {
	return f.command(f.workers[w], build.TypePass, &build.Pass{Build: id, Auction: f.build(id).Auction()})
}

func (f *farm) bidCommand(id ID, w int) build.Command {
	return f.command(f.workers[w], build.TypeBid, &build.PlaceBid{Build: id, Auction: f.build(id).Auction(), Commitment: ID{1}})
}

// offered says whether the farm asks a worker for a bid.
func (f *farm) offered(id ID, w int) bool {
	return slices.ContainsFunc(f.state().Assignments(build.AccountID(f.workers[w])).Auctions, func(o AuctionOffer) bool { return o.Build == id && !o.Committed })
}

// othersPass lets all workers pass that are asked for a bid, except some.
func (f *farm) othersPass(id ID, except ...int) {
	f.t.Helper()
	auction := f.build(id).Auction()
	for w := range f.workers {
		if f.build(id).Auction() == auction && f.offered(id, w) && !slices.Contains(except, w) {
			f.must(f.passCommand(id, w))
		}
	}
}

// completed opens bids, and takes the build to its settlement, where the judge reads its record.
func (f *farm) completed(id ID, opens ...build.Command) *build.Build {
	f.t.Helper()
	for _, m := range opens {
		f.must(m)
	}
	f.duties()
	f.run(id, honest)
	f.deliver(id)
	f.wantState(id, build.Settled)
	f.same()
	return f.build(id)
}

func TestTheLastAnswerClosesTheAuction(t *testing.T) {
	for name, passing := range map[string][]int{"all bid": nil, "a bid is last": {2, 5}, "a pass is last": {3, 7}} {
		t.Run(name, func(t *testing.T) {
			f, _ := spot(t)
			id := f.opened(build.LaneSpot)
			var opens []build.Command
			var passed []ID
			for w, price := range bids(8) {
				f.tick(10)
				f.wantState(id, build.Bidding)
				if slices.Contains(passing, w) {
					f.must(f.passCommand(id, w))
					passed = append(passed, build.AccountID(f.workers[w]))
				} else {
					opens = append(opens, f.sealBid(id, w, price, 1000))
				}
				f.snapshotRestore(1 + w%2)
				f.same()
			}
			f.wantState(id, build.Revealing)
			if due := f.coordinatorCommands(); len(due) > 0 {
				t.Fatalf("the reveals wait for a coordinator's %v", due[0].Type)
			}
			b := f.completed(id, opens...)
			if b.ClosedAt != b.OpenedAt+80 || b.AwardedAt != b.ClosedAt || !slices.Equal(b.Passed, passed) || len(b.Barred) > 0 {
				t.Errorf("opened at %d, closed at %d, awarded at %d, %d passed, %d barred", b.OpenedAt, b.ClosedAt, b.AwardedAt, len(b.Passed), len(b.Barred))
			}
			if f.builderOf(id) != 0 || b.Payment != secondPay {
				t.Errorf("worker %d is paid %v, want the second price for the first", f.builderOf(id), b.Payment)
			}
		})
	}
}

func TestAPassIsFinal(t *testing.T) {
	f, _ := spot(t)
	id := f.opened(build.LaneSpot)
	before := f.balance(build.AccountID(f.workers[0]))
	first := f.passCommand(id, 0)
	f.must(first)
	f.must(first)
	f.must(f.passCommand(id, 0))
	f.refused(build.CodeExists, f.bidCommand(id, 0))
	if b := f.build(id); len(b.Passed) != 1 || len(b.Bids) != 0 || f.offered(id, 0) || f.balance(build.AccountID(f.workers[0])) != before {
		t.Errorf("%d passes and %d bids, and the worker is asked again: %t", len(b.Passed), len(b.Bids), f.offered(id, 0))
	}
	f.must(f.bidCommand(id, 1))
	f.refused(build.CodeExists, f.passCommand(id, 1))
	f.refused(build.CodeNotAllowed, f.command(f.requesters[0], build.TypePass, &build.Pass{Build: id, Auction: f.build(id).Auction()}))
	f.refused(build.CodeWrongState, f.command(f.workers[2], build.TypePass, &build.Pass{Build: id, Auction: ID{1}}))
	f.refused(build.CodeMalformed, f.command(f.workers[2], build.TypePass, rawPayload{4}))
	f.same()
}

// The auctioneer cannot close for a silent worker, and a pass after the time changes nothing.
func TestOneSilentWorkerKeepsTheAuctionOpen(t *testing.T) {
	f, _ := spot(t)
	id := f.opened(build.LaneSpot)
	opens := []build.Command{f.sealBid(id, 1, 2*credit, 1000), f.sealBid(id, 2, 3*credit, 1000)}
	f.othersPass(id, 0)
	f.tick(299)
	b := f.build(id)
	auctioneer := f.genesis.Coordinators[build.MemberIndex(f.genesis.Coordinators, b.Auctioneer)].Key
	f.refused(build.CodeWrongState, f.command(auctioneer, build.TypeAuctioneer, &build.Auctioneer{Build: id, Auction: b.Auction(), Act: build.ActClose}))
	f.tick(1)
	f.refused(build.CodeWrongState, f.passCommand(id, 0))
	f.refused(build.CodeWrongState, f.bidCommand(id, 0))
	f.wantState(id, build.Bidding)
	f.tick(40)
	f.duties()
	f.refused(build.CodeWrongState, f.passCommand(id, 0))
	if b := f.completed(id, opens...); b.ClosedAt != b.OpenedAt+300 || len(b.Passed) != 5 || len(b.Barred) > 0 {
		t.Errorf("opened at %d, closed at %d, %d passed, %d barred", b.OpenedAt, b.ClosedAt, len(b.Passed), len(b.Barred))
	}
}

// If the farm waited only for free workers, the last bidder could cut a busy rival off.
func TestTheAuctionWaitsForABusyWorker(t *testing.T) {
	f, _ := spot(t)
	other := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(other, prices(8)...)
	id := f.opened(build.LaneSpot)
	if f.worker(0).Idle() {
		t.Fatal("the cheapest worker is not busy")
	}
	opens := []build.Command{f.sealBid(id, 1, bids(3)[1], 1000), f.sealBid(id, 2, bids(3)[2], 1000)}
	f.othersPass(id, 0)
	f.wantState(id, build.Bidding)
	f.must(f.command(f.requesters[0], build.TypeCancel, &build.Cancel{Build: other}))
	f.tick(299)
	opens = append(opens, f.sealBid(id, 0, bids(3)[0], 1000))
	f.wantState(id, build.Revealing)
	if b := f.completed(id, opens...); f.builderOf(id) != 0 || b.Payment != secondPay {
		t.Errorf("worker %d is paid %v", f.builderOf(id), b.Payment)
	}
}

// Such auctions once followed each other as fast as Raft could go, until a bidder was free.
func TestAnAuctionPausesIfTheBiddersAreBusyAndTheFreeWorkersPass(t *testing.T) {
	f, _ := spot(t)
	f.auctioned(f.submit(0, f.terms(build.LaneSpot)), prices(8)...)
	id := f.opened(build.LaneSpot)
	open := f.sealBid(id, 0, credit, 1000)
	f.othersPass(id)
	f.must(open)
	f.duties()
	if b := f.build(id); b.State != build.Queued || b.Dispatched || b.NotBefore != f.state().Now()+f.genesis.Params.RetryMillis {
		t.Errorf("the build is %v in auction %d, and waits until %d at %d", b.State, b.AuctionNumber, b.NotBefore, f.state().Now())
	}
}

func TestPassesOfAllEndABuildAfterFourAuctions(t *testing.T) {
	f, _ := spot(t)
	id := f.submit(0, f.terms(build.LaneSpot))
	var stale []build.Command
	for n := range 4 {
		f.tick(f.genesis.Params.RetryMillis)
		f.duties()
		f.wantState(id, build.Bidding)
		for _, m := range stale {
			f.refused(build.CodeWrongState, m)
		}
		stale = append(stale, f.passCommand(id, 0))
		f.othersPass(id)
		if b := f.build(id); n < 3 && (b.State != build.Queued || int(b.AuctionNumber) != n+1 || len(b.Passed) > 0 || b.ClosedAt != 0) {
			t.Fatalf("after auction %d the build is %v, with %d passes and a close at %d", n, b.State, len(b.Passed), b.ClosedAt)
		}
	}
	if b := f.build(id); b.Verdict != build.NoBids || len(b.Passed) != 8 || b.NoLots {
		t.Errorf("%v with %d passes, and NoLots is %t", b.Verdict, len(b.Passed), b.NoLots)
	}
	f.same()
}

func TestNoAuctionWaitsForAWorkerThatMayNotBid(t *testing.T) {
	auctioneers := func(t *testing.T) (*farm, int) {
		f, _ := spot(t)
		for i := range f.genesis.Coordinators {
			f.genesis.Coordinators[i].Operator = "op-003"
		}
		return f, 3
	}
	leased := func(t *testing.T) (*farm, int) {
		f := leaseFarm(t, 5, 9)
		return f, f.buyLease(0, 2, 3*credit)
	}
	for lane, setUp := range map[build.Lane]func(*testing.T) (*farm, int){build.LaneSpot: auctioneers, build.LaneLease: leased} {
		t.Run(lane.String(), func(t *testing.T) {
			f, barred := setUp(t)
			id := f.opened(lane)
			f.refused(build.CodeNotAllowed, f.bidCommand(id, barred))
			f.must(f.bidCommand(id, (barred+1)%len(f.workers)))
			f.othersPass(id)
			f.wantState(id, build.Revealing)
			b := new(build.Build) // as a snapshot has it
			check(t, wire.Decode(wire.Encode(f.build(id)), b))
			if !slices.Equal(b.Barred, []ID{build.AccountID(f.workers[barred])}) {
				t.Errorf("barred are %x, want worker %d", b.Barred, barred)
			}
			f.same()
		})
	}
}

func TestOnlyTheInvitedAnswer(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: build.MaxInvited + 8, replicas: 2, drop: 10_000 * credit, stake: 1_000 * credit, seed: 5})
	id := f.opened(build.LaneSpot)
	for w := range f.workers {
		if !f.offered(id, w) {
			f.refused(build.CodeNotAllowed, f.passCommand(id, w))
		}
	}
	open := f.sealBid(id, f.workerIndex(f.build(id).Invitation.Workers[0]), credit, 1000)
	f.othersPass(id)
	f.wantState(id, build.Revealing)
	f.snapshotRestore(1)
	if b := f.completed(id, open); len(b.Passed) != build.MaxInvited-1 || b.ClosedAt != b.OpenedAt {
		t.Errorf("%d passes, opened at %d, closed at %d", len(b.Passed), b.OpenedAt, b.ClosedAt)
	}
}

// A lone bid waits for a second one, but only from a worker that can still send it.
func TestLateBidsAreNotAwaitedFromAWorkerThatPassed(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 16, operators: 8, replicas: 1, drop: 10_000 * credit, stake: 1_000 * credit, seed: 7})
	for silent, closes := range map[int]int64{
		8: 300,   // of the bidder's operator
		1: 3_300, // of another one
	} {
		id := f.opened(build.LaneSpot)
		open := f.sealBid(id, 0, credit, 1000)
		f.othersPass(id, silent)
		f.endBidding(id)
		f.duties()
		if b := f.completed(id, open); b.ClosedAt != b.OpenedAt+closes {
			t.Errorf("with worker %d silent, bidding lasts %d ms, want %d", silent, b.ClosedAt-b.OpenedAt, closes)
		}
	}
	id := f.opened(build.LaneSpot)
	open := f.sealBid(id, 0, credit, 1000)
	f.othersPass(id, 1)
	f.tick(400)
	f.must(f.passCommand(id, 1))
	if b := f.completed(id, open); b.ClosedAt != b.OpenedAt+400 {
		t.Errorf("after a pass in the extra time, bidding lasts %d ms", b.ClosedAt-b.OpenedAt)
	}
}

func TestLotsAreDrawnOnlyIfTheyCanDecide(t *testing.T) {
	for name, c := range map[string]struct {
		prices   []escrow.Credits
		unopened int // how many of the last bids stay sealed
		chance   uint32
		lots     bool
	}{
		"a lone bid":             {prices: []escrow.Credits{1}},
		"different prices":       {prices: []escrow.Credits{1, 2, 3}},
		"a tie for the first":    {prices: []escrow.Credits{1, 1, 3}, lots: true},
		"a tie of successors":    {prices: []escrow.Credits{1, 2, 2}, lots: true},
		"a tie below the floor":  {prices: []escrow.Credits{-11, -12, 3}, lots: true},
		"a tie that stays shut":  {prices: []escrow.Credits{1, 2, 2}, unopened: 1},
		"equal chances, no tie":  {prices: []escrow.Credits{1, 2, 3, 4}, chance: 2, lots: true},
		"a chance of one, a tie": {prices: []escrow.Credits{2, 2}, chance: 1, lots: true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 8, replicas: 2, drop: 10_000 * credit, stake: 1_000 * credit, seed: 7,
				rules: func(p *build.Pool, _ *build.Params) { p.Settings.Chance = c.chance }})
			id := f.opened(build.LaneSpot)
			var opens []build.Command
			for w, price := range c.prices {
				opens = append(opens, f.sealBid(id, w, price*credit, 1000))
			}
			f.othersPass(id)
			for _, m := range opens[:len(opens)-c.unopened] {
				f.must(m)
			}
			if c.unopened > 0 {
				f.tick(f.genesis.Params.RevealMillis)
			}
			f.snapshotRestore(1)
			b := f.build(id)
			d, demanded := b.Demand(build.LaneSpot)
			_, clears := b.Act()
			if demanded != c.lots || demanded && d.Purpose != build.PurposeAward || clears == c.lots || b.NoLots == c.lots {
				t.Fatalf("the farm demands %q, the auctioneer may clear: %t, NoLots is %t", d.Purpose, clears, b.NoLots)
			}
			f.duties()
			if len(c.prices) > 1 { // the successor is found without another draw
				f.givesUp(id, f.build(id).Builder())
			}
			f.wantState(id, build.Awarded)
			b = f.completed(id)
			if _, drawn := b.Draw(build.PurposeAward); drawn != c.lots || (b.Sigma != [48]byte{}) != c.lots {
				t.Errorf("the record has lots: %t", drawn)
			}
		})
	}
}

// The lots decide between the successors of a winner that defaults, and not their order.
func TestTiedSuccessorsBothWin(t *testing.T) {
	f, _ := spot(t)
	won := map[int]bool{}
	for range 12 {
		id := f.opened(build.LaneSpot)
		opens := []build.Command{f.sealBid(id, 0, credit, 1000), f.sealBid(id, 1, 2*credit, 1000), f.sealBid(id, 2, 2*credit, 1000)}
		f.othersPass(id)
		f.openBids(id, opens...)
		f.givesUp(id, f.build(id).Builder())
		f.must(f.command(f.workers[0], build.TypeUpdate, &build.Update{Platforms: []string{"host"}}))
		f.completed(id)
		won[f.builderOf(id)] = true
	}
	if len(won) != 2 || !won[1] || !won[2] {
		t.Errorf("the successors were %v", won)
	}
}

// An auctioneer that does not clear is replaced, also where no draw has started its time.
func TestAnIdleAuctioneerIsReplacedWithoutLots(t *testing.T) {
	f, _ := spot(t)
	id := f.opened(build.LaneSpot)
	open := f.sealBid(id, 0, credit, 1000)
	f.othersPass(id)
	f.must(open)
	f.tick(f.genesis.Params.AuctioneerMillis)
	if b := f.completed(id); b.AuctioneerRound != 1 || !b.NoLots {
		t.Errorf("%d auctioneers were replaced, and NoLots is %t", b.AuctioneerRound, b.NoLots)
	}
}

// Release 1997cb3f knows no pass. It answers as for any unknown command of a worker, and so must a newer replica of its farm.
func TestRules11RefuseAPassAsUnknown(t *testing.T) {
	var states [2][]byte
	for i, kind := range []build.Type{build.TypePass, 250} {
		f, _ := spotUnder(t, build.RulesShared)
		id := f.opened(build.LaneSpot)
		f.refused(build.CodeMalformed, f.command(f.workers[0], kind, &build.Pass{Build: id, Auction: f.build(id).Auction()}))
		if !f.offered(id, 0) {
			t.Error("the worker is no longer asked for a bid")
		}
		states[i] = append(wire.Encode(f.build(id)), wire.Encode(f.worker(0))...)
	}
	if !bytes.Equal(states[0], states[1]) {
		t.Error("a pass leaves another build or worker than an unknown command")
	}
}

func TestABuildOfRules11KeepsItsAuctionAfterTheSwitch(t *testing.T) {
	f, _ := spotUnder(t, build.RulesShared)
	id := f.opened(build.LaneSpot)
	f.must(f.rulesCommand(build.RulesFair, 3))
	f.refused(build.CodeNotAllowed, f.passCommand(id, 0))
	var opens []build.Command
	for w, price := range prices(8) {
		opens = append(opens, f.sealBid(id, w, price, 1000))
	}
	f.tick(299)
	f.duties()
	f.wantState(id, build.Bidding)
	f.snapshotRestore(1)
	f.tick(1)
	f.duties()
	b := f.completed(id, opens...)
	if _, drawn := b.Draw(build.PurposeAward); !drawn || b.NoLots || b.ClosedAt != 0 {
		t.Errorf("lots: %t, NoLots: %t, closed at %d", drawn, b.NoLots, b.ClosedAt)
	}
}

// answerAuction is a bid or, now and then, a pass, which may follow the worker's own bid. Older rules draw no random number here, because their
// commands decide the hashes of golden_test.go.
func (c *chaos) answerAuction(w int, o AuctionOffer) build.Command {
	if c.state().Rules().Has(build.RuleEarlyClose) && c.rng.IntN(4) == 0 {
		return c.passCommand(o.Build, w)
	}
	if c.state().Rules().Has(build.RuleJointAnswers) && c.rng.IntN(4) == 0 {
		return c.joint(w, c.bid(w, o), c.passCommand(o.Build, w))
	}
	return c.bid(w, o)
}
