package scenarios

import (
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// depositFarm has periods of a minute, and deposits if asked. reserve is the least bid.
func depositFarm(t *testing.T, deposit bool, reserve escrow.Credits, seed uint64) *farm {
	return newFarm(t, farmOptions{lane: build.LaneLease, workers: 9, replicas: 2, buyers: 4, drop: 2_000 * credit, stake: 1_000 * credit, seed: seed,
		rules: func(p *build.Pool, params *build.Params) {
			p.Lease.Deposit, p.Lease.Reserve = deposit, reserve
			params.UnbondMillis += int64(seed) // another cluster, and so other beacons
		}})
}

// holds checks what a requester has lost since the genesis, and what is held of it.
func (f *farm) holds(requester int, lost, held escrow.Credits) {
	f.t.Helper()
	a := f.account(f.requesters[requester])
	if got := f.genesis.Drop - a.Available - a.Held; got != lost || a.Held != held {
		f.t.Fatalf("requester %d has lost %v and %v are held, want %v and %v", requester, got, a.Held, lost, held)
	}
}

func TestDepositReturnsAndRentIsPaid(t *testing.T) {
	f := depositFarm(t, true, 2*credit, 1)
	f.must(f.leaseCommand(leaseBid{bidder: 1, first: 1, last: 3, perPeriod: 40 * credit}))
	f.holds(1, 0, 3*42*credit)
	f.refused(build.CodeFunds, f.leaseCommand(leaseBid{bidder: 2, first: 1, last: 4, perPeriod: 499 * credit})) // the rent is missing
	f.snapshotRestore(1)
	w := f.buyLease(0, 3, 100*credit)
	worker := build.AccountID(f.workers[w])
	f.holds(0, 0, 3*102*credit)
	f.holds(1, 0, 0)
	f.tick(60_000)
	f.holds(0, 2*credit, 304*credit)
	f.snapshotRestore(1)
	f.must(f.command(f.workers[w], build.TypeUpdate, &build.Update{Platforms: []string{"host"}, Draining: true}))
	f.must(f.command(f.workers[w], build.TypeUpdate, &build.Update{Platforms: []string{"host"}}))
	f.tick(60_000)
	f.holds(0, 2*credit, 302*credit) // the second period was not served
	f.tick(60_000)
	f.holds(0, 4*credit, 0)
	if earned := f.balance(worker) - f.genesis.Drop; earned != 4*credit || f.worker(w).LeasedTo != (ID{}) {
		t.Errorf("the worker earned %v, want the rent of two periods and its freedom", earned)
	}
	f.same()
}

// A deposit costs its owner nothing, so the rules against emptying a farm must bind the rent.
func TestDepositsCannotEmptyAFarm(t *testing.T) {
	f := depositFarm(t, true, 1, 2)
	least := escrow.Credits(16_667) // a validator's fee for an hour, for one minute
	f.refused(build.CodeRefused, f.leaseCommand(leaseBid{bidder: 1, first: 1, last: 4, perPeriod: least - 1}))
	for range 3 {
		f.buyLease(1, 4, 100*credit)
	}
	f.refused(build.CodeBusy, f.leaseCommand(leaseBid{bidder: 1, first: 1, last: 4, perPeriod: 100 * credit}))
	if why := f.startsVerified(); why != "" {
		t.Errorf("a stranger's verified build does not start: %s", why)
	}
	f.tick(240_000)
	f.holds(1, 12*least, 0)
	f.same()
}

// Sales during an auction raise the going price. The bidders pay the rent that they saw.
func TestFirstBidFixesTheRent(t *testing.T) {
	f := depositFarm(t, true, 1, 3)
	pool := &f.genesis.Pools[0]
	rent := f.state().LeastLeaseBid(pool)
	f.must(f.leaseCommand(leaseBid{bidder: 1, first: 1, last: 1, perPeriod: credit}))
	if why := f.startsVerified(); why != "" {
		t.Fatal(why)
	}
	f.tick(20_000)
	f.duties()
	if got, next := f.market("pool").Leases[0].PerPeriod, f.state().LeastLeaseBid(pool); got != rent || next <= rent {
		t.Errorf("the rent was %v at the first bid, is %v in the lease, and %v for the next auction", rent, got, next)
	}
}

func TestDepositsAndResaleAreUnknownUnderEarlierRules(t *testing.T) {
	f := leaseFarmUnder(t, build.RulesGuarded, 1, 7)
	p := f.genesis.Pools[0]
	p.Name, p.Lease.Deposit = "deposits", true
	f.refused(build.CodeMalformed, f.command(f.admin, build.TypePool, &build.MakePool{Pool: p}))
	f.buyLease(0, 4, credit)
	offer := &build.MakeOffer{Pool: "pool", Lease: f.market("pool").Leases[0].Key()}
	for kind, payload := range map[build.Type]wire.Record{build.TypeOffer: offer, build.TypeWithdrawOffer: &build.WithdrawOffer{}, build.TypeTakeOffer: &build.TakeOffer{}} {
		for _, sender := range [][]byte{f.requesters[0], f.admin, f.workers[0]} {
			f.refused(f.send(f.command(sender, 999, payload))[0].Code, f.command(sender, kind, payload))
		}
	}
	f.must(f.rulesCommand(build.NewestRules, 3))
	f.must(f.command(f.requesters[0], build.TypeOffer, offer)) // a lease from before the switch
	f.must(f.command(f.admin, build.TypePool, &build.MakePool{Pool: p}))
	p.Name, p.Lease.Reserve = "free", 0
	f.refused(build.CodeRefused, f.command(f.admin, build.TypePool, &build.MakePool{Pool: p}))
	f.snapshotRestore(1)
	f.same()
}
