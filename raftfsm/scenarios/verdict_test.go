package scenarios

import (
	"strings"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// auctioned takes a build to its award; worker i bids prices[i], 0 does not bid.
func (f *farm) auctioned(id ID, prices ...escrow.Credits) {
	f.t.Helper()
	f.duties()
	b := f.build(id)
	if b.State != build.Bidding {
		f.t.Fatalf("the build is %v, want bidding", b.State)
	}
	nonces := map[int]ID{}
	for w, p := range prices {
		if p == 0 {
			continue
		}
		var nonce ID
		seeded{f.rng}.Read(nonce[:])
		nonces[w] = nonce
		f.must(f.command(f.workers[w], build.TypeBid, &build.PlaceBid{Build: id, Auction: b.Auction(),
			Commitment: build.BidCommitment(f.state().Cluster(), b.Auction(), build.AccountID(f.workers[w]), p, 1000, ID{}, nonce)}))
	}
	f.endBidding(id)
	f.duties()
	for w, p := range prices {
		if p != 0 {
			f.must(f.command(f.workers[w], build.TypeReveal, &build.Reveal{Build: id, Auction: b.Auction(), Price: p, FinishMillis: 1000, Nonce: nonces[w]}))
		}
	}
	f.duties()
}

// run starts and commits every assignment of a build; outcome says what a worker gets.
func (f *farm) run(id ID, outcome func(w int, a *build.Attempt) (string, build.Status)) {
	f.t.Helper()
	for again := true; again; {
		again = false
		for _, a := range append([]build.Attempt(nil), f.build(id).Attempts...) {
			if !a.Active() {
				continue
			}
			again = true
			w := f.workerIndex(a.Worker)
			lease := a.Lease(id)
			f.must(f.command(f.workers[w], build.TypeStart, &build.LeaseRef{Build: id, Lease: lease}))
			f.tick(50)
			content, status := outcome(w, &a)
			f.must(f.commitCommand(w, id, lease, result(content, status)))
		}
		f.duties()
		f.open()
		if b := f.build(id); b.State == build.Panel && !b.Panelled {
			f.tick(2000)
			again = true
		}
		again = again || f.build(id).State == build.Recheck || f.build(id).State == build.Panel
	}
}

// deliver stores the outputs that are asked for.
func (f *farm) deliver(id ID) {
	f.t.Helper()
	b := f.build(id)
	f.must(f.vouch(build.TypeStored, id, b.Attempts[b.Uploader].Lease(id), b.Delivered, 2))
}

// uploadEnds lets the time of a silent uploader run out.
func (f *farm) uploadEnds(id ID) {
	f.t.Helper()
	b := f.build(id)
	f.tick(b.Attempts[b.Uploader].LeaseUntil - f.state().Now())
}

// left is what the build took from its requester for good.
func (f *farm) left(requester int, before escrow.Credits) escrow.Credits {
	return before - f.balance(build.AccountID(f.requesters[requester]))
}

const credit = escrow.Credits(1_000_000)

func spot(t *testing.T) (*farm, escrow.Credits) { return spotUnder(t, build.NewestRules) }

func spotUnder(t *testing.T, r build.Rules) (*farm, escrow.Credits) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 8, replicas: 3, drop: 10_000 * credit, stake: 1_000 * credit, seed: 7, under: r})
	return f, f.balance(build.AccountID(f.requesters[0]))
}

// bids are 0.6, 0.65, 0.7 and so on. For a plain build the first eight are below the validators' pay of one credit.
func bids(n int) (out []escrow.Credits) {
	for i := range n {
		out = append(out, 600_000+escrow.Credits(i)*50_000)
	}
	return out
}

// secondPay is what the winner among eight bids earns if it is paid by time: 0.65 + 2/7 · (1 − 0.65).
const secondPay escrow.Credits = 750_000

// secondPayUnder is what the winner among eight bids earns under these rules.
func secondPayUnder(rules build.Rules) escrow.Credits {
	if rules.Has(build.RuleSpotPaysByTime) {
		return secondPay
	}
	return bids(2)[1]
}

// prices are 1.1, 1.2 and so on. A pool that pays by time pays a plain build one credit at these bids.
func prices(n int) []escrow.Credits {
	var out []escrow.Credits
	for i := range n {
		out = append(out, credit+escrow.Credits(i+1)*credit/10)
	}
	return out
}

func honest(int, *build.Attempt) (string, build.Status) { return "right", build.StatusExited }

// All agree: P + kf + a leave the escrow (docs/spec/PROTOCOL.md section 9).
func TestAgreed(t *testing.T) {
	f, before := spot(t)
	id := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(id, bids(8)...)
	b := f.build(id)
	if b.State != build.Awarded || b.Stake != 22*credit {
		t.Fatalf("state %v, stake %v", b.State, b.Stake)
	}
	f.run(id, honest)
	f.deliver(id)
	b = f.build(id)
	if b.State != build.Settled || b.Verdict != build.Agreed {
		t.Fatalf("state %v, verdict %v: %s", b.State, b.Verdict, b.Reason)
	}
	second := secondPay
	if b.Payment != second {
		t.Errorf("paid %v, want the second price %v", b.Payment, second)
	}
	if got, want := f.left(0, before), second+2*credit+credit/10; got != want {
		t.Errorf("%v left escrow, want %v", got, want)
	}
	f.same()
}

