package scenarios

import (
	"fmt"
	"testing"

	"gavel/internal/testkit/longtest"
	. "gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// records counts all that the state keeps about accounts and workers.
func (f *farm) records() string {
	return fmt.Sprint(len(f.state().Ledger().Accounts()), f.probe().ParticipantRecords())
}

func TestReusableInvitationLimitsWorkersAtOnce(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, replicas: 2})
	v := f.reusable(0, 2, 0)
	first := f.comes(0, v)
	f.must(f.workerJoins(1, v, nil))
	f.refusedFor("2 workers at once", f.workerJoins(2, v, nil))
	f.drops(first)
	third := f.comes(2, v)
	f.refusedFor("2 workers at once", f.hello(first))
	f.refusedFor("2 workers at once", f.registers(0, v))
	f.snapshotRestore(1)
	f.must(f.leaves(third, build.LeaveGoodbye))
	f.must(f.hello(first))
	f.passes(startMillis) // the second has never registered
	f.comes(3, v)
	f.must(f.command(f.admin, build.TypeReusable, &build.Reusable{Invitation: v}))
	f.drops(first)
	f.refusedFor("was revoked", f.workerJoins(4, v, nil))
	f.same()
}

// A worker's process joins, starts its sandbox, and then registers. Its old record must not expire in between.
func TestAWorkerThatJoinsAgainHasTimeToRegister(t *testing.T) {
	for _, c := range []struct {
		under  build.Rules
		starts int64
		kept   bool
	}{{build.RulesPaid, startMillis - 1, true}, {build.RulesPaid, startMillis, false}, {build.RulesSized, 1, false}} {
		f := newFarm(t, farmOptions{lane: build.LaneHouse, replicas: 2, under: c.under})
		v := f.reusable(0, 1, 0)
		f.must(f.leaves(f.comes(0, v), build.LeaveGoodbye))
		f.passes(forgetMillis - 1)
		f.must(f.workerJoins(0, v, nil))
		f.snapshotRestore(1)
		f.passes(c.starts)
		if out := f.send(f.registers(0, v))[0]; (out.Code == build.Done) != c.kept {
			t.Errorf("%+v: the registration ends with %+v", c, out)
		}
		f.same()
	}
}

func TestReusableInvitationMakesNoPartiesWherePricesAre(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, replicas: 1, rules: func(p *build.Pool, _ *build.Params) { p.Domain = build.DomainMachine }})
	m := &build.Reusable{Invitation: f.workerInvitation(0, nil), AtOnce: 9, WaitMillis: 1000, ForgetMillis: 1000}
	f.refusedFor("only the admin", f.command(f.requesters[0], build.TypeReusable, m))
	f.refusedFor("each machine as an independent party", f.command(f.admin, build.TypeReusable, m))
}

// An operator once took 512 workers in its whole life.
func TestGoneWorkersYieldNameAndPlace(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 1, replicas: 1})
	once := func(n int, name string) build.Command {
		return f.workerJoins(n, f.workerInvitation(n, func(v *build.JoinInvitation) { v.Stake = 0 }), func(m *build.JoinWorker) { m.Name = name })
	}
	for n := range build.MaxAtOnce - 1 {
		f.must(once(n, fmt.Sprint("pod-", n)))
	}
	f.refusedFor("has reached its limit", once(600, "late"))
	for _, n := range []int{7, 3} {
		id := build.AccountID(key("new worker", n))
		f.must(f.command(f.admin, build.TypeRevoke, &build.Revoke{Account: id, Key: id}))
		f.tick(1)
	}
	f.must(f.leaves(0, build.LeaveGoodbye))
	f.refusedFor("is taken", once(600, "pod-4"))
	f.refusedFor("is taken", once(600, "worker-1")) // a founder
	f.refusedFor("is taken", f.workerJoins(600, f.reusable(600, 1, 0), func(m *build.JoinWorker) { m.Name = "pod-3" }))
	f.must(once(600, "pod-3"))
	f.must(once(601, "late"))
	f.refusedFor("has reached its limit", once(602, "later"))
	f.passes(closeMillis)
	f.refusedFor("was revoked", once(3, "again"))
	f.same()
}

