package lab

import (
	"slices"
	"testing"
)

// tabulatedHarms plays one chunk of rounds in the market of Measure.
func tabulatedHarms(t *testing.T, name string) *harms {
	t.Helper()
	e := measuredIn(&measurable[slices.IndexFunc(measurable, func(m market) bool { return m.name == name })])
	e.Rounds = chunkRounds
	s, err := newSessionOf(e, measurable)
	if err != nil {
		t.Fatal(err)
	}
	h, err := s.simulateGriefing(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// Under these rules honest bids are an equilibrium, so no other bid may gain.
func TestTabulatedBidsAreBest(t *testing.T) {
	for _, name := range []string{"all-pay-auction", "winner-take-all", "second-price-smooth", "assignment"} {
		for way, h := range tabulatedHarms(t, name).by {
			if h.own.mean <= 0 {
				t.Errorf("%s: %v times the honest bid loses %v", name, hurtful[way], h.own.mean)
			}
		}
	}
}

// With equal builds an assignment is VCG, although other code computes it.
func TestAnAssignmentOfEqualBuildsIsVCG(t *testing.T) {
	got, want := tabulatedHarms(t, "assignment").griefing(), tabulatedHarms(t, "vcg").griefing()
	if want.factor == 0 || got.free || !near(got.factor, want.factor, 1e-3) {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestTabulatedPaymentsByHand(t *testing.T) {
	offers := []offer{{price: 0.2}, {price: 0.8}, {price: 0.4}, {price: 0.1}}
	for _, m := range tabulated {
		want, known := map[string][]float64{
			"all-pay-auction": {0.2, 0.8, 0.4, 0.1}, "second-price-smooth": {-0.1, 0.3, -0.1, -0.1},
			"blind-fill": {0, 0.4, 0.4, 0}, "assignment": {0.4, 0, 0, 0.4},
		}[m.name]
		if !known {
			continue
		}
		var got trades
		got.reset(len(offers))
		err := m.clear(&session{Experiment: measuredIn(&m)}, offers, [32]byte{}, &got)
		if err != nil || !slices.EqualFunc(got.paid, want, func(a, b float64) bool { return near(a, b, 1e-9) }) {
			t.Errorf("%s: %v are paid, want %v: %v", m.name, got.paid, want, err)
		}
	}
}
