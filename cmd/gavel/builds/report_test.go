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
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/samples"
)

func TestReportJSON(t *testing.T) {
	for name, b := range map[string]*gavelv1.Build{
		"report-spot.json": samples.Judged(), "report-house.json": samples.House(),
		"report-queued.json": {Id: samples.ID(0xcd), State: "queued"},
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
	r := client.NewReport(samples.Judged())
	r.Outputs = []client.Output{{Path: "bin/app", Digest: client.SHA256(samples.ID(7)), Size: 42}}
	r.Attestations = []string{"/farm/attestations/b/worker-3.sigstore.json"}
	if err := (page{r}).write(&cli.Terminal{Out: &out}); err != nil {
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
		samples.Judged(), samples.Judged(),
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
	late := newNarrator().newEvents(samples.Judged())
	for _, line := range late {
		if !slices.Contains(all, line) {
			t.Errorf("told late: %q", line)
		}
	}
}

// Nothing that is printed about a house pool's build mentions a price.
func TestHouseKnowsNoMoney(t *testing.T) {
	var out bytes.Buffer
	if err := (page{client.NewReport(samples.House())}).write(&cli.Terminal{Out: &out}); err != nil {
		t.Fatal(err)
	}
	text := out.String() + strings.Join(newNarrator().newEvents(samples.House()), "\n")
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
		if !strings.Contains(told, c.told) || strings.Contains(told, "sealed bids") || !strings.Contains(page{r}.wages(), c.wages) {
			t.Errorf("%s: told %q, wages %q", lane, told, page{r}.wages())
		}
	}
}

// A build that got a worker but has not begun says what it waits for. In a batch pool it once
// looked as if no worker would take it.
func TestAllottedBuildSaysSo(t *testing.T) {
	b := &gavelv1.Build{Id: samples.ID(0xcd), State: "queued", Pool: "burst", Lane: "batch", Epoch: 2}
	var out bytes.Buffer
	if err := (page{client.NewReport(b)}).write(&cli.Terminal{Out: &out}); err != nil {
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
	if err := (page{client.NewReport(b)}).write(&cli.Terminal{Out: &out}); err != nil || strings.Contains(out.String(), "and waits for it") {
		t.Errorf("once it runs: %v, %s", err, &out)
	}
}

// The successor of a silent winner was promised the next price, and paid less.
func TestSuccessorIsPromisedNoPrice(t *testing.T) {
	b := &gavelv1.Build{Winner: "worker-2", Defaulted: []string{"worker-1"}, Price: 1_100_000, MaximumPrice: 10_000_000, Reference: 8_800_000}
	if got, want := won(b), "worker-2 takes over: it asked for 1.1 and will be paid at most 1.2"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Validators "had the same result" as a builder that they had outvoted.
func TestOutvotedBuilderHasNotTheSameResult(t *testing.T) {
	r := client.NewReport(samples.Judged())
	r.Fined = []client.Fine{{Worker: r.Winner}}
	var out bytes.Buffer
	if err := (page{r}).write(&cli.Terminal{Out: &out}); err != nil || strings.Contains(out.String(), "the same result") || !strings.Contains(out.String(), "the delivered result") {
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
		if got := won(b); got != want {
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
	if err := (page{client.NewReport(b)}).write(&cli.Terminal{Out: &out}); err != nil {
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
