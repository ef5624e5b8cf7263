package scenarios

import (
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
)

// A pool that shares another's workers gave its builds to all of them, whatever
// operators and class it names for itself.
func TestSharedPoolTakesItsOwnOperatorsAndClass(t *testing.T) {
	f := leaseFarm(t, 80, 9)
	trusted := []string{"op-000", "op-001", "op-002", "op-003", "op-004", "op-005", "op-006"}
	f.extraPool(build.Pool{Name: "trusted", Lane: build.LaneSpot, Operators: trusted})
	f.extraPool(build.Pool{Name: "arm", Lane: build.LaneSpot, Class: "linux/arm64"})
	f.extraPool(build.Pool{Name: "linux", Lane: build.LaneSpot, Class: "linux"})
	domains := func(pool string) uint32 {
		t.Helper()
		terms := f.terms(build.LaneSpot)
		terms.Pool = pool
		id := f.submit(0, terms)
		f.auctionAll(id)
		b := f.build(id)
		if len(b.Bids) != int(b.Domains) {
			t.Errorf("pool %s: %d bid of %d", pool, len(b.Bids), b.Domains)
		}
		f.work([]ID{id})
		return b.Domains
	}
	if n := domains("trusted"); n != 7 {
		t.Errorf("a pool of 7 operators asked %d", n)
	}
	if n := domains("linux"); n != 9 {
		t.Errorf("a pool of the workers' class asked %d of 9", n)
	}
	terms := f.terms(build.LaneSpot)
	terms.Pool = "arm"
	f.refused(build.CodePlatform, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms}))
	f.same()
}

// A worker that was leased while it had a sealed ask to open was no longer asked to
// open it, and lost its bond. Now it is asked. If it is leased before the epoch opens,
// it gets its bond back.
func TestLeasedWorkerOpensItsAsk(t *testing.T) {
	for _, during := range []bool{false, true} {
		f := leaseFarm(t, 81, 9)
		f.extraPool(build.Pool{Name: "batch", Lane: build.LaneBatch, Batch: build.BatchRules{EpochMillis: 10_000, Reserve: 10 * credit, Pricing: auction.PricingVCG}})
		asks := map[int]askTerms{}
		for w := range f.workers {
			asks[w] = askTerms{credit, 3}
		}
		nonce := ID{9}
		k := f.market("batch")
		for w, a := range asks {
			f.must(f.command(f.workers[w], build.TypeAsk, &build.PlaceAsk{Pool: "batch", Epoch: 1,
				Commitment: build.AskCommitment(f.state().Cluster(), k.ID, 1, build.AccountID(f.workers[w]), a.price, a.capacity, nonce)}))
		}
		terms := f.terms(build.LaneBatch)
		terms.Pool = "batch"
		id := f.submit(1, terms)
		if during {
			f.tick(300)
		}
		f.must(f.command(f.admin, build.TypeCommunity, &build.Lend{Pool: "pool", Holder: build.AccountID(f.requesters[0]), Periods: 1}))
		lent := f.workerIndex(f.market("pool").Leases[0].Worker)
		duties := func() []AskDuty { return f.state().Assignments(build.AccountID(f.workers[lent])).Asks }
		if during {
			if d := duties(); len(d) != 1 || d[0].Opens != 1 || !d[0].Sealed {
				t.Fatalf("a leased worker with a sealed ask is asked for %+v", d)
			}
		} else {
			f.tick(300)
			if a := f.account(f.workers[lent]); a.Held != 0 {
				t.Fatalf("the worker was leased before the epoch opened, and %v of its stake are still held", a.Held)
			}
			delete(asks, lent)
		}
		for w, a := range asks {
			f.must(f.command(f.workers[w], build.TypeOpenAsk, &build.OpenAsk{Pool: "batch", Epoch: 1, Price: a.price, Capacity: a.capacity, Nonce: nonce}))
		}
		if d := duties(); len(d) != 0 {
			t.Errorf("a leased worker is asked for %+v", d)
		}
		held := 0 * credit
		if during { // an ask's bond returns when the epoch is over
			held = 10 * credit
		}
		if a := f.account(f.workers[lent]); a.Held != held {
			t.Errorf("%v are still held, want %v", a.Held, held)
		}
		f.duties()
		f.work([]ID{id})
		b := f.build(id)
		if b.Verdict != build.Agreed || f.balance(f.state().Treasury()) != 0 {
			t.Errorf("%v, the treasury has %v", b.Verdict, f.balance(f.state().Treasury()))
		}
		for _, a := range b.Attempts {
			if f.workerIndex(a.Worker) == lent && a.Round == build.RoundFirst && a.Seat == 0 { // it validates for everybody
				t.Error("the leased worker built for a stranger")
			}
		}
		f.tick(10_000)
		f.same()
	}
}
