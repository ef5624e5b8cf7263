package audit

import (
	"strings"
	"testing"

	"gavel/internal/base/plural"
	"gavel/raftfsm/build"
)

// An audit checked each commitment, and never said so.
func TestAuditCountsTheCommitmentsOfTheLog(t *testing.T) {
	s := small()
	var want reveals
	for _, raw := range s.Files {
		transcript, err := build.ReadTranscript(raw, build.TranscriptDigest(raw))
		if err != nil {
			continue // another kind of file
		}
		for _, a := range transcript.Build.Attempts {
			if a.Opening.Nonce != (build.ID{}) {
				want.matched++
			}
			if a.State == build.AttemptMismatched {
				want.mismatched++
			}
		}
	}
	r := audited(t, s, Options{})
	if want.matched == 0 || r.reveals.matched != want.matched || r.reveals.mismatched != want.mismatched ||
		!strings.Contains(r.String(), "\ncommitments: "+plural.Count(want.matched+want.mismatched, "revealed result")) {
		t.Errorf("counted %+v, want %+v:\n%s", r.reveals, want, r)
	}
}

func TestReportSaysNoMoreOfCommitmentsThanWasChecked(t *testing.T) {
	const noCopy = ", and each matches its commitment. No machine could copy another's result"
	for _, c := range []struct {
		report Report
		want   string
	}{
		{Report{reveals: reveals{matched: 6}}, "commitments: 6 revealed results checked" + noCopy},
		{Report{reveals: reveals{matched: 5, mismatched: 1}}, "commitments: 6 revealed results checked; the farm rejected 1 that did not match"},
		{Report{reveals: reveals{matched: 3}, Resumed: 9}, "commitments: 3 revealed results checked since the earlier audit" + noCopy},
		{Report{Resumed: 9, Builds: 2}, "commitments: no new result to check; an earlier audit has checked the others"},
		{Report{Resumed: 9}, ""},
		{Report{}, ""},
		{Report{reveals: reveals{matched: 6}, Deviations: []Deviation{{}}}, ""},
	} {
		if got := c.report.commitments(); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

// The audit said that no machine could copy a result, although the farm had fined a worker for a digest without files.
func TestAuditRulesOutNoCopyThatWasPossible(t *testing.T) {
	for name, b := range map[string]*build.Build{
		"a digest without files": {Attempts: []build.Attempt{{State: build.AttemptOpened, LackedBytes: true}, {State: build.AttemptOpened}}},
		"a challenge":            {Contest: new(build.Contest), Attempts: []build.Attempt{{State: build.AttemptOpened}, {State: build.AttemptOpened}}},
	} {
		var r Report
		r.reveals.add(b)
		if got, want := r.commitments(), "commitments: 2 revealed results checked, and each matches its commitment"; got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