// A forger is judged wrong: its stake pays (4k+1)f + a + u, and the requester pays
// nothing. Since RulesSecured the requester pays what an ordinary build costs, and the
// stake only what the dispute costs. Under the first rules it does not matter whether the forger repeats its
// forgery.
func TestForgerJudged(t *testing.T) {
	forgerJudged(t, build.RulesFirst, false)
	forgerJudged(t, build.RulesFirst, true)
	forgerJudged(t, build.NewestRules, true)
}

func forgerJudged(t *testing.T, rules build.Rules, repeats bool) {
	f, before := spotUnder(t, rules)
	id := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(id, bids(8)...)
	treasury := f.balance(f.state().Treasury())
	forger := build.AccountID(f.workers[0])
	had := f.balance(forger)
	f.run(id, func(w int, a *build.Attempt) (string, build.Status) {
		if w == 0 && (a.Round == build.RoundFirst || repeats) {
			return "forged", build.StatusExited
		}
		return "right", build.StatusExited
	})
	f.deliver(id)
	b := f.build(id)
	if b.Verdict != build.Judged || !b.Builder().Slashed {
		t.Fatalf("verdict %v, slashed %v: %s", b.Verdict, b.Builder().Slashed, b.Reason)
	}
	price, ordinary := secondPayUnder(rules), escrow.Credits(0)
	fees := 9*credit + credit/10 + credit // (4k+1)f + a + u
	if rules.Has(build.RuleRequesterAlwaysPays) {
		ordinary = price + 2*credit + credit/10
		fees -= ordinary + credit // an upload has no fee of its own
	}
	if got := f.left(0, before); got != ordinary {
		t.Errorf("the requester paid %v, want %v", got, ordinary)
	}
	if got := had - f.balance(forger); got != 22*credit {
		t.Errorf("the forger lost %v, want S = 22", got)
	}
	if got := f.balance(f.state().Treasury()) - treasury; got != 22*credit-fees {
		t.Errorf("the treasury got %v, want the rest %v", got, 22*credit-fees)
	}
	f.same()
}

// The build embeds the time, so everybody's results differ: b + (2k+1)f + a.
func TestTimeEmbedding(t *testing.T) {
	f, before := spot(t)
	id := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(id, bids(8)...)
	n := 0
	f.run(id, func(int, *build.Attempt) (string, build.Status) {
		n++
		return string(rune('a' + n)), build.StatusExited
	})
	f.deliver(id)
	b := f.build(id)
	if b.Verdict != build.NonDeterministic {
		t.Fatalf("verdict %v: %s", b.Verdict, b.Reason)
	}
	if !strings.HasPrefix(b.Reason, "flaky: ") {
		t.Errorf("the reason is %q", b.Reason)
	}
	for i := range b.Attempts {
		if b.Attempts[i].Slashed {
			t.Errorf("attempt %d is slashed", i)
		}
	}
	if got, want := f.left(0, before), bids(8)[0]+5*credit+credit/10; got != want {
		t.Errorf("%v left escrow, want b + (2k+1)f + a = %v", got, want)
	}
	f.same()
}

// The result depends on the machine: b + (4k+2)f + a.
func TestEnvironmentDependent(t *testing.T) {
	f, before := spot(t)
	id := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(id, bids(8)...)
	panel := 0
	f.run(id, func(w int, a *build.Attempt) (string, build.Status) {
		if a.Round == build.RoundPanel {
			panel++
			return string(rune('A' + max(panel, 2))), build.StatusExited // one pair: no two thirds, not all distinct
		}
		return string(rune('a' + w)), build.StatusExited
	})
	f.deliver(id)
	b := f.build(id)
	if b.Verdict != build.EnvironmentDependent {
		t.Fatalf("verdict %v: %s", b.Verdict, b.Reason)
	}
	if got, want := f.left(0, before), bids(8)[0]+10*credit+credit/10; got != want {
		t.Errorf("%v left escrow, want b + (4k+2)f + a = %v", got, want)
	}
	f.same()
}

// The winner dies before its commitment, and the build costs its requester no more. The winner pays for two runs. Under
// rules 9 its successor costs P′, and it pays P′ − P to the requester.
func TestWinnerDies(t *testing.T) {
	winnerDies(t, build.NewestRules, 2*credit)
	winnerDies(t, build.RulesAssured, bids(8)[2]-bids(8)[1])
}

func winnerDies(t *testing.T, rules build.Rules, fine escrow.Credits) {
	f, before := spotUnder(t, rules)
	id := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(id, bids(8)...)
	dead := build.AccountID(f.workers[0])
	had := f.balance(dead)
	f.tick(5000)
	b := f.build(id)
	if b.State != build.Awarded || b.Builder().Worker != build.AccountID(f.workers[1]) {
		t.Fatalf("state %v, the successor is worker %d", b.State, f.workerIndex(b.Builder().Worker)+1)
	}
	f.run(id, honest)
	f.deliver(id)
	if got := had - f.balance(dead); got != fine {
		t.Errorf("the defaulter lost %v, want %v", got, fine)
	}
	if got, want := f.left(0, before), secondPayUnder(rules)+2*credit+credit/10; got != want {
		t.Errorf("the requester is %v poorer, want %v", got, want)
	}
	f.same()
}

