package scenarios

import (
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// A sealed ask used to hold its bond for as long as the pool was idle, and a machine
// that died long before its epoch lost it. Now a worker that drains gets the bond back
// at once, and one that is away gets it back when the epoch opens.
func TestAskBondsAreReturnedToThoseWhoLeave(t *testing.T) {
	f := batchFarm(t, auction.PricingVCG, false, 12)
	open := f.seal("pool", map[int]askTerms{0: {credit, 9}})
	f.seal("pool", map[int]askTerms{1: {credit, 9}, 2: {credit, 9}})
	held := func(w int) bool {
		a, _ := f.state().Ledger().Account(build.AccountID(f.workers[w]))
		return a.Held != 0
	}
	if !held(0) || !held(1) || !held(2) {
		t.Fatal("an ask without a bond")
	}
	leave := func(draining bool) {
		f.must(f.command(f.workers[1], build.TypeUpdate, &build.Update{Platforms: []string{"host"}, Draining: draining}))
	}
	leave(true)
	if held(1) {
		t.Error("a draining worker's bond is still held")
	}
	leave(false)
	f.seal("pool", map[int]askTerms{1: {2 * credit, 9}}) // for the same epoch again
	if !held(1) {
		t.Error("a second ask for an epoch has no bond")
	}
	for _, r := range f.replicas {
		r.SetAbsent(build.AccountID(f.workers[2]))
	}
	treasury := f.balance(f.state().Treasury())
	f.submit(0, f.terms(build.LaneBatch))
	f.tick(300)
	if held(2) {
		t.Error("the bond of a worker that is away is still held when the epoch opens")
	}
	open()
	f.tick(30_000) // worker 1 is there and does not open
	if got := f.balance(f.state().Treasury()) - treasury; got != 4*credit {
		t.Errorf("the treasury took %v, want four fees of the one bond", got)
	}
	f.same()
}

// Anybody who had seen an ask that was replaced could send it again. The worker then
// opened the newer one, which did not match, and lost its bond.
func TestReplacedAskDoesNotComeBack(t *testing.T) {
	f := batchFarm(t, auction.PricingVCG, false, 1)
	k := f.market("pool")
	id := build.AccountID(f.workers[0])
	sealed := func(price escrow.Credits) *build.PlaceAsk {
		return &build.PlaceAsk{Pool: "pool", Epoch: 1, Commitment: build.AskCommitment(f.state().Cluster(), k.ID, 1, id, price, 3, ID{})}
	}
	older := f.command(f.workers[0], build.TypeAsk, sealed(credit))
	f.must(older)
	f.must(f.command(f.workers[0], build.TypeAsk, sealed(2*credit)))
	f.must(older) // answered as it was, and without effect
	if got := k.Epoch.Next[0].Commitment; got != sealed(2*credit).Commitment {
		t.Error("an ask that was replaced came back")
	}
	f.same()
}

// lateFarm has a build whose epoch has waited 2 s for the cheap asks of workers 2 and up. Two of
// its eight operators are assumed to collude.
func lateFarm(t *testing.T, rules build.Rules, shut int) (f *farm, id ID, open []func()) {
	f = newFarm(t, farmOptions{lane: build.LaneBatch, workers: 8, replicas: 2, drop: 10_000 * credit, stake: 1_000 * credit, seed: 1, under: rules})
	prompt := f.seal("pool", map[int]askTerms{0: {2 * credit, 9}, 1: {3 * credit, 9}})
	for w := range shut {
		open = append(open, f.seal("pool", map[int]askTerms{2 + w: {credit, 9}}))
	}
	id = f.submit(0, f.terms(build.LaneBatch))
	f.tick(300)
	prompt()
	f.tick(2_000)
	f.duties()
	return f, id, open
}

// Under rules 6 one ask that stayed shut held up all builds of the pool for 30 s.
func TestShutAskDoesNotHoldUpTheEpoch(t *testing.T) {
	if f, id, _ := lateFarm(t, build.RulesSecured, 2); f.build(id).State != build.Queued {
		t.Errorf("under rules 6 the build is %v", f.build(id).State)
	}
	f, id, open := lateFarm(t, build.NewestRules, 2)
	slow, shut := build.AccountID(f.workers[2]), build.AccountID(f.workers[3])
	had := f.balance(slow)
	if b := f.build(id); b.State != build.Awarded {
		t.Fatalf("the build is %v", b.State)
	}
	f.snapshotRestore(1)
	f.same()
	f.work([]ID{id})
	f.tick(27_000)
	if duty := f.state().Assignments(slow).Asks[0]; duty.Opens != 1 {
		t.Errorf("the slow worker is asked for %+v", duty)
	}
	f.refused(build.CodeNoMatch, f.command(f.workers[3], build.TypeOpenAsk, &build.OpenAsk{Pool: "pool", Epoch: 1, Capacity: 1}))
	open[0]()
	before := f.balance(shut)
	f.tick(1_000)
	if a, _ := f.state().Ledger().Account(slow); a.Held != 0 || f.balance(slow) < had || before-f.balance(shut) != 4*credit {
		t.Errorf("the slow worker has %+v, and the other lost %v: want only that one fined", a, before-f.balance(shut))
	}
	if paid := f.build(id).Payment; paid != 3*credit {
		t.Errorf("the build paid %v, want the second price of the prompt asks", paid)
	}
	f.snapshotRestore(1)
	f.same()
}

func TestEpochWaitsForMoreAsksThanCanCollude(t *testing.T) {
	f, id, open := lateFarm(t, build.NewestRules, 3)
	f.tick(10_000)
	f.duties()
	open[0]()
	f.tick(2_000)
	f.duties()
	if got := f.workerIndex(f.build(id).Allotted); got != 2 {
		t.Errorf("the build went to worker %d, want the slow and cheap one", got)
	}
}

func TestLateWorkerDoesNotDelayTheNextEpoch(t *testing.T) {
	f, id, _ := lateFarm(t, build.NewestRules, 1)
	f.work([]ID{id})
	f.tick(10_000)
	open := f.seal("pool", map[int]askTerms{0: {credit, 9}})
	f.seal("pool", map[int]askTerms{2: {credit, 9}})
	id = f.submit(0, f.terms(build.LaneBatch))
	f.tick(300)
	open()
	f.duties()
	if b := f.build(id); b.State != build.Awarded {
		t.Errorf("the build is %v", b.State)
	}
}
