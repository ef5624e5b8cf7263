package service

import (
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// An upgraded farm once went on building under rules with known holes, for as long as nobody switched them.
func TestOldRulesTakeNoNewBuilds(t *testing.T) {
	f, self := newFarmUnder(t, build.RulesFair), fsmtest.Key("coordinator")
	earlier, later := newProject(t, "earlier"), newProject(t, "later")
	upload(t, f.requester, append(earlier.blobs, later.blobs...)...)
	taken := f.Command(fsmtest.Key("requester"), build.TypeSubmit, &build.Submit{Terms: earlier.terms("house")})
	running := f.Apply(taken)[0] // as a coordinator of the earlier release did
	check(t, build.Failure(running))

	_, err := f.requester.Do(t.Context(), build.TypeSubmit, &build.Submit{Terms: later.terms("house")})
	if err == nil || !strings.HasSuffix(err.Error(), "gavel cluster rules newest") {
		t.Errorf("a new build gets %v", err)
	}
	repeated, err := f.requester.Farm().Send(t.Context(), &gavelv1.SendRequest{Command: wire.Encode(&taken)})
	if err != nil || build.ID(repeated.Subject) != running.Subject {
		t.Errorf("the repeated submission gets %v, %v", repeated, err)
	}

	vouch, err := self.Sign(build.RulesBytes(f.requester.Cluster(), build.NewestRules))
	check(t, err)
	check(t, build.Failure(f.Apply(f.Command(fsmtest.Admin, build.TypeRules, &build.SetRules{
		Rules: build.NewestRules, Known: []build.Vouch{{Coordinator: self.ID(), Signature: vouch}},
	}))[0]))
	for id, want := range map[build.ID]build.Rules{running.Subject: build.RulesFair, f.submit(later, "house"): build.NewestRules} {
		f.FSM.Read(func(st *raftfsm.State) {
			if b, _ := st.Build(id); b.Rules != want {
				t.Errorf("a build has rules %d, want %d", b.Rules, want)
			}
		})
	}
}
