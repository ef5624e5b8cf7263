package scenarios

import (
	"math"
	"slices"
	"testing"

	"gavel/internal/testkit/longtest"
	. "gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Four of 16 operators collude (workers 0 to 3), which is within γ. Worker 0 wins a
// stranger's build and forges the result. Before it commits, an accomplice submits a
// second build, the decoy, with so much value at risk that its bond is an honest
// worker's whole stake. The honest workers bid for it, as they do for every build.
// Then worker 0 commits. The draw of the forged build's seats used to skip every name
// without free stake, and only colluders were left. The decoy was then cancelled, and 60 of
// 60 forged results ended Agreed. That must be at most p_max of all trials.
func TestDecoyBuildDoesNotChooseValidators(t *testing.T) {
	longtest.Slow(t)
	const trials = 60
	forged, plain := 0, 0
	var cost, gain escrow.Credits
	for seed := range uint64(trials) {
		with, without := playStakeLock(t, seed, true), playStakeLock(t, seed, false)
		if with.agreed {
			forged++
		}
		if without.agreed {
			plain++
		}
		cost, gain = cost+with.cost, gain+with.gain
	}
	params := build.DefaultParams()
	p := float64(params.PMaxPPM) / 1_000_000
	maximum := int(trials*p + 3*math.Sqrt(trials*p*(1-p))) // three standard deviations of sampling error
	t.Logf("without a decoy %d of %d forged results ended Agreed", plain, trials)
	if forged > maximum {
		t.Errorf("with a decoy %d of %d forged results ended Agreed (without: %d), want at most %d (p_max = %.0f %% and sampling error); a decoy cost its requester %v credits, and the four workers gained %v a trial",
			forged, trials, plain, maximum, 100*p, cost/trials, gain/trials)
	}
}

// stakeLock is how one trial ended.
type stakeLock struct {
	agreed     bool           // on the forged result
	cost, gain escrow.Credits // of the decoy's requester, and of the colluding workers
}

func playStakeLock(t *testing.T, seed uint64, decoy bool) (out stakeLock) {
	const colluders = 4
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 16, replicas: 1, drop: 10_000 * credit, stake: 1_000 * credit, seed: seed})
	// Worker 0 stakes a little more than the others: it counts among the decoy's domains
	// although a part of its stake is held. With fewer domains the decoy's bond would be
	// more than anybody has.
	f.must(f.command(f.workers[0], build.TypeStake, &build.Stake{Amount: 50 * credit}))
	accomplice := build.AccountID(f.requesters[1])
	wealth := func() (sum escrow.Credits) {
		for w := range colluders {
			sum += f.balance(build.AccountID(f.workers[w]))
		}
		return sum
	}
	money, workers := f.balance(accomplice), wealth()

	id := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(id, prices(16)...) // worker 0 is the cheapest
	lease := f.build(id).Builder().Lease(id)
	f.must(f.command(f.workers[0], build.TypeStart, &build.LeaseRef{Build: id, Lease: lease}))
	var second ID
	if decoy {
		second = f.lockStakes(1, colluders)
	}
	f.must(f.commitCommand(0, id, lease, result("forged", build.StatusExited)))
	f.duties() // draws the seats
	if decoy {
		f.send(f.command(f.requesters[1], build.TypeCancel, &build.Cancel{Build: second}))
	}
	for range 60 { // rules that let a seat wait for stake find it free again
		f.run(id, func(w int, _ *build.Attempt) (string, build.Status) {
			if w < colluders {
				return "forged", build.StatusExited
			}
			return honest(w, nil)
		})
		if f.build(id).State.Delivering() {
			f.deliver(id)
		}
		if f.build(id).State == build.Settled {
			break
		}
		f.tick(1_000)
	}
	b, lie := f.build(id), result("forged", build.StatusExited)
	out.agreed = b.Verdict == build.Agreed && b.Delivered == lie.Summary.Digest()
	out.cost, out.gain = money-f.balance(accomplice), wealth()-workers
	f.same()
	return out
}

// lockStakes submits a build with the greatest value at risk that the farm takes, and
// lets every honest worker bid for what it is offered. Rules that refuse the build, or
// a bid, lock nothing.
func (f *farm) lockStakes(requester, colluders int) ID {
	f.t.Helper()
	terms := f.terms(build.LaneSpot)
	low, high := escrow.Credits(0), 1_000_000*credit
	for high-low > credit {
		terms.ValueAtRisk = (low + high) / 2
		if f.state().CheckSubmit(build.AccountID(f.requesters[requester]), &terms).Code == build.Done {
			low = terms.ValueAtRisk
		} else {
			high = terms.ValueAtRisk
		}
	}
	terms.ValueAtRisk = low
	id := f.send(f.command(f.requesters[requester], build.TypeSubmit, &build.Submit{Terms: terms}))[0].Subject
	f.duties() // opens its auction
	for _, k := range f.workers[colluders:] {
		asked := f.state().Assignments(build.AccountID(k))
		for _, o := range asked.Auctions {
			if o.Build == id && o.Bond <= asked.FreeStake {
				f.send(f.command(k, build.TypeBid, &build.PlaceBid{Build: id, Auction: o.Auction,
					Commitment: build.BidCommitment(f.state().Cluster(), o.Auction, build.AccountID(k), credit, 1000, ID{}, ID{1})}))
			}
		}
	}
	return id
}

