package scenarios

import (
	"fmt"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func privateFarm(t *testing.T, rules build.Rules) *farm {
	return newFarm(t, farmOptions{lane: build.LaneHouse, workers: 6, replicas: 2, under: rules})
}

func (f *farm) makePool(name string, lane build.Lane, shares string) build.Command {
	p := build.Pool{Name: name, Lane: lane, Domain: build.DomainOperator, Shares: shares}
	if lane == build.LaneLease {
		p.Lease = build.LeaseRules{PeriodMillis: 60_000, EndingMillis: 10, Samples: 1, Slots: 1}
	}
	return f.command(f.admin, build.TypePool, &build.MakePool{Pool: p})
}

func TestPrivateFarmSellsSpareCapacity(t *testing.T) {
	f := privateFarm(t, build.NewestRules)
	again := &build.Register{Key: f.workers[0], Name: "worker-1", Pool: "pool", Operator: "op-000", Machine: "m-000", Class: "linux/amd64", Platforms: []string{"host"}, Slots: 1, Stake: credit}
	f.refusedFor("takes no stake", f.command(f.workers[0], build.TypeRegister, again))
	f.refusedFor("a lease would take workers away", f.makePool("ahead", build.LaneLease, "pool"))
	f.must(f.makePool("spare", build.LaneSpot, "pool"))
	f.must(f.command(f.workers[0], build.TypeRegister, again))

	customer := key("customer", 0)
	f.requesters = append(f.requesters, customer)
	f.must(f.command(customer, build.TypeOpen, &build.Open{Key: customer, Name: "customer"}))
	f.must(f.command(f.admin, build.TypeMint, &build.Money{Account: build.AccountID(customer), Amount: 100 * credit}))
	terms := f.terms(build.LaneSpot)
	terms.Pool = "spare"
	f.refusedFor("the market lacks 6 sellers", f.command(customer, build.TypeSubmit, &build.Submit{Terms: terms}))
	for _, k := range f.workers {
		f.must(f.command(f.admin, build.TypeMint, &build.Money{Account: build.AccountID(k), Amount: 500 * credit}))
		f.must(f.command(k, build.TypeStake, &build.Stake{Amount: 500 * credit}))
	}
	sold := f.submit(2, terms)
	f.auctioned(sold, bids(6)...)
	own := f.submit(0, f.terms(build.LaneHouse))
	f.duties()
	f.work([]ID{sold, own})
	// The builder gets 0.65 + 2/5 · (1 − 0.65).
	if a, b := f.build(sold), f.build(own); a.Verdict != build.Agreed || a.Payment != 790_000 || b.Verdict != build.Agreed || len(b.Transfers) > 0 {
		t.Errorf("the sold build is %v for %v; the farm's own is %v with %d transfers", a.Verdict, a.Payment, b.Verdict, len(b.Transfers))
	}

	free := func() build.Command {
		return f.command(customer, build.TypeSubmit, &build.Submit{Terms: f.terms(build.LaneHouse)})
	}
	admit := func(operator string, outside bool, members ...build.Member) build.Command {
		return f.command(f.admin, build.TypeAdmit, &build.Admit{Operator: operator, Outside: outside, Members: members})
	}
	member := build.Member{Account: build.AccountID(customer)}
	f.refusedFor("choose a pool with prices", free())
	f.must(admit("acme", true, member))
	f.must(admit("acme", false, member)) // it stays an outsider
	f.snapshotRestore(1)
	f.refusedFor("is an outsider", free())
	if s := f.state(); !s.Teammate(member.Account, "").Outsider || s.Teammate(build.AccountID(f.requesters[0]), "").Outsider {
		t.Error("the cache is not told who is an outsider")
	}
	founder := f.requesters[1]
	f.must(admit("partner", true, build.Member{Account: build.AccountID(founder)}))
	f.refusedFor("is an outsider", f.command(founder, build.TypeSubmit, &build.Submit{Terms: f.terms(build.LaneHouse)}))
	f.refusedFor("cannot become an outsider", admit("op-000", true))
	f.must(admit("acme", false))
	f.must(admit("friends", false, member))
	f.must(free())
	f.same()
}

func TestOutsidersWorkersStayOutOfThePrivatePool(t *testing.T) {
	f := privateFarm(t, build.NewestRules)
	f.wallAt(500)
	f.must(f.makePool("spare", build.LaneSpot, ""))
	f.refusedFor("strangers would get the private pool's work", f.makePool("leak", build.LaneHouse, "spare"))
	join := func(n int, operator, pool string) build.Command {
		return f.workerJoins(n, f.workerInvitation(n, func(v *build.JoinInvitation) { v.Operator, v.Pool, v.Stake = operator, pool, escrow.Credits(0) }), nil)
	}
	register := func(n int, operator, pool string) build.Command {
		k, name := key("new worker", n), fmt.Sprint("new-", n)
		return f.command(k, build.TypeRegister, &build.Register{Key: k, Name: name, Pool: pool, Operator: operator, Machine: name, Platforms: []string{"host"}, Slots: 1})
	}
	f.must(join(0, "vendor", "spare"))
	f.must(join(1, "vendor", "spare"))
	f.snapshotRestore(1)
	f.refusedFor("is an outsider", join(2, "vendor", "pool"))
	f.refusedFor("is an outsider", register(0, "vendor", "pool"))
	f.must(register(0, "vendor", "spare"))
	f.refusedFor("is an outsider", f.command(key("new worker", 0), build.TypeSubmit, &build.Submit{Terms: f.terms(build.LaneHouse)}))
	id := f.submit(0, f.terms(build.LaneHouse))
	f.duties()
	if len(f.build(id).Eligible) != 6 {
		t.Errorf("%d workers may get a private build, want the farm's 6", len(f.build(id).Eligible))
	}
	f.must(join(3, "op-000", "spare")) // one of the farm's own stays so
	f.must(join(4, "op-000", "pool"))
	f.same()
}

func TestSpareCapacityNeedsItsRule(t *testing.T) {
	f := privateFarm(t, build.RulesGuarded)
	f.refused(build.CodeRefused, f.makePool("spare", build.LaneSpot, "pool"))
	f.refused(build.CodeMalformed, f.command(f.admin, build.TypeAdmit, &build.Admit{Operator: "acme", Outside: true}))
}