// Every worker passes: the auctioneer has its fee, so that such builds cannot keep the queue busy for nothing.
func TestNobodyBids(t *testing.T) {
	f, before := spot(t)
	id := f.submit(0, f.terms(build.LaneSpot))
	for auctions := 1; f.build(id).State != build.Settled; auctions++ {
		if auctions > 4 {
			t.Fatalf("after %d auctions without a bid the build is %v", auctions-1, f.build(id).State)
		}
		f.duties()
		f.othersPass(id)
		f.tick(1000)
	}
	b := f.build(id)
	if b.Verdict != build.NoBids || f.left(0, before) != credit/10 {
		t.Fatalf("verdict %v, %v left escrow", b.Verdict, f.left(0, before))
	}
	f.same()
}

// The build is not sampled: P + a.
func TestUnsampled(t *testing.T) {
	f, _ := spot(t)
	seen := map[build.State]int{}
	for range 30 {
		before := f.balance(build.AccountID(f.requesters[0]))
		terms := f.terms(build.LaneSpot)
		terms.SamplePPM = 500_000
		id := f.submit(0, terms)
		f.auctioned(id, bids(8)...)
		f.run(id, honest)
		f.deliver(id)
		b := f.build(id)
		seen[b.Verdict]++
		want := 700_000 + credit/10 // 0.65 + 1/7 · (1 − 0.65)
		if b.Verdict == build.Agreed {
			want += 2 * credit
		}
		if got := f.left(0, before); got != want {
			t.Fatalf("%v: %v left escrow, want %v", b.Verdict, got, want)
		}
	}
	if seen[build.Unsampled] == 0 || seen[build.Agreed] == 0 || len(seen) != 2 {
		t.Errorf("verdicts at a sampling rate of one half: %v", seen)
	}
	f.same()
}

// A house pool moves no money, draws its builder, and needs no auctioneer.
func TestHouse(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, replicas: 3, seed: 3})
	id := f.submit(0, f.terms(build.LaneHouse))
	f.duties()
	if b := f.build(id); b.State != build.Awarded || b.Auctioneer != (ID{}) {
		t.Fatalf("state %v, auctioneer %x", b.State, b.Auctioneer)
	}
	first := f.build(id).Builder().Worker
	f.tick(5000)
	if b := f.build(id); b.State != build.Awarded || b.Builder().Worker == first {
		t.Fatalf("state %v after the machine fell silent", b.State)
	}
	// The silent machine sends a command, so that it counts as present and two others can
	// validate.
	f.must(f.command(f.workers[f.workerIndex(first)], build.TypeUpdate, &build.Update{Platforms: []string{"host"}}))
	f.run(id, honest)
	f.deliver(id)
	b := f.build(id)
	if b.Verdict != build.Agreed || len(b.Transfers) != 0 {
		t.Fatalf("verdict %v, %d transfers: %s", b.Verdict, len(b.Transfers), b.Reason)
	}
	f.same()
}

// A silent seat is replaced by the next name of the same permutation, without a
// new draw, and pays for two runs.
func TestSilentSeat(t *testing.T) {
	f, _ := spot(t)
	id := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(id, prices(8)...)
	a := f.build(id).Builder()
	lease := a.Lease(id)
	f.must(f.command(f.workers[0], build.TypeStart, &build.LeaseRef{Build: id, Lease: lease}))
	f.must(f.commitCommand(0, id, lease, result("right", build.StatusExited)))
	f.duties()
	b := f.build(id)
	names := append([]build.Candidate(nil), b.Names...)
	silent := b.Attempts[1].Worker
	had := f.balance(silent)
	if b.State != build.Drawn || silent != names[0].Worker || b.Attempts[2].Worker != names[1].Worker {
		t.Fatalf("state %v; the seats are not the first names", b.State)
	}
	keep := b.Attempts[2]
	f.tick(3000)
	f.must(f.command(f.workers[f.workerIndex(keep.Worker)], build.TypeHeartbeat, &build.LeaseRef{Build: id, Lease: keep.Lease(id)}))
	f.tick(2000)
	b = f.build(id)
	if len(f.state().Demands()) != 0 {
		t.Errorf("a silent seat brought a new draw: %v", f.state().Demands())
	}
	if got := b.Attempts[3]; got.Worker != names[2].Worker || got.Seat != 1 {
		t.Errorf("the seat went to worker %d, want the third name", f.workerIndex(got.Worker)+1)
	}
	f.run(id, honest)
	f.deliver(id)
	if lost := had - f.balance(silent); lost != 2*credit {
		t.Errorf("the silent seat lost %v, want 2", lost)
	}
	if v := f.build(id).Verdict; v != build.Agreed {
		t.Errorf("verdict %v", v)
	}
	f.same()
}