// A drawn worker whose stake is held elsewhere sits all the same, and owes what it loses. Its next free
// stake pays that, and it cannot withdraw it before. Bids hold the stake here, as they did up to rules 7.
func TestStakeHeldElsewhereIsNoWayOut(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 16, replicas: 2, drop: 10_000 * credit, stake: 1_000 * credit, seed: 3, under: build.RulesOperated})
	f.must(f.command(f.workers[0], build.TypeStake, &build.Stake{Amount: 50 * credit})) // so it has a bond for the first build beside the second
	id := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(id, prices(16)...)
	other := f.lockStakes(1, 1)
	liar, treasury := ID{}, f.balance(f.state().Treasury())
	var debts []escrow.Booking
	f.replicas[0].Inspect(func(_ *State, a *Applied) { debts = append(debts, a.Debts...) })
	for f.build(id).State != build.Settled && !f.build(id).State.Delivering() {
		for _, a := range slices.Clone(f.build(id).Attempts) {
			if !a.Active() {
				continue
			}
			w, content := f.workerIndex(a.Worker), "right"
			if a.Round == build.RoundFirst && a.Seat == 1 {
				content, liar = "wrong", a.Worker // and it backs down when it builds again
			}
			f.must(f.command(f.workers[w], build.TypeStart, &build.LeaseRef{Build: id, Lease: a.Lease(id)}))
			f.must(f.commitCommand(w, id, a.Lease(id), result(content, build.StatusExited)))
		}
		f.duties()
		f.open()
		if b := f.build(id); b.State == build.Panel && !b.Panelled {
			f.tick(2_000)
		}
	}
	f.deliver(id)
	b := f.build(id)
	if b.Verdict != build.Judged || len(b.Unstaked) < 2 {
		t.Fatalf("the build ended %v, and %d sat without a stake: %s", b.Verdict, len(b.Unstaked), b.Reason)
	}
	lies := f.workerIndex(liar)
	owed, paid := f.state().Owed(liar), f.balance(f.state().Treasury())-treasury
	if owed == 0 || owed+paid != 5*credit { // the little that was free is paid at once
		t.Errorf("the liar owes %v and has paid %v, want a fine of 4, beside the fee of 1 that it has not earned", owed, paid)
	}
	if len(debts) != 1 || debts[0].From != liar || debts[0].Build != id || debts[0].Amount < owed {
		t.Errorf("the entries name the debts %+v, want that of the liar in its build", debts)
	}
	f.refused(build.CodeStakeShort, f.command(f.workers[lies], build.TypeStake, &build.Stake{Amount: -credit}))
	f.snapshotRestore(1)
	f.must(f.command(f.requesters[1], build.TypeCancel, &build.Cancel{Build: other}))
	if owed, paid := f.state().Owed(liar), f.balance(f.state().Treasury())-treasury; owed != 0 || paid != 5*credit {
		t.Errorf("with its stake free the liar owes %v, and has paid %v", owed, paid)
	}
	f.same()
}

// A worker that leaves after the asks were opened, with builds allotted to it, used to lose nothing: its
// bond was back already.
func TestAskIsKeptOrCostsItsBond(t *testing.T) {
	for _, rules := range []build.Rules{build.RulesGrowth, build.RulesGuarded} { // later no build waits for its worker
		f := newFarm(t, farmOptions{under: rules, lane: build.LaneBatch, workers: 8, replicas: 2, drop: 100_000 * credit, stake: 20_000 * credit, seed: 4,
			rules: func(p *build.Pool, _ *build.Params) {
				p.Batch = build.BatchRules{EpochMillis: 20_000, Reserve: 10 * credit, Pricing: auction.PricingVCG}
			}})
		open := f.seal("pool", map[int]askTerms{0: {credit, 5}, 1: {2 * credit, 5}})
		var ids []ID
		for range 3 { // one begins, and two wait for the same worker
			ids = append(ids, f.submit(0, f.terms(build.LaneBatch)))
		}
		f.tick(300)
		open()
		f.duties()
		if n := len(f.market("pool").Epoch.Units); n != 3 {
			t.Fatalf("%d builds are allotted", n)
		}
		f.draining(0, true)
		fine := 0 * credit
		if rules.Has(build.RuleHeldStakeCounts) {
			fine = credit
		}
		if got := f.balance(f.state().Treasury()); got != fine {
			t.Errorf("rules %d: the treasury has %v, want %v", rules, got, fine)
		}
		f.work(ids)
		f.tick(20_000)
		for _, id := range ids {
			if b := f.build(id); b.Verdict != build.Agreed {
				t.Errorf("a build ended %v: %s", b.Verdict, b.Reason)
			}
		}
		if a := f.account(f.workers[0]); a.Held != 0 {
			t.Errorf("%v are still held", a.Held)
		}
		f.same()
	}
}
