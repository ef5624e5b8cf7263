package builds

import (
	"bytes"
	"strings"
	"testing"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/testkit/samples"
	"gavel/raftfsm/build"
)

// sold returns a settled build that the worker a has won with 1.1, against 1.2 and 1.3.
func sold() *gavelv1.Build {
	return &gavelv1.Build{
		Id: samples.ID(1), State: "settled", Verdict: "agreed", Lane: "spot", Winner: "a", Price: 1_100_000, Payment: 1_200_000, MaximumPrice: 10_000_000, Reference: 8_800_000,
		Opened: []*gavelv1.Bid{{Worker: "a", Price: 1_100_000}, {Worker: "b", Price: 1_200_000}, {Worker: "c", Price: 1_300_000}},
	}
}

func reportText(t *testing.T, b *gavelv1.Build) string {
	t.Helper()
	var out bytes.Buffer
	if err := (page{client.NewReport(b)}).write(&cli.Terminal{Out: &out}); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// A plain gavel submit ended with "passed, 3.3 credits", and named no bid, winner or price.
func TestOutcomeNamesOnlyTheRuleThatSetThePay(t *testing.T) {
	const won = "a won with a bid of 1.1, and "
	for want, change := range map[string]func(*gavelv1.Build){
		won + "is paid the second price, 1.2": func(*gavelv1.Build) {},
		won + "is paid the maximum price, 10": func(b *gavelv1.Build) { b.Reference, b.Payment = 0, 10_000_000 },
		won + "is paid the ceiling, 1.15":     func(b *gavelv1.Build) { b.Ceiling, b.Payment = 1_150_000, 1_150_000 },
		won + "is paid 1.1":                   func(b *gavelv1.Build) { b.Payment = 1_100_000 },
		won + "is paid nothing":               func(b *gavelv1.Build) { b.Payment = 0 },
		won + "pays 2":                        func(b *gavelv1.Build) { b.Payment = -2_000_000 },

		"a was drawn with a bid of 1.1, and is paid the next price, 1.2": func(b *gavelv1.Build) { b.Scoring = &gavelv1.Scoring{Chance: 2} },
		"a took over with a bid of 1.1, and is paid 1.1":                 func(b *gavelv1.Build) { b.Opened[2].Defaulted, b.Payment = true, 1_100_000 },
	} {
		b := sold()
		change(b)
		if got := reportText(t, b); !strings.Contains(got, "\n  "+want+"\n") {
			t.Errorf("%q is not in\n%s", want, got)
		}
	}
}

func TestNoOutcomeWithoutASettledAuction(t *testing.T) {
	for name, change := range map[string]func(*client.Report){
		"not settled": func(r *client.Report) { r.State = "agreed" },
		"a rate pool": func(r *client.Report) { r.Lane = "rate" },
		"leased":      func(r *client.Report) { r.Lane, r.Bids = "lease", nil },
		"no winner":   func(r *client.Report) { r.Winner = "" },
		"reused":      func(r *client.Report) { r.Reused = true },
	} {
		r := client.NewReport(sold())
		change(r)
		if (page{r}).auctioned() {
			t.Errorf("%s: the report tells of an auction", name)
		}
	}
}

func TestScoresAreListedBestFirst(t *testing.T) {
	b := sold()
	var out bytes.Buffer
	page{client.NewReport(b)}.writeScores(&cli.Terminal{Out: &out})
	if out.Len() > 0 {
		t.Errorf("an auction without scores has the table\n%s", &out)
	}
	b.Winner, b.Price, b.Reference, b.Payment = "b", 1_200_000, 6_700_000, 3_200_000
	b.Scoring = &gavelv1.Scoring{Falls: true, Finish: &gavelv1.ValueStep{FromMillis: 500, Value: 9_900_000}}
	for i, x := range []struct{ millis, score int64 }{{11_000, 6_500_000}, {1_000, 6_700_000}, {9_000, 6_700_000}} {
		b.Opened[i].FinishMillis, b.Opened[i].Score = x.millis, &x.score
	}
	r := page{client.NewReport(b)}
	r.writeScores(&cli.Terminal{Out: &out})
	const want = "worker bid finish score b 1.2 1.0 s 6.7 won c 1.3 9.0 s 6.7 a 1.1 11.0 s 6.5 " +
		"b finished in 0.5 s, which is worth 9.9 that worth less the next score, 6.7, is 3.2"
	if got := strings.Join(strings.Fields(out.String()), " "); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if got, want := r.award(), "b won by its score with a bid of 1.2, and is paid 3.2"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestReportListsCommitments(t *testing.T) {
	b := sold()
	for i, n := range []string{"1", "2"} {
		a := samples.Attempt(build.RoundFirst, uint32(i), n, 1)
		a.Commitment = samples.ID(0xa0 + byte(i))
		b.Attempts = append(b.Attempts, a)
	}
	const want = `  worker-1 committed to a0a0a0a0a0a0, and revealed the result 010101010101
  worker-2 committed to a1a1a1a1a1a1, and revealed the result 010101010101
  2 results match their commitments. No machine could copy another's result
`
	if got := reportText(t, b); !strings.Contains(got, want) {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	b.Attempts[1].State, b.Attempts[1].Result = build.AttemptMismatched.String(), nil
	if got := reportText(t, b); !strings.Contains(got, "a1a1a1a1a1a1, and revealed something else\n") || strings.Contains(got, "No machine") {
		t.Errorf("after a mismatch:\n%s", got)
	}
}
