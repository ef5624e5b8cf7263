package client

import (
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/raftfsm/build"
)

// A builder has given result 0 early, and its build has not delivered that.
func TestWhichEarlyResultsStand(t *testing.T) {
	type later struct {
		verdict build.State
		result  byte
	}
	for name, c := range map[string]struct {
		verdict        build.State
		later          []later
		stands, varied bool
	}{
		"a later build has it":               {build.Judged, []later{{build.Agreed, 0}}, true, false},
		"later builds agree on another":      {build.NonDeterministic, []later{{build.Agreed, 1}, {build.Agreed, 1}}, false, false},
		"it writes the time of day":          {build.NonDeterministic, []later{{build.Agreed, 1}, {build.Agreed, 2}}, true, true},
		"one worker's word shows no change":  {build.NonDeterministic, []later{{build.Agreed, 1}, {build.Unsampled, 2}}, false, false},
		"a panel has found against a forger": {build.Judged, []later{{build.Agreed, 1}, {build.Agreed, 2}}, false, false},
	} {
		result := func(n byte) *build.Manifest {
			return &build.Manifest{Status: build.StatusExited, Outputs: []build.Output{{Path: "out", Type: build.OutputFile, Size: 1, Digest: cas.Of([]byte{n}).Sum()}}}
		}
		found, action := newConfirmation(nil), cas.Of([]byte("action"))
		for _, b := range c.later {
			found.hold(&gavelv1.Build{Verdict: b.verdict.String()}, action, result(b.result))
		}
		if got := found.stands(&gavelv1.Build{Verdict: c.verdict.String()}, action, result(0)); got != c.stands || found.varied[action] != c.varied {
			t.Errorf("%s: it stands: %v, and counts as unchecked: %v", name, got, found.varied[action])
		}
	}
}
