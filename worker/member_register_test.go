package worker

import (
	"context"
	"slices"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
)

// A worker registers once in each life, and says hello when it was away or
// offers something else.
func TestRegistersAndSaysHello(t *testing.T) {
	b := newBench(t, func(c *Config) { c.Stake, c.Slots = 5, 3 })
	b.loop()
	b.farm.feed <- &gavelv1.Assignments{}
	b.farm.await(t, "the registration", func() bool { return len(b.farm.of(build.TypeRegister)) == 1 })
	m := b.farm.of(build.TypeRegister)[0].(*build.Register)
	if m.Name != "w1" || m.Stake != 5 || m.Slots != 3 || build.AccountID(m.Key) != b.signer.ID || !slices.Equal(m.Platforms, []string{"host"}) {
		t.Errorf("registered %+v", m)
	}
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 1}
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 2, Absent: true}
	b.farm.await(t, "the hello", func() bool { return len(b.farm.of(build.TypeUpdate)) == 1 })
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 3}
	b.runner.mu.Lock()
	b.runner.roots = []string{"sha256:bb", "host"}
	b.runner.mu.Unlock()
	if err := b.w.readRoots(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.farm.await(t, "the new offer", func() bool { return len(b.farm.of(build.TypeUpdate)) == 2 })
	if u := b.farm.of(build.TypeUpdate)[1].(*build.Update); !slices.Equal(u.Platforms, []string{"host", "sha256:bb"}) || !b.w.offers("sha256:bb") || b.w.offers("sha256:aa") {
		t.Errorf("offers %v", u.Platforms)
	}
	b.restart()
	b.loop()
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 4}
	b.farm.await(t, "the registration of the next life", func() bool { return len(b.farm.of(build.TypeRegister)) == 2 })
}

// A worker that was told to take no new work keeps to that when it says hello, and puts up no
// stake that its owner has taken back.
func TestStaysDrained(t *testing.T) {
	b := newBench(t, func(c *Config) { c.Stake = 5 })
	b.farm.answer = func(_ build.Type, m wire.Record) error {
		if r, registers := m.(*build.Register); registers && r.Stake > 0 {
			return refusal(build.CodeFunds) // so that it owes its stake
		}
		return nil
	}
	b.loop()
	b.farm.feed <- &gavelv1.Assignments{}
	b.farm.await(t, "the registration", func() bool { return len(b.farm.of(build.TypeRegister)) == 1 })
	b.farm.available.Store(int64(b.w.config.Stake))
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 1, Draining: true, Absent: true}
	b.farm.await(t, "the hello", func() bool { return len(b.farm.of(build.TypeUpdate)) == 1 })
	if u := b.farm.of(build.TypeUpdate)[0].(*build.Update); !u.Draining || len(b.farm.of(build.TypeStake)) != 0 {
		t.Errorf("it says %+v and deposits %d times", u, len(b.farm.of(build.TypeStake)))
	}
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 2}
	b.farm.await(t, "the stake, once it works again", func() bool { return len(b.farm.of(build.TypeStake)) == 1 })
}

// Rules 12 give a tie to the higher number, so a pool would change as soon as all its workers state number 2.
func TestStatesTheSecondProfileOnlyAfterTheSwitchOfRules(t *testing.T) {
	b := newBench(t, nil)
	both := []build.Profile{{Number: 2}, {Number: 1}}
	b.w.sandbox = build.Sandbox{Profiles: both}
	b.loop()
	for i, c := range []struct {
		rules build.Rules
		want  []build.Profile
	}{{build.RulesFair, both[1:]}, {build.RulesSized, both}} {
		b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: int64(i), Rules: uint32(c.rules)}
		b.farm.await(t, "the registration", func() bool { return len(b.farm.of(build.TypeRegister)) > i })
		if m := b.farm.of(build.TypeRegister)[i].(*build.Register); !slices.Equal(m.Sandbox.Profiles, c.want) {
			t.Errorf("under rules %d it states %v, want %v", c.rules, m.Sandbox.Profiles, c.want)
		}
	}
}

func TestStatesItsProfilesOnceTheRulesAsk(t *testing.T) {
	b := newBench(t, nil)
	b.w.sandbox = build.Sandbox{Profiles: []build.Profile{{Number: 1, OneUser: true}}}
	b.loop()
	for i, rules := range []build.Rules{build.RulesTolerant, build.RulesShared} {
		b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: int64(i), Rules: uint32(rules), LeftOut: []string{"is an earlier program"}}
		b.farm.await(t, "the registration", func() bool { return len(b.farm.of(build.TypeRegister)) > i })
		if m := b.farm.of(build.TypeRegister)[i].(*build.Register); len(m.Sandbox.Profiles) != i {
			t.Errorf("under rules %d it states %v", rules, m.Sandbox)
		}
	}
	for i := range 2 {
		b.farm.feed <- &gavelv1.Assignments{
			Registered: true, FarmMillis: int64(2 + i), Rules: uint32(build.RulesShared), Leases: []*gavelv1.Lease{b.assignment(string(rune('a'+i)), true)},
			Sandbox: &gavelv1.Sandbox{Profiles: []string{"1-one-user"}}, LeftOut: []string{"gets no builds with an image"},
		}
		b.farm.await(t, "the commitment", func() bool { return len(b.commits()) > i })
	}
	if log := b.log.String(); strings.Count(log, "this worker gets no builds with an image") != 1 || strings.Contains(log, "earlier program") {
		t.Errorf("want one warning, about this program:\n%s", log)
	}
}

func TestResultsKeepTheirProfile(t *testing.T) {
	b := newBench(t, sellsFinished)
	b.runner.run = func(_ context.Context, s sandbox.Spec) (sandbox.Result, error) {
		if s.Profile != (sandbox.Profile{Number: 1, OneUser: true}) {
			t.Errorf("the command runs under the profile %+v", s.Profile)
		}
		return writeOutputs(s, "one user")
	}
	l := b.assignment("first", true)
	l.SandboxProfile = "1-one-user"
	if err := b.w.executor.serve(t.Context(), b.parsed(l)); err != nil {
		t.Fatal(err)
	}
	for profile, want := range map[string]bool{"": false, "1": false, "1-one-user": true} {
		a, _ := b.auctionFor("under " + profile)
		a.SandboxProfile = profile
		c, err := callOf(a, 0, 0, 0, 1)
		if err != nil {
			t.Fatal(err)
		}
		if sells, err := b.w.bidder.offer(c); sells != want || err != nil {
			t.Errorf("under the profile %q it sells the result: %v, %v", profile, sells, err)
		}
	}
}
