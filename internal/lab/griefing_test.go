package lab

import (
	"context"
	"math"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"testing"

	"gavel/internal/testkit/longtest"
)

// hurtIn simulates a mechanism in the market of Measure.
func hurtIn(t *testing.T, mechanism string) (*session, *harms) {
	t.Helper()
	at := slices.IndexFunc(markets, func(m market) bool { return m.name == mechanism })
	s, err := newSession(measuredIn(&markets[at]))
	if err != nil {
		t.Fatal(err)
	}
	s.undrawn = true
	h, err := s.simulateGriefing(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return s, h
}

// way returns the result of one way to bid.
func (h *harms) way(factor float64) harm { return h.by[slices.Index(hurtful[:], factor)] }

// The second price is what the second highest bidder makes the winner pay. So it hurts the winner
// to overbid, and costs little, until the overbidder wins too often.
func TestOverbiddingHurtsUnderTheSecondPrice(t *testing.T) {
	t.Parallel()
	_, h := hurtIn(t, "second-price")
	for _, factor := range []float64{1.5, 2, 10} {
		if w := h.way(factor); !(w.own.mean > 0 && w.others.mean > 0) {
			t.Errorf("%v times its value: loses %v, the others %v", factor, w.own.mean, w.others.mean)
		}
	}
	little, much := h.way(1.5), h.way(10)
	if little.others.mean <= little.own.mean || much.others.mean >= much.own.mean {
		t.Errorf("little: loses %v, the others %v; much: %v and %v", little.own.mean, little.others.mean, much.own.mean, much.others.mean)
	}
	if w := h.way(0); !(w.own.mean > 0 && w.others.mean < 0) {
		t.Errorf("not bidding: loses %v, the others %v", w.own.mean, w.others.mean)
	}
}

// All tickets are paid, so more tickets of one bidder take chances from others who still pay. With
// whole tickets the losses are nearly those of divisible bids.
func TestManyTicketsHurtIfAllPay(t *testing.T) {
	t.Parallel()
	_, tickets := hurtIn(t, "lottery-all-pay")
	_, divisible := hurtIn(t, "proportional-all-pay")
	for _, factor := range hurtful {
		one, other := tickets.way(factor), divisible.way(factor)
		if math.Abs(one.own.mean-other.own.mean) > 0.005 || math.Abs(one.others.mean-other.others.mean) > 0.005 {
			t.Errorf("%v times: %+v in tickets, %+v divisible", factor, one, other)
		}
		if (factor > 1) != (one.others.mean > 0) || one.own.mean <= 0 {
			t.Errorf("%v times: loses %v, the others %v", factor, one.own.mean, one.others.mean)
		}
	}
	if g := tickets.griefing(); g.free || g.factor < 2 {
		t.Errorf("a factor of %+v", g)
	}
}

// Under first, honest sellers earn nothing that somebody could take. Where only the drawn ticket
// pays, everybody already holds all tickets that it may.
func TestNobodyCanHurt(t *testing.T) {
	t.Parallel()
	for _, mechanism := range []string{"first", "lottery-winner-pays"} {
		if _, h := hurtIn(t, mechanism); h.griefing() != (griefing{}) {
			t.Errorf("%s: %+v", mechanism, h.griefing())
		}
	}
}

// The second price is simple enough to compute the losses again, on the same values.
func TestHarmAgainstOracle(t *testing.T) {
	t.Parallel()
	s, h := hurtIn(t, "second-price")
	// gains returns what bidder 0 and the others gain if it bids a multiple of its value.
	gains := func(values []float64, factor float64) (own, others float64) {
		bids := slices.Clone(values)
		bids[0] *= factor
		winner := slices.Index(bids, slices.Max(bids))
		price := slices.Max(slices.Delete(slices.Clone(bids), winner, winner+1))
		if winner == 0 {
			return values[0] - price, 0
		}
		return 0, values[winner] - price
	}
	var own, others [len(hurtful)]float64
	r := s.newRound()
	for chunk := range s.Rounds / chunkRounds {
		random := rand.New(rand.NewPCG(s.Seed, uint64(chunk)))
		for range chunkRounds {
			s.draw(random, r)
			honest, rest := gains(r.values, 1)
			for way, factor := range hurtful {
				x, y := gains(r.values, factor)
				own[way] += (honest - x) / float64(s.Rounds)
				others[way] += (rest - y) / float64(s.Rounds)
			}
		}
	}
	for way, factor := range hurtful {
		got := h.by[way]
		if math.Abs(got.own.mean-own[way]) > MinAmount || math.Abs(got.others.mean-others[way]) > MinAmount {
			t.Errorf("%v times: loses %v, the others %v; want %v and %v", factor, got.own.mean, got.others.mean, own[way], others[way])
		}
	}
}

// Only losses that are no noise count.
func TestGriefingFactor(t *testing.T) {
	t.Parallel()
	losses := func(list ...float64) (m moments) {
		for _, x := range list {
			m.add(x)
		}
		return m
	}
	nothing, noise, gain := losses(0, 0, 0, 0), losses(3, -2, 2, -2), losses(-1, -1.1, -1, -0.9)
	one, six := losses(1, 1.1, 1, 0.9), losses(6, 6.1, 6, 5.9)
	for name, c := range map[string]struct {
		by   []harm
		want griefing
	}{
		"nobody loses":                    {[]harm{{nothing, nothing}}, griefing{}},
		"the others lose as noise":        {[]harm{{one, noise}, {nothing, noise}}, griefing{}},
		"the others gain":                 {[]harm{{one, gain}, {nothing, gain}}, griefing{}},
		"both lose":                       {[]harm{{one, six}}, griefing{factor: 6}},
		"the largest factor":              {[]harm{{one, six}, {six, one}}, griefing{factor: 6}},
		"the griefer's loss may be noise": {[]harm{{noise, six}, {six, six}}, griefing{factor: 1}},
		"the griefer loses nothing":       {[]harm{{one, six}, {nothing, one}}, griefing{free: true}},
		"the griefer gains":               {[]harm{{gain, one}}, griefing{free: true}},
	} {
		h := harms{}
		for way := range h.by {
			h.by[way] = harm{nothing, nothing}
		}
		copy(h.by[:], c.by)
		if got := h.griefing(); got.free != c.want.free || math.Abs(got.factor-c.want.factor) > 1e-9 {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

// The metrics are of the mechanisms that can be simulated, and the same with any number of
// processors. This test is not parallel, because it changes that number.
func TestMeasure(t *testing.T) {
	longtest.Slow(t)
	var lists [2][]Measured
	for i, processors := range []int{1, 3} {
		before := runtime.GOMAXPROCS(processors)
		list, err := Measure(context.Background())
		runtime.GOMAXPROCS(before)
		if err != nil {
			t.Fatal(err)
		}
		lists[i] = list
	}
	if !reflect.DeepEqual(lists[0], lists[1]) {
		t.Errorf("with 1 processor %+v, with 3 %+v", lists[0], lists[1])
	}
	for i, mechanism := range Mechanisms() {
		m := lists[0][i]
		if m.Mechanism != mechanism || m.Fairness == nil || (m.Griefing == nil) != m.GriefingFree {
			t.Errorf("%+v, want %+v with figures", m, mechanism)
		}
	}
	stopped, stop := context.WithCancel(context.Background())
	stop()
	if _, err := Measure(stopped); err == nil {
		t.Error("measured after the context ended")
	}
}

// The fairness is that of an experiment without a deviation.
func TestMeasuredFairness(t *testing.T) {
	t.Parallel()
	for _, mechanism := range []string{"lottery-winner-pays", "proportional-winner-pays", "uniform"} {
		s, h := hurtIn(t, mechanism)
		if report := simulated(t, s.Experiment); report.Fairness != h.fairness.estimate() {
			t.Errorf("%s: %+v, want %+v", mechanism, h.fairness.estimate(), report.Fairness)
		}
	}
}