func TestExpiryPaysFinesThenSponsorThenPayee(t *testing.T) {
	for _, c := range []struct{ earned, fined, toTreasury, toSponsor, toPayee escrow.Credits }{
		{0, 0, 0, 100, 0}, {30, 0, 0, 100, 30}, {130, 0, 0, 100, 130}, {0, 40, 40, 60, 0}, {130, 150, 130, 100, 0}, {0, 150, 100, 0, 0},
	} {
		f := newFarm(t, farmOptions{lane: build.LaneSpot, replicas: 2, drop: 1000})
		v := f.reusable(0, 1, 100)
		before := f.records()
		w := f.comes(0, v)
		id := build.AccountID(f.workers[w])
		f.must(f.command(f.workers[w], build.TypeStake, &build.Stake{Amount: -10}))
		if c.earned > 0 {
			f.must(f.command(f.admin, build.TypeMint, &build.Money{Account: id, Amount: c.earned}))
		}
		for _, r := range f.replicas {
			if c.fined > 0 {
				r.Owe(id, c.fined)
			}
		}
		f.must(f.leaves(w, build.LeaveGoodbye))
		f.passes(forgetMillis + closeMillis)
		got := [3]escrow.Credits{f.balance(f.state().Treasury()), f.balance(build.AccountID(f.requesters[0])) - 900, f.balance(build.AccountID(f.requesters[1])) - 1000}
		if got != [3]escrow.Credits{c.toTreasury, c.toSponsor, c.toPayee} || f.records() != before {
			t.Errorf("%+v: got %d, and the records %s in place of %s", c, got, f.records(), before)
		}
		if _, _, pending := f.probe().Deadlines(); pending {
			t.Error("ticks go on after the last worker has expired")
		}
		f.snapshotRestore(1)
		f.same()
	}
}

// A worker that the admin has invited by itself keeps what it has earned.
func TestRemovedWorkerKeepsItsOwnCredits(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 1, replicas: 2, drop: 1000})
	w := f.comes(0, f.workerInvitation(0, nil))
	id := build.AccountID(f.workers[w])
	f.must(f.command(f.admin, build.TypeMint, &build.Money{Account: id, Amount: 60}))
	f.refusedFor("genesis", f.manages(0, build.ManageRemove))
	f.must(f.manages(w, build.ManageRemove))
	f.refusedFor("not admitted", f.registers(0, f.workerInvitation(0, nil)))
	f.passes(closeMillis)
	unbonding, _ := f.state().Unbonding(id)
	if _, known := f.state().Worker(id); known || f.balance(id) != 60 || unbonding != 60 || f.balance(build.AccountID(f.requesters[0])) != 1000 {
		t.Errorf("the worker has %d, and its sponsor %d", f.balance(id), f.balance(build.AccountID(f.requesters[0])))
	}
	f.same()
}

func TestSuspendedWorkerKeepsItsPlace(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, replicas: 1})
	v := f.reusable(0, 1, 0)
	before := f.records()
	w := f.comes(0, v)
	f.probe().Suspend(build.AccountID(f.workers[w]), ID{1})
	f.must(f.leaves(w, build.LeaveGoodbye))
	f.passes(2 * forgetMillis)
	f.refusedFor("at once", f.workerJoins(1, v, nil))
	f.must(f.command(f.admin, build.TypeReinstate, &build.Reinstate{Worker: build.AccountID(f.workers[w])}))
	f.passes(forgetMillis + closeMillis)
	if f.records() != before {
		t.Errorf("the records are %s, want %s", f.records(), before)
	}
}

