package lab

import (
	"errors"
	"math"
	"math/bits"
	"slices"
	"testing"
)

// naiveBurn tries every way in which members can have seen the bids, and every amount that the seller could burn.
func naiveBurn(bids []float64, members int, seen float64) (mean float64) {
	pairs := members * len(bids)
	for way := range uint(1) << pairs {
		least := math.Inf(1)
		for _, burn := range append([]float64{0}, bids...) {
			attest := 0
			for m := range members {
				objects := false
				for i, bid := range bids {
					objects = objects || way>>(m*len(bids)+i)&1 == 1 && bid > burn
				}
				if !objects {
					attest++
				}
			}
			if 2*attest > members {
				least = min(least, burn)
			}
		}
		n := float64(bits.OnesCount(way))
		mean += least * math.Pow(seen, n) * math.Pow(1-seen, float64(pairs)-n)
	}
	return mean
}

func TestAttestedFloorAgainstEnumeration(t *testing.T) {
	r := gamesOf(t, 11)
	for i := range 60 {
		g := Game{Values: randomValues(r, i), Committee: 1 + r.IntN(4), Seen: 0.05 + 0.95*r.Float64()}
		g.Values = g.Values[:min(4, len(g.Values))]
		maybeReserve(r, &g)
		out := solved(t, "attested-floor", g)
		all := slices.DeleteFunc(slices.Sorted(slices.Values(out.Bids)), func(b float64) bool { return b < g.Reserve })
		tolerance := 1e-9 * slices.Max(g.Values)
		if want := naiveBurn(all[:max(0, len(all)-1)], g.Committee, g.Seen); !near(*out.Burned, want, tolerance) || *out.Burned > out.Revenue+tolerance {
			t.Fatalf("%+v: %v of %v are burned, want %v", g, *out.Burned, out.Revenue, want)
		}
		if early := naiveBurn(all, g.Committee, g.Seen); early < *out.Burned-tolerance {
			t.Fatalf("%+v: seller and winner would keep more if the winner bid in time: %v burned, not %v", g, early, *out.Burned)
		}
	}
}

// Condorcet's jury theorem: a large committee is right if a member is right more often than not.
func TestLargeCommitteesFindTheSecondValue(t *testing.T) {
	for _, c := range []struct {
		members    int
		seen, want float64
	}{{1, 1, 2}, {3, 0.5, 1}, {999, 0.6, 2}, {999, 0.4, 0}} {
		if got := *solved(t, "attested-floor", Game{Values: []float64{4, 2}, Committee: c.members, Seen: c.seen}).Burned; !near(got, c.want, 1e-6) {
			t.Errorf("%+v: %v are burned", c, got)
		}
	}
	for _, g := range []Game{{Committee: -1}, {Committee: MaxBidders + 1}, {Seen: 1.1}, {Seen: math.NaN()}} {
		g.Values = []float64{4, 2}
		if _, err := Solve("attested-floor", g); !errors.Is(err, ErrInput) {
			t.Errorf("%+v: %v", g, err)
		}
	}
}
