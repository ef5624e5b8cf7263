package builds

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/samplebuilds"
)

func TestBuildThatIsPaidByTime(t *testing.T) {
	b := samplebuilds.Timed()
	files.Golden(t, "report-timed.txt", []byte(strings.Join(newNarrator().newEvents(b), "\n")+"\n\n"+reportText(t, b)))
	raw, err := json.MarshalIndent(client.NewReport(b), "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	files.Golden(t, "report-timed.json", append(raw, '\n'))
}

// A bid is the price of the declared size, and no line may call that amount the winner's pay.
func TestAwardByTimeNamesRates(t *testing.T) {
	const won = "worker-1 won with 0.011 a core-second"
	for want, change := range map[string]func(*gavelv1.Build){
		won + "; the second price is 0.012":      func(*gavelv1.Build) {},
		won + "; it gets the highest rate, 0.02": func(b *gavelv1.Build) { b.Rate, b.ForgoneRate, b.Reference = 20_000, 0, 0 },
		won + ", and is paid nothing":            func(b *gavelv1.Build) { b.Payment = 0 },
		won + ", and is paid 0.01155":            func(b *gavelv1.Build) { b.Verdict, b.Payment = "non-deterministic", 11_550 },

		"worker-1 was drawn with 0.011 a core-second; the next price is 0.012": func(b *gavelv1.Build) { b.Scoring = &gavelv1.Scoring{Chance: 2} },
		"worker-1 took over with 0.011 a core-second, and is paid 0.01596": func(b *gavelv1.Build) {
			b.Opened[2].Defaulted, b.Defaulted = true, []string{"worker-3"}
		},
	} {
		b := samplebuilds.Timed()
		change(b)
		if got, _ := (reportPrinter{client.NewReport(b)}).auctionRows(); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
		if told := strings.Join(newNarrator().newEvents(b), "\n"); strings.Contains(told, "will be paid") || !strings.Contains(told, "it asked for 0.011 a core-second\nits rate is ") {
			t.Errorf("for %q the events are\n%s", want, told)
		}
	}
}

// The winner promises 60 s against the rival's 150 s, and a minute is worth 1 credit.
func TestScoreAuctionByTimeShowsItsFlatPart(t *testing.T) {
	b := samplebuilds.Timed()
	b.Scoring = &gavelv1.Scoring{Falls: true}
	b.State, b.Verdict, b.Reference = "running", "", 7_700_160
	if told := strings.Join(newNarrator().newEvents(b), "\n"); !strings.Contains(told, "0.011 a core-second, and its pay depends on when it finishes") || strings.Contains(told, "its rate") {
		t.Errorf("before the finish the events are\n%s", told)
	}
	b.State, b.Verdict, b.FlatPay, b.Payment = "settled", "agreed", 1_500_000, 1_515_960
	b.Scoring.Finish = &gavelv1.ValueStep{FromMillis: 60_000, Value: 11_000_400}
	b.Transfers[4].Amount, b.Transfers[5].Amount = b.Payment, b.Transfers[5].Amount-b.FlatPay
	for i, x := range []struct{ millis, score int64 }{{60_000, 9_350_180}, {150_000, 7_700_160}, {150_000, 7_550_140}} {
		b.Opened[i].FinishMillis, b.Opened[i].Score = x.millis, &x.score
	}
	var out bytes.Buffer
	reportPrinter{client.NewReport(b)}.writeScores(&cli.Terminal{Out: &out})
	files.Golden(t, "report-scores.txt", []byte(out.String()+"\n"+reportText(t, b)))
}

func TestQuoteByTimeNamesRates(t *testing.T) {
	q := &client.Quote{
		Pool: "default", Lane: "spot", Expected: 3_323_104, Builder: 912_304, Validators: 2_400_800, Fees: 10_000, Most: 14_411_200, Escrow: 14_411_200,
		PriceKnown: true, Rate: 15_200, ForgoneRate: 3_200, ValidatorRate: 20_000, CPUMillis: 1000,
		ExpectedMillis: 60_000, Basis: "given", LimitMillis: 240_000, TimeoutMillis: 600_000, SamplePPM: 1_000_000,
	}
	const want = `expected  3.323104 credits in pool default
  builder     0.912304 credits, at 0.0152 credits a core-second
              (the second price, 0.012, plus 0.0032 for the validations that it gives up)
  validators  2.4008 credits, at 0.02 credits a core-second
  auctioneer  0.01 credits
  time        1m, as --expect-time says
at most   14.4112 credits, also with a dispute; each run may take 4m
escrow    14.4112 credits, until the build has settled
a run is stopped and paid after 4m, and is then submitted again with more time`
	if got := strings.Join(quoteLines(q, false), "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
