package audit

import (
	"strings"
	"testing"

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
	if want.matched == 0 || r.reveals != want || !strings.Contains(r.String(), "\ncommitments: "+counted(want.matched+want.mismatched, "revealed result")) {
		t.Errorf("counted %+v, want %+v:\n%s", r.reveals, want, r)
	}
}

func TestReportSaysNoMoreOfCommitmentsThanWasChecked(t *testing.T) {
	const noCopy = ", and each matches its commitment. No machine could copy another's result"
	for _, c := range []struct {
		report Report
		want   string
	}{
		{Report{reveals: reveals{6, 0}}, "commitments: 6 revealed results checked" + noCopy},
		{Report{reveals: reveals{5, 1}}, "commitments: 6 revealed results checked; the farm rejected 1 that did not match"},
		{Report{reveals: reveals{3, 0}, Resumed: 9}, "commitments: 3 revealed results checked since the earlier audit" + noCopy},
		{Report{Resumed: 9, Builds: 2}, "commitments: no new result to check; an earlier audit has checked the others"},
		{Report{Resumed: 9}, ""},
		{Report{}, ""},
		{Report{reveals: reveals{6, 0}, Deviations: []Deviation{{}}}, ""},
	} {
		if got := c.report.commitments(); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
