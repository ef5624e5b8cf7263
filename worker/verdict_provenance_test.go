package worker

import (
	"bytes"
	"testing"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// The statement has the form that the build's rules want, which its assignment names; a
// coordinator of an earlier release names none.
func TestStatementHasTheFormOfTheBuildsRules(t *testing.T) {
	a := &attester{self: &build.Worker{Name: "w"}}
	p := &Product{
		Action:   &action.Action{Digest: cas.Of([]byte("a")), Command: cas.Of([]byte("c")), InputRoot: cas.Of(nil), Argv: []string{"make"}, Root: "host", TimeoutMillis: 1},
		Manifest: &build.Manifest{Status: build.StatusExited},
	}
	id := make([]byte, 32)
	for rules, want := range map[build.Rules]attest.Form{0: attest.FormFirst, build.RulesRepeat: attest.FormFirst, build.RulesStated: attest.FormStated} {
		l, err := assignmentOf(&gavelv1.Lease{Lease: id, Build: id, ActionDigest: id, ActionBytes: 1, LeaseMillis: 1, Rules: uint32(rules)}, 0)
		if err != nil {
			t.Fatal(err)
		}
		statement, err := a.statement(&Job{Build: l.build, Rules: l.rules}, p, &build.Opening{})
		if err != nil || !bytes.Contains(statement, []byte(`"buildType":"`+want.BuildType()+`"`)) {
			t.Errorf("under rules %d: %s, %v", rules, statement, err)
		}
	}
}
