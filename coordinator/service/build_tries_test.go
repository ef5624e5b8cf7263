package service

import (
	"bytes"
	"testing"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// The farm state accepts any try that names a build which it has dropped.
func TestAnArchivedBuildLeadsOnlyToATryThatMayReplaceIt(t *testing.T) {
	f := newFarm(t)
	p := newProject(t, "int main;")
	passed := f.settle(p, "binary")
	cancelled := f.submit(p, "house")
	_, err := f.requester.Do(t.Context(), build.TypeCancel, &build.Cancel{Build: cancelled})
	check(t, err)
	for i, c := range []struct {
		name     string
		earlier  build.ID
		demanded uint32 // the validators of the earlier build
		leads    bool
	}{
		{"a cancelled build", cancelled, 1, true},
		{"fewer validators", cancelled, 4, false},
		{"a build that has passed", passed, 1, false},
	} {
		var archived *build.Build
		f.FSM.Read(func(s *raftfsm.State) {
			b, _ := s.Build(c.earlier)
			archived = b.Clone()
		})
		archived.ID = build.ID{42, byte(i)}
		archived.Terms.Validators = c.demanded
		f.mu.Lock()
		f.archive[archived.ID] = archived
		f.mu.Unlock()
		terms := p.terms("house")
		terms.Replaces = archived.ID
		receipt, err := f.requester.SubmitAs(t.Context(), [16]byte{42, byte(i)}, &terms, api.Purpose{})
		check(t, err)
		v, err := f.requester.Farm().GetBuild(t.Context(), &gavelv1.GetBuildRequest{Build: archived.ID[:]})
		check(t, err)
		if bytes.Equal(v.ReplacedBy, receipt.Subject) != c.leads {
			t.Errorf("%s: the build leads to %x, and the try is %x", c.name, v.ReplacedBy, receipt.Subject)
		}
	}
}
