package service

import (
	"strings"
	"testing"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/farmclock"
	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// The precheck let six hours pass under all rules, and named a limit that older rules do not have.
func TestThePrecheckAllowsAnHourMoreThanTheRules(t *testing.T) {
	for rules, limit := range map[build.Rules]struct {
		hours int64
		words string
	}{build.RulesTolerant: {2, "an hour"}, build.RulesShared: {4, "three hours"}} {
		f := newFarmUnder(t, rules)
		for late, want := range []build.Code{build.Done, build.CodeMalformed} {
			m := f.Command(f.requester.Key, build.TypeStake, &build.Stake{Amount: 1})
			f.FSM.Read(func(s *raftfsm.State) { m.ValidUntilMillis = s.Now() + limit.hours*3_600_000 + int64(late) })
			m.Signature, _ = f.requester.Sign(m.SigningBytes(f.requester.Cluster()))
			if out := f.server.precheck(&m); out.Code != want || want != build.Done && !strings.Contains(out.Detail, limit.words) {
				t.Errorf("rules %d, %d ms over the limit: %+v", rules, late, out)
			}
		}
	}
}

// A worker that connects in a quiet time must not believe that its lease lasts longer than it does.
func TestALeaseIsShorterByTheUnwrittenTime(t *testing.T) {
	f, self := newFarm(t), fsmtest.Key("coordinator")
	vouch, _ := self.Sign(build.RulesBytes(f.requester.Cluster(), build.NewestRules))
	check(t, build.Failure(f.Apply(f.Command(fsmtest.Admin, build.TypeRules, &build.SetRules{
		Rules: build.NewestRules, Reason: "slow links", LeaseMillis: 600_000, Known: []build.Vouch{{Coordinator: self.ID(), Signature: vouch}},
	}))[0]))
	id := f.submit(newProject(t, "int main(){}"), "house")
	f.draw()
	f.Apply(build.Command{Version: build.Version, Type: build.TypeTick, Payload: wire.Encode(&build.Tick{ElapsedMillis: 40_000})}) // a younger build gets regular ticks
	holders, _ := f.assignments(id)
	first := func() *gavelv1.Assignments {
		for m, err := range holders[0].Work(t.Context()) {
			check(t, err)
			return m
		}
		return nil
	}
	f.server.Clock = &farmclock.Clock{Led: func() bool { return true }}
	written, began := first(), time.Now()
	f.server.Clock.Applied()
	for ; time.Since(began) < 15*time.Second; time.Sleep(100 * time.Millisecond) {
		got := first()
		if lost := written.Leases[0].LeaseUntilMillis - got.Leases[0].LeaseUntilMillis; lost != 0 {
			if lost < 1000 || lost > time.Since(began).Milliseconds() || got.FarmMillis != written.FarmMillis {
				t.Errorf("after %v the lease is %d ms shorter, and farm time went from %d to %d", time.Since(began), lost, written.FarmMillis, got.FarmMillis)
			}
			return
		}
	}
	t.Error("the lease keeps its length")
}
