package statement

import (
	"bytes"
	"encoding/csv"
	"slices"
	"strings"
	"testing"

	"gavel/api"
	"gavel/raftfsm"
	"gavel/raftfsm/escrow"
)

var oddPurposes = []api.Purpose{
	{Project: "shop", Job: "test/linux", Commit: "1e5"},
	{Project: `=HYPERLINK("a")`, Job: "a, -b;'=1", Commit: "'"},
	{Project: " büro", Job: "TRUE"},
	{},
}

// named returns November's books of all accounts, and gives its builds the odd purposes in turn.
func named() (*Books, *Invoice, map[raftfsm.ID]api.Purpose) {
	b := NewBooks(november)
	replay(whole, b.Observe)
	v, _, err := b.Close()
	purposes := map[raftfsm.ID]api.Purpose{}
	for i, id := range b.Builds() {
		purposes[id] = oddPurposes[i%len(oddPurposes)]
	}
	return b, must(v, err), purposes
}

func TestBuildLinesNameTheirPurposeAsTextAndTheirOutcome(t *testing.T) {
	b, v, purposes := named()
	cells := [][]string{{"shop", "test/linux", "'1e5"}, {`'=HYPERLINK("a")`, "a, '-b;''=1", "''"}, {"' büro", "'TRUE", ""}, {"", "", ""}}
	builds, outcomes := 0, map[string]int{}
	for _, row := range must(csv.NewReader(bytes.NewReader(b.Name(purposes))).ReadAll())[1:] {
		want := []string{"", "", ""}
		if row[3] == kindBuild {
			want = cells[builds%len(cells)]
			builds++
			outcomes[row[20]]++
		}
		if !slices.Equal(row[21:], want) || (row[20] != "") != (row[3] == kindBuild) {
			t.Errorf("the line is %q, want it to end with %q", row, want)
		}
	}
	for _, outcome := range []string{"passed", "failed", "cancelled"} {
		if outcomes[outcome] == 0 {
			t.Errorf("no build has %s: %v", outcome, outcomes)
		}
	}
	costs := map[string]escrow.Credits{}
	for _, p := range b.Projects(purposes) {
		costs[p.Account] += p.Cost
	}
	for _, a := range v.Accounts {
		if costs[a.Name] != a.Cost {
			t.Errorf("the projects of %s cost %s, and its builds %s", a.Name, costs[a.Name], a.Cost)
		}
	}
}

func TestCheckNeedsNoPurposesAndHoldsTheIssuerToThem(t *testing.T) {
	w := must(world())
	b, v, purposes := named()
	lines := b.Name(purposes)
	with := func(old, changed string) []byte { return bytes.Replace(lines, []byte(old), []byte(changed), 1) }
	cases := []struct {
		name          string
		signed, shown []byte
		failure       string
	}{
		{"as written", lines, lines, ""},
		{"with other words of the issuer", with(",shop,", ",blog,"), with(",shop,", ",blog,"), ""},
		{"renamed after signing", lines, with(",shop,", ",blog,"), "sha256"},
		{"with a formula", with(",shop,", ",=1+1,"), with(",shop,", ",=1+1,"), "of the statement is"},
		{"with a further column", with(",shop,", ",shop,x,"), with(",shop,", ",shop,x,"), "of the statement is"},
		{"with a wrong outcome", with(",passed,", ",failed,"), with(",passed,", ",failed,"), "of the statement is"},
	}
	var checks []*Check
	var observers []func(*raftfsm.State, *raftfsm.Applied)
	for _, c := range cases {
		check := must(NewCheck(must(Read(must(v.Sign(c.signed, w.Admin.ID, w.Admin.Sign))))))
		checks = append(checks, check)
		observers = append(observers, check.Observe)
	}
	replay(whole, observers...)
	for i, c := range cases {
		if _, err := checks[i].Close(c.shown); (err == nil) != (c.failure == "") || err != nil && !strings.Contains(err.Error(), c.failure) {
			t.Errorf("%s: %v, want %q", c.name, err, c.failure)
		}
	}
}
