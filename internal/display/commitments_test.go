package display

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

// A report said that a worker had only the digest, and in the next line that no machine could copy a result.
func TestNoCopyIsRuledOutWhereOneWasPossible(t *testing.T) {
	b := &gavelv1.Build{Verdict: "agreed", Attempts: []*gavelv1.Attempt{
		{Worker: "a", State: "opened", Commitment: []byte{1}},
		{Worker: "b", State: "opened", Commitment: []byte{2}, LackedBytes: true},
	}}
	if got, want := CommitmentsOf(b).Finding(), "2 results match their commitments, but not every worker had the files of its result"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	b.Attempts[1].LackedBytes, b.Contest = false, &gavelv1.Contest{}
	if got := CommitmentsOf(b).Finding(); got != "" {
		t.Errorf("a challenge has the finding %q", got)
	}
}
