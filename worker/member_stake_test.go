package worker

import (
	"sync/atomic"
	"testing"
	"time"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// A worker that joined an auctioned pool of a running farm could never deposit its stake:
// its registration was refused for want of credits, and only a registered worker has an
// account that can be given any.
func TestStakeIsDepositedOnceTheAccountHasIt(t *testing.T) {
	b := newBench(t, func(c *Config) { c.Stake = 5 })
	var funded atomic.Bool
	b.farm.answer = func(_ build.Type, m wire.Record) error {
		r, registers := m.(*build.Register)
		_, stakes := m.(*build.Stake)
		if !funded.Load() && (registers && r.Stake > 0 || stakes) {
			return &api.RefusedError{Code: build.CodeFunds}
		}
		return nil
	}
	b.loop()
	b.farm.feed <- &gavelv1.Assignments{}
	b.farm.await(t, "the registration", func() bool { return len(b.farm.of(build.TypeRegister)) == 1 })
	if m := b.farm.of(build.TypeRegister)[0].(*build.Register); m.Stake != 0 {
		t.Errorf("registered with a stake of %d that it does not have", m.Stake)
	}
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 1}
	b.restart() // what it owes is not forgotten
	b.loop()
	funded.Store(true)
	b.farm.available.Store(5)
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 2}
	b.farm.await(t, "the stake", func() bool { return len(b.farm.of(build.TypeStake)) == 1 })
	if m := b.farm.of(build.TypeStake)[0].(*build.Stake); m.Amount != escrow.Credits(5) {
		t.Errorf("deposited %v", m.Amount)
	}
	for n := 0; b.w.owesStake(&gavelv1.Assignments{}); n++ {
		if n == 1000 {
			t.Fatal("it still owes a stake")
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// A worker tried to stake with growing pauses, because each refusal went into the farm's log. So a seller waited for up
// to five minutes after her deposit.
func TestAWorkerSendsNoStakeBeforeItsDepositAndStakesSoonAfterIt(t *testing.T) {
	b := newBench(t, func(c *Config) { c.Stake = 5 })
	var early atomic.Int64
	b.farm.answer = func(_ build.Type, m wire.Record) error {
		if r, ok := m.(*build.Register); ok && r.Stake > 0 {
			return &api.RefusedError{Code: build.CodeFunds}
		}
		if _, ok := m.(*build.Stake); ok && b.farm.available.Load() < 5 {
			early.Add(1)
			return &api.RefusedError{Code: build.CodeFunds}
		}
		return nil
	}
	b.farm.available.Store(4)
	b.loop()
	b.farm.feed <- &gavelv1.Assignments{}
	b.farm.await(t, "the registration", func() bool { return len(b.farm.of(build.TypeRegister)) > 0 })
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 1}
	time.Sleep(balanceEvery / 2)
	b.farm.available.Store(5)
	paid := time.Now()
	b.farm.await(t, "the stake", func() bool { return len(b.farm.of(build.TypeStake)) == 1 })
	if took := time.Since(paid); took > longtest.Timeout(2*balanceEvery) || early.Load() > 0 {
		t.Errorf("the stake came %v after the deposit, and the farm has refused %d earlier tries", took, early.Load())
	}
}

// A worker tells what it puts at risk for one build. A farm under older rules does not know that
// command, which must not keep the worker away.
func TestMaxStakeIsTold(t *testing.T) {
	b := newBench(t, func(c *Config) { c.MaxStake = 5 })
	var told atomic.Int64
	b.farm.answer = func(_ build.Type, m wire.Record) error {
		if m, ok := m.(*build.Limit); ok {
			told.Store(int64(m.Most))
			return &api.RefusedError{Code: build.CodeMalformed}
		}
		return nil
	}
	b.loop()
	b.farm.feed <- &gavelv1.Assignments{}
	b.farm.await(t, "that the worker goes on", func() bool { told, _ := b.w.offerNumbers(); return told > 0 })
	if told.Load() != 5 {
		t.Errorf("told a limit of %v", told.Load())
	}
}

// A farm may switch to rules that know the limit when the worker has long registered.
func TestMaxStakeIsToldWhenTheRulesAreSwitched(t *testing.T) {
	b := newBench(t, func(c *Config) { c.MaxStake = 5 })
	b.farm.answer = func(_ build.Type, m wire.Record) error {
		b.farm.mu.Lock()
		defer b.farm.mu.Unlock()
		if _, ok := m.(*build.Limit); ok && !b.farm.rules.Has(build.RuleStakeLimit) {
			b.farm.rules = build.RulesSecured
			return &api.RefusedError{Code: build.CodeMalformed}
		}
		return nil
	}
	b.loop()
	b.farm.feed <- &gavelv1.Assignments{}
	b.farm.await(t, "the limit", func() bool { return len(b.farm.of(build.TypeLimit)) == 1 })
}
