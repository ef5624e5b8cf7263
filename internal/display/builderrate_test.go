package display

import (
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/testkit/samplebuilds"
)

func TestBillExplainsTheBuildersLine(t *testing.T) {
	const (
		run     = " × 1 core × (1.03 s + 0.02 s)"
		forgone = ", 0.012, plus 0.0032 for the validations that it gives up"
	)
	for name, c := range map[string]struct {
		change        func(*gavelv1.Build)
		paid          int64
		product, rate string
	}{
		"plain": {func(*gavelv1.Build) {}, 15_960, "0.0152" + run + " = 0.01596", "its rate is 0.0152: the second price" + forgone},
		"a lone bid": {func(b *gavelv1.Build) { b.Rate, b.ForgoneRate = 20_000, 0 }, 21_000,
			"0.02" + run + " = 0.021", "its rate is the validators' rate, 0.02, which is the highest rate"},
		"no validators": {func(b *gavelv1.Build) { b.Rate, b.ForgoneRate = 12_000, 0 }, 12_600, "0.012" + run + " = 0.0126", "its rate is the second price, 0.012"},
		"drawn": {func(b *gavelv1.Build) { b.Scoring = &gavelv1.Scoring{Chance: 2} }, 15_960,
			"0.0152" + run + " = 0.01596", "its rate is 0.0152: the next price" + forgone},
		"a successor": {func(b *gavelv1.Build) { b.Defaulted = []string{"worker-9"} }, 15_960,
			"0.0152" + run + " = 0.01596", "its rate is 0.0152: the auction's price" + forgone},
		"pay for speed": {func(b *gavelv1.Build) { b.Scoring, b.FlatPay = &gavelv1.Scoring{Falls: true}, 500_000 }, 515_960,
			"0.0152" + run + " + 0.5 = 0.51596", "its rate is 0.0152: the auction's price" + forgone + "; it also earns 0.5 for its speed"},
		"a negative price": {func(b *gavelv1.Build) { b.Rate, b.ForgoneRate, b.FlatPay = 8_000, 8_000, -1_000 }, 7_400,
			"0.008" + run + " − 0.001 = 0.0074", "its rate is 0.008: the second price, 0, plus 0.008 for the validations that it gives up; it pays 0.001 for the work"},
		"flaky": {func(b *gavelv1.Build) { b.Verdict = "non-deterministic" }, 11_550,
			"0.011" + run + " = 0.01155", "its rate is its own bid, 0.011, because its result is not confirmed"},
		"flaky in a rate pool": {func(b *gavelv1.Build) { b.Verdict, b.Lane, b.Price = "non-deterministic", "rate", 10_000 }, 10_500,
			"0.01" + run + " = 0.0105", "its rate is its own bid, 0.01, because its result is not confirmed"},
		"forged": {func(b *gavelv1.Build) { b.Verdict = "judged" }, 0, "0.0152" + run + " = 0.01596, paid 0", "its rate is 0.0152: the second price" + forgone},
	} {
		b := samplebuilds.Timed()
		c.change(b)
		b.Transfers[4].Amount = c.paid
		bill := NewBill(b)
		if product, rate := bill.Product(bill.Lines[0]), bill.Builder.String(); product != c.product || rate != c.rate {
			t.Errorf("%s:\ngot  %s; %s\nwant %s; %s", name, product, rate, c.product, c.rate)
		}
	}
}

func TestBidsAreRatesOnlyIfPayFollowsTime(t *testing.T) {
	for _, c := range []struct {
		build *gavelv1.Build
		price int64
		want  string
	}{
		{samplebuilds.Timed(), 1_650_220, "0.011 a core-second"},
		{samplebuilds.Timed(), -2_000_000, "-2"},
		{&gavelv1.Build{Lane: "spot", ValidatorRate: 20_000, PaidCpuMillis: 4000, FixedMillis: 20, Size: &gavelv1.Size{Millis: 980}}, 44_000, "0.011 a core-second"},
		{&gavelv1.Build{Lane: "rate", ValidatorRate: 20_000}, 11_000, "0.011 a core-second"},
		{samplebuilds.Judged(), 1_100_000, "1.1"},
	} {
		if got := BidText(c.price, BidRate(c.build, c.price)); got != c.want {
			t.Errorf("a bid of %d in lane %q reads %q, want %q", c.price, c.build.Lane, got, c.want)
		}
	}
}
