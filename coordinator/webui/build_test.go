package webui

import (
	"strings"
	"testing"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/verify/attest"
)

func TestABuildsPageHidesOnlyAWithheldCommand(t *testing.T) {
	for _, salt := range []*[32]byte{nil, {1}} {
		p := &buildPage{shownBuild: shownBuild{Build: &gavelv1.Build{}}}
		p.Action = &action.Action{Argv: []string{"echo", "hush"}, Env: []attest.EnvVar{{Name: "TOKEN", Value: "hush"}}, Salt: salt}
		if err := new(Window).fillAction(nil, p); err != nil {
			t.Fatal(err)
		}
		open := salt == nil
		if strings.Contains(p.Command, "hush") != open || strings.Contains(p.Environment, "hush") != open {
			t.Errorf("with the salt %v the page has the command %q and the variables %q", salt, p.Command, p.Environment)
		}
	}
}
