package lab

import "testing"

// Revenue equivalence: the Dutch auction raises what the second price does, whatever the distribution.
func TestDutchRevenueIsTheSecondPrices(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		e    Experiment
		want float64
	}{
		{Experiment{Bidders: 2}, 1.0 / 3},
		{Experiment{Bidders: 5}, 4.0 / 6},
		{Experiment{Bidders: 2, Reserve: 0.5}, 5.0 / 12},
		{Experiment{Bidders: 3, Distribution: "exponential"}, 1.0/2 + 1.0/3},
	} {
		c.e.Mechanism = "dutch"
		dutch := simulated(t, c.e).HonestRevenue
		c.e.Mechanism = "first-price"
		sealed := simulated(t, c.e).HonestRevenue.Mean
		if !dutch.covers(c.want) || dutch.Mean >= sealed || dutch.Mean < sealed*(1-dutchStep) {
			t.Errorf("%+v: revenue %+v, want %v, and less than a tick below the %v of sealed bids", c.e, dutch, c.want, sealed)
		}
	}
}

// Of 4 bidders with uniform values, each does best to stop the clock at 3/4 of its value.
func TestDutchBestResponse(t *testing.T) {
	t.Parallel()
	for _, shade := range []float64{0.05, 0.15, 0.25, 0.35, 0.6} {
		gain := simulated(t, Experiment{Mechanism: "dutch", Bidders: 4, Shade: shade, Rounds: 4 * testRounds}).Gain
		if best := shade == 0.25; best && !near(gain.Mean, 0, 1e-4) || !best && gain.High >= 0 {
			t.Errorf("stopping at %v of the value gains %+v", 1-shade, gain)
		}
	}
}
