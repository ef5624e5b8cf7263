package builds

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/samplebuilds"
	"gavel/raftfsm/build"
)

func TestReportJSON(t *testing.T) {
	for name, b := range map[string]*gavelv1.Build{
		"report-spot.json": samplebuilds.Judged(), "report-house.json": samplebuilds.House(),
		"report-queued.json": {Id: samplebuilds.ID(0xcd), State: "queued"},
	} {
		raw, err := json.MarshalIndent(client.NewReport(b), "", "  ")
		if err != nil {
			t.Fatal(err)
		}
		files.Golden(t, name, append(raw, '\n'))
	}
}

func TestReportForPeople(t *testing.T) {
	var out bytes.Buffer
	r := client.NewReport(samplebuilds.Judged())
	r.Outputs = []client.Output{{Path: "bin/app", Digest: client.SHA256(samplebuilds.ID(7)), Size: 42}}
	r.Attestations = []string{"/farm/attestations/b/worker-3.sigstore.json"}
	if err := (reportPrinter{r}).write(&cli.Terminal{Out: &out}); err != nil {
		t.Fatal(err)
	}
	files.Golden(t, "report.txt", out.Bytes())
}

// Each event is reported once and in order, even if some views were missed.
func TestNarrator(t *testing.T) {
	views := []*gavelv1.Build{
		{State: "queued"}, {State: "queued"},
		{State: "bidding", Auctioneer: "coordinator-2"},
		{State: "running", Auctioneer: "coordinator-2", Winner: "worker-8", Bids: 8, Price: 180_000, MaximumPrice: 10_000_000, Reference: 8_900_000, StartedMillis: 3},
		samplebuilds.Judged(), samplebuilds.Judged(),
	}
	var all []string
	n := newNarrator()
	for _, v := range views {
		all = append(all, n.newEvents(v)...)
	}
	files.Golden(t, "narration.txt", []byte(strings.Join(all, "\n")+"\n"))
	sorted := slices.Clone(all)
	slices.Sort(sorted)
	if len(slices.Compact(sorted)) != len(all) {
		t.Errorf("something was told twice: %q", all)
	}
	// One view at the end tells the same, but for states that it cannot show.
	late := newNarrator().newEvents(samplebuilds.Judged())
	for _, line := range late {
		if !slices.Contains(all, line) {
			t.Errorf("told late: %q", line)
		}
	}
}

// Nothing that is printed about a house pool's build mentions a price.
func TestHouseKnowsNoMoney(t *testing.T) {
	var out bytes.Buffer
	if err := (reportPrinter{client.NewReport(samplebuilds.House())}).write(&cli.Terminal{Out: &out}); err != nil {
		t.Fatal(err)
	}
	text := out.String() + strings.Join(newNarrator().newEvents(samplebuilds.House()), "\n")
	for _, word := range []string{"price", "paid", "credit", "asked", "bid", "escrow", "refund"} {
		if strings.Contains(text, word) {
			t.Errorf("%q is in:\n%s", word, text)
		}
	}
}

// A lane without an auction for each build says how else the builder was found,
// and nothing of sealed bids.
func TestLanesSayWhoBuildsAndWhy(t *testing.T) {
	payment := int64(1_200_000)
	for lane, c := range map[string]struct{ told, wages string }{
		"batch":   {"worker-8 builds it: in epoch 3", "asked for 1 and was paid 1.2"},
		"lease":   {"worker-8 builds it, without an auction, because it is leased", "which is leased"},
		"lottery": {"your ticket got slot 5; worker-8 was drawn", "in slot 5 of the lottery"},
	} {
		b := &gavelv1.Build{State: "settled", Verdict: "agreed", Lane: lane, Winner: "worker-8", Epoch: 3, Slot: 5}
		told := strings.Join(newNarrator().newEvents(b), "\n")
		price := int64(1_000_000)
		r := &client.Report{State: "settled", Lane: lane, Slot: 5, Price: &price, Payment: &payment}
		if !strings.Contains(told, c.told) || strings.Contains(told, "sealed bids") || !strings.Contains(reportPrinter{r}.wages(), c.wages) {
			t.Errorf("%s: told %q, wages %q", lane, told, reportPrinter{r}.wages())
		}
	}
}

