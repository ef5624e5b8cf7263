package overview

import (
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
)

func TestCommitmentsCountOnlyRevealedResults(t *testing.T) {
	const noCopy = " results match their commitments. No machine could copy another's result"
	for _, c := range []struct {
		verdict, runs string // each run is WORKER:STATE
		listed        int
		want          string
	}{
		{"agreed", "a:opened b:opened c:opened", 3, "3" + noCopy},
		{"agreed", "a:opened b:silent c:committed d:limited e:released", 2, "2" + noCopy},
		{"judged", "a:opened b:mismatched c:opened", 3, "2 of 3 results matched the commitment. A result that does not match is rejected"},
		{"unsampled", "a:opened", 1, ""},
		{"unverified", "a:opened a:opened", 2, ""},
		{"no-bids", "", 0, ""},
		{"", "a:limited b:mismatched", 0, ""},
	} {
		b := &gavelv1.Build{Verdict: c.verdict}
		for run := range strings.FieldsSeq(c.runs) {
			worker, state, _ := strings.Cut(run, ":")
			b.Attempts = append(b.Attempts, &gavelv1.Attempt{Worker: worker, State: state, Commitment: []byte(run)})
		}
		if all := CommitmentsOf(b); len(all) != c.listed || all.Finding() != c.want {
			t.Errorf("%+v: %d commitments, and the finding %q", c, len(all), all.Finding())
		}
	}
}
