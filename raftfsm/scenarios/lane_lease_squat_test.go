package scenarios

import (
	"fmt"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Leased workers used to be missing from everybody else's draws. One account leased every
// slot of a lease pool without a reserve for a micro-credit a period, and submitted nothing.
// Then too few domains were left for any verified build. Whatever is leased for next to
// nothing, a stranger's verified build must still start.
func TestSquattedLeasesLeaveRoomForVerifiedBuilds(t *testing.T) {
	for _, c := range []struct {
		workers int
		slots   uint32 // a fifth of them is kept for community projects
	}{{9, 5}, {16, 16}} { // 5 is what gavel pool create gives a lease pool
		t.Run(fmt.Sprintf("%d workers, %d slots", c.workers, c.slots), func(t *testing.T) { squatLeases(t, c.workers, c.slots) })
	}
}

func squatLeases(t *testing.T, workers int, slots uint32) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: workers, replicas: 1, drop: 10_000 * credit, stake: 1_000 * credit, seed: 1})
	ahead := build.Pool{Name: "ahead", Lane: build.LaneLease, Domain: build.DomainOperator, // the defaults of gavel pool create, but for the slots
		Lease: build.LeaseRules{PeriodMillis: 3_600_000, OpeningMillis: 30_000, EndingMillis: 30_000, Samples: 20, Slots: slots}}
	for ahead.Validate() != nil { // rules that demand a reserve get the least they take
		ahead.Lease.Reserve = max(1, 10*ahead.Lease.Reserve)
	}
	f.extraPool(ahead)
	if why := f.startsVerified(); why != "" {
		t.Fatalf("before any lease a verified build does not start: %s", why)
	}

	price := max(1, ahead.Lease.Reserve)
	var spent escrow.Credits
	for spent+4*price <= credit { // next to nothing: the squatter has one credit for all its leases
		bid := build.LeaseBid{Pool: ahead.Name, First: 1, Last: 4, PerPeriod: price}
		if out := f.send(f.command(f.requesters[1], build.TypeLeaseBid, &bid))[0]; out.Code != build.Done {
			break // all slots are taken
		}
		spent += 4 * price
		f.tick(ahead.Lease.OpeningMillis)
		f.tick(ahead.Lease.EndingMillis)
		f.duties() // draws the close
	}
	leased := len(f.market(ahead.Name).Leases)
	if why := f.startsVerified(); why != "" {
		t.Errorf("%d of %d workers are leased for four hours and %v credits in all, and a stranger's verified build does not start: %s", leased, workers, spent, why)
	}
	f.same()
}

// startsVerified submits a stranger's build of default terms and takes it to its end.
// It says why the build did not start, "" where it did.
func (f *farm) startsVerified() string {
	f.t.Helper()
	out := f.send(f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: f.terms(f.genesis.Pools[0].Lane)}))[0]
	if out.Code != build.Done {
		return out.Detail
	}
	f.duties()
	if b := f.build(out.Subject); b.State != build.Bidding {
		return fmt.Sprintf("it is %v where its auction should be open", b.State)
	}
	f.auctionAll(out.Subject)
	if b := f.build(out.Subject); b.State != build.Awarded {
		return fmt.Sprintf("it is %v after its auction", b.State)
	}
	f.work([]ID{out.Subject})
	return ""
}
