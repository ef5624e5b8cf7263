package scenarios

import (
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func (f *farm) setPool(m build.SetPool) build.Command {
	if m.Name == "" {
		m.Name = "pool"
	}
	return f.command(f.admin, build.TypeSetPool, &m)
}

// pricesTimes returns the default prices of a lane, times num/den.
func pricesTimes(lane build.Lane, num, den escrow.Credits) build.Prices {
	if lane == build.LaneRate {
		return build.Prices{Set: true, ValidatorRate: validatorRate * num / den}
	}
	return build.Prices{Set: true, AuctioneerFee: credit / 10 * num / den, ValidatorFee: credit * num / den, UploadFee: credit * num / den}
}

// validatorEarned is what a settled build paid its first validator.
func validatorEarned(b *build.Build) escrow.Credits {
	for _, t := range b.Transfers {
		if t.Purpose == "validator" {
			return t.Amount
		}
	}
	return 0
}

// The judge checks each transcript against the pool as it was made.
func TestBuildsKeepTheirPrices(t *testing.T) {
	for _, lane := range []build.Lane{build.LaneSpot, build.LaneBatch, build.LaneRate} {
		f := newTooledFarm(t, lane, "aaaaaaa", 0)
		usual := validatorEarned(f.ends(f.awarded(), honest))
		first := f.awarded()
		half := pricesTimes(lane, 1, 2)
		if lane == build.LaneSpot {
			half.SpotRate = validatorRate / 2
		}
		f.must(f.setPool(build.SetPool{Prices: half}))
		f.snapshotRestore(1)
		if got := validatorEarned(f.ends(first, honest)); got != usual || usual == 0 {
			t.Errorf("%v: a build under way paid %v, want %v", lane, got, usual)
		}
		second := f.awarded()
		dear := pricesTimes(lane, 30, 1)
		dear.SpotRate = 60 * half.SpotRate
		f.must(f.setPool(build.SetPool{Prices: dear, Close: true}))
		if got := validatorEarned(f.ends(second, honest)); got != usual/2 {
			t.Errorf("%v: a later build paid %v, want %v", lane, got, usual/2)
		}
		f.same()
	}
}

// A build that waits in the queue is awarded at its own rate, also if every worker now asks too much for new builds.
func TestQueuedBuildKeepsItsRate(t *testing.T) {
	f := newTooledFarm(t, build.LaneRate, "aaaaaa", 0)
	var ids []ID
	for range 7 {
		ids = append(ids, f.submit(0, f.sized(1_000)))
	}
	last := ids[6]
	f.duties()
	if f.build(last).State != build.Queued {
		t.Fatalf("the last build is %v", f.build(last).State)
	}
	f.must(f.setPool(build.SetPool{Prices: build.Prices{Set: true, ValidatorRate: 1}}))
	f.refused(build.CodeTooFew, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: f.sized(1_000)}))
	for _, id := range ids {
		f.duties()
		if b := f.ends(id, honest); b.Verdict != build.Agreed || b.Share < 995 {
			t.Errorf("%v at the rate %v", b.Verdict, b.Share)
		}
	}
}

func TestBuildOfOlderRulesKeepsItsFees(t *testing.T) {
	f := newTooledFarm(t, build.LaneSpot, "aaaaaa", build.RulesAssured)
	id, halve := f.awarded(), build.SetPool{Prices: pricesTimes(f.lane, 1, 2)}
	if out := f.send(f.setPool(halve))[0]; out.Code == build.Done {
		t.Error("a pool has changed under rules 9")
	}
	f.must(f.rulesCommand(build.NewestRules, 3))
	f.must(f.setPool(halve))
	if got := validatorEarned(f.ends(id, honest)); got != credit {
		t.Errorf("it paid %v", got)
	}
}

func TestPoolClosesOpensAndBecomesTheDefault(t *testing.T) {
	f, _ := spot(t)
	f.must(f.makePool("other", build.LaneSpot, "pool"))
	closing := f.setPool(build.SetPool{Close: true})
	f.must(closing)
	f.refusedFor("is closed", f.submitCommand(0))
	f.refusedFor("is closed", f.command(f.requesters[0], build.TypeOpenOrder, orderOf(100*credit)))
	f.refused(build.CodeWrongState, f.setPool(build.SetPool{Default: true}))
	f.must(f.setPool(build.SetPool{Open: true, Default: true}))
	f.send(closing) // a replay
	f.submit(0, f.terms(build.LaneSpot))
	f.must(f.setPool(build.SetPool{Name: "other", Default: true}))
	f.snapshotRestore(1)
	f.same()
	for name, want := range map[string]bool{"pool": false, "other": true} {
		if closed, chosen := f.replicas[1].State().PoolStanding(name); closed || chosen != want {
			t.Errorf("%s: closed %v, default %v", name, closed, chosen)
		}
	}
}

func TestChangesOfPoolsAreRefused(t *testing.T) {
	fees := pricesTimes(build.LaneSpot, 1, 1)
	for _, c := range []struct {
		lane  build.Lane
		m     build.SetPool
		cause string
	}{
		{build.LaneSpot, build.SetPool{Name: "none", Close: true}, "no pool"},
		{build.LaneSpot, build.SetPool{Close: true, Open: true}, "at once"},
		{build.LaneSpot, build.SetPool{Prices: pricesTimes(build.LaneSpot, -1, 1)}, "out of range"},
		{build.LaneBatch, build.SetPool{Prices: pricesTimes(build.LaneRate, 1, 1)}, "only fees"},
		{build.LaneRate, build.SetPool{Prices: fees}, "validators' rate"},
		{build.LaneHouse, build.SetPool{Prices: fees}, "private pool"},
		{build.LaneLease, build.SetPool{Prices: fees}, "cannot change"},
		{build.LaneLottery, build.SetPool{Close: true}, "cannot change"},
	} {
		f := newFarm(t, farmOptions{lane: c.lane, replicas: 1})
		f.refusedFor(c.cause, f.setPool(c.m))
		f.refusedFor("only the admin", f.command(f.requesters[0], build.TypeSetPool, &c.m))
	}
}

func TestOrdersKeepTheirFeesAsCeilings(t *testing.T) {
	f, _ := spot(t)
	open := func() ID {
		m := orderOf(5_000 * credit)
		m.Order.Budget = 100 * credit
		return f.must(f.command(f.requesters[0], build.TypeOpenOrder, m))
	}
	submit := func(order ID) build.Command {
		terms := f.terms(build.LaneSpot)
		terms.Budget = 100 * credit
		return f.submitFor(order, terms)
	}
	old := open()
	f.must(f.setPool(build.SetPool{Prices: pricesTimes(build.LaneSpot, 1, 2)}))
	cheap := open()
	f.must(submit(old))
	f.must(f.setPool(build.SetPool{Prices: pricesTimes(build.LaneSpot, 1, 1)}))
	f.must(submit(old))
	f.refusedFor("have risen", submit(cheap))
	f.must(f.setPool(build.SetPool{Prices: pricesTimes(build.LaneSpot, 2, 1)}))
	f.snapshotRestore(1)
	f.refusedFor("have risen", submit(old))
	f.must(submit(open()))
	f.same()
}

// A worker's assignments name the validators' rate, and idle workers once heard of a new one only with the next build.
func TestWorkersHearOfANewRate(t *testing.T) {
	f := newTooledFarm(t, build.LaneRate, "aaaaaa", 0)
	f.must(f.setPool(build.SetPool{Prices: pricesTimes(build.LaneRate, 2, 1)}))
	if !f.probe().Internals().ConcernsAll {
		t.Error("the change wakes no worker")
	}
}