// Workers come, leave and are removed at any moment of any lane's builds. The judge agrees with every transcript, no
// invitation has too many workers, and at the end no record and no credit of theirs is left.
func TestChurnAtRandom(t *testing.T) {
	longtest.Slow(t)
	for _, lane := range []build.Lane{build.LaneHouse, build.LaneSpot, build.LaneBatch, build.LaneRate, build.LaneLease, build.LaneLottery} {
		t.Run(lane.String(), func(t *testing.T) {
			t.Parallel()
			comeAndGo(t, lane, longtest.Seed(t), longtest.Runs(30_000, 1500))
		})
	}
}

func comeAndGo(t *testing.T, lane build.Lane, seed uint64, steps int) {
	o := farmOptions{lane: lane, workers: 4, replicas: 2, drop: 500_000 * credit, stake: 800 * credit, seed: seed, retained: 60, rules: randomRules(seed)}
	if lane == build.LaneHouse {
		o.workers, o.stake = 1, 0
	}
	c := &chaos{farm: newFarm(t, o), lane: lane, nonces: map[ID]build.Reveal{}, codes: map[build.Code]int{}, ends: map[build.State]int{}, placed: map[build.Lane]int{}}
	var tokens []build.JoinInvitation
	for n := range 4 {
		tokens = append(tokens, c.reusable(n, 2, o.stake))
	}
	before, came := c.records(), 0
	const leastWorkers = 10 // some seeds need more steps for them
	for step := 0; step < steps || came < leastWorkers && step < 10*steps; step++ {
		w, v := c.rng.IntN(len(c.workers)), tokens[c.rng.IntN(len(tokens))]
		m, ok := c.workerCommand(w)
		switch p := c.rng.IntN(200); {
		case p < 12 && c.send(c.workerJoins(came, v, nil))[0].Code == build.Done:
			m, ok, c.workers = c.registers(came, v), true, append(c.workers, key("new worker", came))
			came++
		case p < 12:
		case p < 16 && w >= o.workers:
			m, ok = []build.Command{c.leaves(w, build.LeaveGoodbye), c.calls(true, w), c.calls(false, w), c.manages(w, build.ManageRemove)}[p-12], true
			c.workers = append(c.workers[:w], c.workers[w+1:]...)
		case p == 17:
			m, ok = c.reports(w, build.Sickness(step%2)), true
		case p < 18:
			m, ok = c.calls(true, w), true
		case p < 22 && len(c.state().Live()) < 6:
			terms := c.terms(lane)
			terms.DeadlineMillis = c.state().Now() + 60_000
			if lane == build.LaneRate {
				pool, _ := c.state().Pool("pool")
				terms.TimeoutMillis, terms.Size = 10_000, build.Size{Millis: 500, CPUMillis: 1000}
				terms.Reserve = pool.Rate.Most(&terms)
				terms.Value, terms.Budget = auction.Constant(terms.Reserve), pool.LeastBudget(&c.genesis.Params, &terms)
			}
			m, ok = c.command(c.requesters[1], build.TypeSubmit, &build.Submit{Terms: terms}), true
		case p < 26:
			m, ok = c.buyer()
		case p < 46:
			c.tick(c.elapsed())
			continue
		case p < 70:
			c.duties()
			m, ok = c.opening()
		}
		if ok {
			c.send(m)
		}
		for _, v := range tokens {
			if holding := c.probe().Holding(v.ID()); holding > 2 && lane != build.LaneHouse {
				t.Fatalf("seed %d: an invitation has %d workers", seed, holding)
			}
		}
		if step%250 == 0 {
			c.snapshotRestore(1)
			c.same()
		}
	}
	c.settleAll()
	for _, w := range c.state().Workers() {
		if a, known := c.state().Account(w.ID); known && !a.Founder {
			c.must(c.command(c.admin, build.TypeManage, &build.Manage{Worker: w.ID, Act: build.ManageRemove}))
		}
	}
	for i := 0; i < 200 && c.records() != before; i++ {
		c.tick(5000)
		c.duties()
	}
	c.same()
	if c.records() != before || came < leastWorkers || c.probe().Internals().Settlements == 0 {
		t.Errorf("seed %d: after %d workers and %d builds the records are %s, want %s", seed, came, c.probe().Internals().Settlements, c.records(), before)
	}
}
