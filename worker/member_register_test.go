package worker

import (
	"context"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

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
	if err := b.w.workshop.serve(t.Context(), b.parsed(l)); err != nil {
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
