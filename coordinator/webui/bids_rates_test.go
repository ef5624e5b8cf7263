package webui

import (
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/testkit/samplebuilds"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// timedPage returns the page of samplebuilds.Timed after a change.
func timedPage(change func(*gavelv1.Build)) *buildPage {
	view := samplebuilds.Timed()
	record := &build.Build{Terms: build.Terms{Value: auction.Constant(escrow.Credits(view.MaximumPrice))}}
	for _, bid := range view.Opened {
		record.Bids = append(record.Bids, build.Bid{Domain: bid.Worker, Revealed: true})
	}
	change(view)
	return pageOf(view, record)
}

func TestBidsByTimeAreShownAsRates(t *testing.T) {
	const (
		won  = "worker-1 won with a bid of 0.011 a core-second. "
		rate = "Its rate is 0.0152: the second price, 0.012, plus 0.0032 for the validations that it gives up. "
		key  = "second price 0.012 winner's rate 0.0152"
	)
	for want, change := range map[string]func(*gavelv1.Build){
		won + rate + "It was paid 0.01596 for a run of 1.0 s. worker-1 0.011 won; worker-2 0.012 second price; worker-3 0.013; " + key: func(*gavelv1.Build) {},
		won + rate + "worker-1 0.011 won; ? sealed; ? sealed; " + key + " All bids are shown after the verdict.": func(b *gavelv1.Build) {
			b.State, b.Verdict, b.Opened = "running", "", nil
		},
		won + "Its rate is the validators' rate, 0.02, which is the highest rate. It was paid 0.021 for a run of 1.0 s. worker-1 0.011 won; validators' rate 0.02": func(b *gavelv1.Build) {
			b.Bids, b.Opened, b.Reference, b.Rate, b.ForgoneRate, b.Payment = 1, b.Opened[:1], 0, 20_000, 0, 21_000
		},
		"Nobody bid.": func(b *gavelv1.Build) { b.Verdict, b.Winner, b.Bids, b.Opened = "no-bids", "", 0, nil },
	} {
		p := timedPage(change)
		if _, got, _ := strings.Cut(spoken(rendered(t, "build", "glance-bids", p)), "coordinator-2 "); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestSecondPriceLineStandsAtTheRivalsBar(t *testing.T) {
	c := timedPage(func(*gavelv1.Build) {}).Auction
	if rival, line, whole := c.Bars[1].Width, c.Levels[0].At, c.Levels[1].At; rival != line || whole != bidsWidthPercent {
		t.Errorf("the rival's bar ends at %d, the second price is at %d, and the winner's rate at %d", rival, line, whole)
	}
}

func TestBillShowsRateTimeAndPayOfEachRun(t *testing.T) {
	const want = "worker-1 builder 0.0152 × 1 core × (1.03 s + 0.02 s) = 0.01596 " +
		"its rate is 0.0152: the second price, 0.012, plus 0.0032 for the validations that it gives up. " +
		"worker-2 validator 0.02 × 1 core × (1.03 s + 0.02 s) = 0.021 worker-3 validator 0.02 × 1 core × (1.01 s + 0.02 s) = 0.0206 " +
		"the auctioneer's fee, to coordinator-2 0.01 The requester paid 0.06756 credits."
	if got := spoken(rendered(t, "build", "main", timedPage(func(*gavelv1.Build) {}))); !strings.Contains(got, want) {
		t.Errorf("%q is not in %s", want, got)
	}
}

// The winner promises 60 s against the rival's 150 s, and a minute is worth 1 credit.
func TestScoreAuctionByTimeShowsRatesAndItsFlatPart(t *testing.T) {
	p := timedPage(func(b *gavelv1.Build) {
		b.Scoring = &gavelv1.Scoring{Falls: true, Finish: &gavelv1.ValueStep{FromMillis: 60_000, Value: 11_000_400}}
		b.Bids, b.Opened, b.Reference, b.FlatPay, b.Payment = 2, b.Opened[:2], 7_700_160, 1_500_000, 1_515_960
		b.Opened[0].FinishMillis, b.Opened[0].Score = 60_000, new(int64(9_350_180))
		b.Opened[1].FinishMillis, b.Opened[1].Score = 150_000, new(int64(7_700_160))
	})
	const want = "the auction's price, 0.012, plus 0.0032 for the validations that it gives up; it also earns 1.5 for its speed. It was paid 1.51596 for a run of 1.0 s. " +
		"worker-1 score 9.35018 rate 0.011 in 1m won; worker-2 score 7.70016 rate 0.012 in 2m30s second score;"
	if got := spoken(rendered(t, "build", "glance-bids", p)); !strings.Contains(got, want) {
		t.Errorf("%q is not in %s", want, got)
	}
}