// A build that got a worker but has not begun says what it waits for. In a batch pool it once
// looked as if no worker would take it.
func TestAllottedBuildSaysSo(t *testing.T) {
	b := &gavelv1.Build{Id: samplebuilds.ID(0xcd), State: "queued", Pool: "burst", Lane: "batch", Epoch: 2}
	var out bytes.Buffer
	if err := (reportPrinter{client.NewReport(b)}).write(&cli.Terminal{Out: &out}); err != nil {
		t.Fatal(err)
	}
	if want := "  got a worker in epoch 2 of pool burst, and waits for it\n"; !strings.Contains(out.String(), want) {
		t.Errorf("%q is not in %s", want, &out)
	}
	if told := strings.Join(newNarrator().newEvents(b), "; "); told != "waiting for its turn; got a worker in epoch 2, and waits for it" {
		t.Errorf("told %q", told)
	}
	out.Reset()
	b.State, b.Winner = "running", "worker-3"
	if err := (reportPrinter{client.NewReport(b)}).write(&cli.Terminal{Out: &out}); err != nil || strings.Contains(out.String(), "and waits for it") {
		t.Errorf("once it runs: %v, %s", err, &out)
	}
}

// The successor of a silent winner was promised the next price, and paid less.
func TestSuccessorIsPromisedNoPrice(t *testing.T) {
	b := &gavelv1.Build{Winner: "worker-2", Defaulted: []string{"worker-1"}, Price: 1_100_000, MaximumPrice: 10_000_000, Reference: 8_800_000}
	if got, want := describeWin(b), "worker-2 takes over: it asked for 1.1 and will be paid at most 1.2"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Validators "had the same result" as a builder that they had outvoted.
func TestOutvotedBuilderHasNotTheSameResult(t *testing.T) {
	r := client.NewReport(samplebuilds.Judged())
	r.Fined = []client.Fine{{Worker: r.Winner}}
	var out bytes.Buffer
	if err := (reportPrinter{r}).write(&cli.Terminal{Out: &out}); err != nil || strings.Contains(out.String(), "the same result") || !strings.Contains(out.String(), "the delivered result") {
		t.Errorf("%v\n%s", err, &out)
	}
}

// The maximum price and a price above the ceiling were both called the second price, and one candidate was "drawn".
func TestAwardNamesWhatSetsThePrice(t *testing.T) {
	const asked = ": it asked for 1 and will be paid "
	for want, b := range map[string]*gavelv1.Build{
		"w won, out of 1 sealed bid" + asked + "at most the maximum price, 10, because no other operator competed below it":                {Bids: 1},
		"w won, out of 1 sealed bid" + asked + "the ceiling, 2.4":                                                                          {Bids: 1, Ceiling: 2_400_000},
		"w won, out of 3 sealed bids" + asked + "the second price, 2":                                                                      {Bids: 3, Ceiling: 2_400_000, Reference: 8_000_000},
		"w won, out of 2 sealed bids" + asked + "the second price, 2":                                                                      {Bids: 2, Reference: 8_000_000, Scoring: &gavelv1.Scoring{Chance: 3}},
		"w was drawn among at most 2 best bids, out of 3 sealed bids" + asked + "the next price, 2":                                        {Bids: 3, Reference: 8_000_000, Scoring: &gavelv1.Scoring{Chance: 3}},
		"w won, out of 1 sealed bid" + asked + "at most what its finish is worth, because no other operator competed with a score above 0": {Bids: 1, Scoring: &gavelv1.Scoring{Falls: true}},
	} {
		b.Winner, b.Price, b.MaximumPrice = "w", 1_000_000, 10_000_000
		if got := describeWin(b); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

// Cheaper bids stood above the winner's without a reason, and nothing named the ceiling or the passes.
func TestCrowdedAuctionIsExplained(t *testing.T) {
	b := &gavelv1.Build{State: "revealing", Lane: "spot", Bids: 3, Passes: 5, MaximumPrice: 10_000_000}
	n := newNarrator()
	told := n.newEvents(b)
	b.State, b.Winner, b.Price = "running", "b", 2_000_000
	told = append(told, n.newEvents(b)...)
	b.State, b.Verdict, b.Ceiling, b.Payment = "settled", "agreed", 2_400_000, 2_400_000
	b.Opened = []*gavelv1.Bid{{Worker: "a", Price: 1_000_000, Skipped: true}, {Worker: "b", Price: 2_000_000}, {Worker: "c", Price: 3_000_000, Skipped: true}}
	told = append(told, n.newEvents(b)...)
	for _, want := range []string{"opening 3 sealed bids", "5 invited workers declined to bid", "few workers were free, so the auction has a ceiling: b is paid at most 2.4"} {
		if !slices.Contains(told, want) {
			t.Errorf("%q is not in %q", want, told)
		}
	}
	var out bytes.Buffer
	if err := (reportPrinter{client.NewReport(b)}).write(&cli.Terminal{Out: &out}); err != nil {
		t.Fatal(err)
	}
	const want = `  built by b, which asked for 2 and was paid 2.4
  few workers were free, so it was paid the ceiling, 2.4
  bid of a: 1, passed over: no free slot or too little stake
  bid of b: 2
  bid of c: 3, passed over: above the ceiling of 2.4
  5 invited workers declined to bid
`
	if !strings.Contains(out.String(), want) {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}

// sold returns a settled build that the worker a has won with 1.1, against 1.2 and 1.3.
func sold() *gavelv1.Build {
	return &gavelv1.Build{
		Id: samplebuilds.ID(1), State: "settled", Verdict: "agreed", Lane: "spot", Winner: "a", Price: 1_100_000, Payment: 1_200_000, MaximumPrice: 10_000_000, Reference: 8_800_000,
		Opened: []*gavelv1.Bid{{Worker: "a", Price: 1_100_000}, {Worker: "b", Price: 1_200_000}, {Worker: "c", Price: 1_300_000}},
	}
}

func reportText(t *testing.T, b *gavelv1.Build) string {
	t.Helper()
	var out bytes.Buffer
	if err := (reportPrinter{client.NewReport(b)}).write(&cli.Terminal{Out: &out}); err != nil {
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
		if (reportPrinter{r}).auctioned() {
			t.Errorf("%s: the report tells of an auction", name)
		}
	}
}

// gavel submit said that a batch pool fixes the price later, and not how to see that price.
func TestAnOpenPriceNamesTheCommandThatShowsIt(t *testing.T) {
	const want = "`gavel pool show burst --wait` shows the outcome"
	b := &gavelv1.Build{Id: samplebuilds.ID(1), State: build.Pricing.String(), Verdict: "agreed", Lane: "batch", Pool: "burst", Epoch: 3, Winner: "a"}
	if got := reportText(t, b); !strings.Contains(got, "when epoch 3 of pool burst ends: "+want+"\n") {
		t.Errorf("the report is\n%s", got)
	}
	if got, _ := (reportPrinter{client.NewReport(b)}).auctionRows(); got != want {
		t.Errorf("the ending has %q", got)
	}
	b.State = build.Settled.String()
	if got, _ := (reportPrinter{client.NewReport(b)}).auctionRows(); got != "" {
		t.Errorf("after the epoch the ending has %q", got)
	}
}

func TestScoresAreListedBestFirst(t *testing.T) {
	b := sold()
	var out bytes.Buffer
	reportPrinter{client.NewReport(b)}.writeScores(&cli.Terminal{Out: &out})
	if out.Len() > 0 {
		t.Errorf("an auction without scores has the table\n%s", &out)
	}
	b.Winner, b.Price, b.Reference, b.Payment = "b", 1_200_000, 6_700_000, 3_200_000
	b.Scoring = &gavelv1.Scoring{Falls: true, Finish: &gavelv1.ValueStep{FromMillis: 500, Value: 9_900_000}}
	for i, x := range []struct{ millis, score int64 }{{11_000, 6_500_000}, {1_000, 6_700_000}, {9_000, 6_700_000}} {
		b.Opened[i].FinishMillis, b.Opened[i].Score = x.millis, &x.score
	}
	r := reportPrinter{client.NewReport(b)}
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
		a := samplebuilds.Attempt(build.RoundFirst, uint32(i), n, 1)
		a.Commitment = samplebuilds.ID(0xa0 + byte(i))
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

// Two machines stood against two, and the report said "another result" of the one that had the builder's. And where a
// private pool outvoted the builder, its validators had "the same result".
func TestValidatorsAreComparedWithTheBuilder(t *testing.T) {
	for verdict, other := range map[string]string{"unverified": "another result", "judged": "the delivered result"} {
		b := &gavelv1.Build{Id: samplebuilds.ID(1), State: "settled", Verdict: verdict, Winner: "worker-1", House: true, Attempts: []*gavelv1.Attempt{
			samplebuilds.Attempt(build.RoundFirst, 0, "1", 2), samplebuilds.Attempt(build.RoundFirst, 1, "2", 2), samplebuilds.Attempt(build.RoundFirst, 2, "3", 1),
		}}
		for _, a := range b.Attempts {
			a.Commitment = samplebuilds.ID(9)
			a.Agreed = a.Agreed && verdict == "judged"
		}
		var out bytes.Buffer
		err := reportPrinter{client.NewReport(b)}.write(&cli.Terminal{Out: &out})
		if err != nil || !strings.Contains(out.String(), "(operator-2): the same result") || !strings.Contains(out.String(), "(operator-3): "+other) {
			t.Errorf("%v\n%s", err, &out)
		}
	}
}

// The table of gavel status showed a queued build as running. Programs still get that outcome.
func TestAQueuedBuildIsNotShownAsRunning(t *testing.T) {
	for state, want := range map[string]string{"queued": "waiting", "running": "running"} {
		o := (&display.Facts{Build: &gavelv1.Build{Id: samplebuilds.ID(1), State: state}}).Whole()
		if got := string(o.Shown()); got != want || o.Outcome != display.Running {
			t.Errorf("a build that is %s is shown as %q, and the outcome %q in JSON", state, got, o.Outcome)
		}
	}
}
