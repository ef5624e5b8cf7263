package auction

import (
	"math/rand"
	"slices"
	"testing"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// chanceMarket is an auction with few prices and domains, so that ties and shared domains are common.
type chanceMarket struct {
	bids  []Bid
	value ValueFunction
	m     int
	seed  [32]byte
}

func randomChanceMarket(r *rand.Rand) chanceMarket {
	k := chanceMarket{m: r.Intn(6), value: ValueFunction{Steps: []Step{{Value: 8}, {StartMillis: 1, Value: escrow.Credits(r.Intn(9))}}}}
	r.Read(k.seed[:])
	for i := range 1 + r.Intn(8) {
		d := byte(r.Intn(6))
		k.bids = append(k.bids, Bid{Worker: key(byte(i)), Operator: key(d), Domain: string('a' + rune(d)), Price: escrow.Credits(r.Intn(11)), FinishMillis: uint64(r.Intn(2))})
	}
	return k
}

func (k chanceMarket) clear(t *testing.T) Outcome {
	t.Helper()
	o, err := Clear(k.bids, k.value, k.seed[:])
	if err != nil {
		t.Fatal(err)
	}
	return o.Among(k.m, k.seed)
}

// naive counts, for each bid, the domains that have a better one.
func (k chanceMarket) naive(ranking []Ranked) (entrants []Ranked, reference escrow.Credits) {
	bidding := map[string]bool{}
	for _, r := range ranking {
		if r.Score >= 0 {
			bidding[r.Domain] = true
		}
	}
	m := max(1, min(k.m, len(bidding)-1))
	for _, r := range ranking {
		better := map[string]bool{}
		for _, other := range ranking {
			if compareRanked(other, r) < 0 {
				better[other.Domain] = true
			}
		}
		switch {
		case r.Score < 0 || better[r.Domain]:
		case len(better) < m:
			entrants = append(entrants, r)
		case len(better) == m:
			reference = r.Score
		}
	}
	return entrants, reference
}

func TestEqualChanceAgreesWithTheNaiveRule(t *testing.T) {
	r := rand.New(rand.NewSource(seedOf(t, 20261226)))
	for range some(10_000) {
		k := randomChanceMarket(r)
		got := k.clear(t)
		entrants, reference := k.naive(got.Ranking)
		var want Ranked
		lowest := [32]byte{}
		for i, e := range entrants {
			if lot := wire.NewHasher("chance").Fixed(k.seed).Text(e.Domain).Sum(); i == 0 || wire.Compare32(lot, lowest) < 0 {
				want, lowest = e, lot
			}
		}
		if winner, ok := got.Winner(); ok != (len(entrants) > 0) || winner != want || got.Reference != reference {
			t.Fatalf("%+v: %+v wins at the reference %v, want %+v at %v", k, winner, got.Reference, want, reference)
		}
		if plain, _ := Clear(k.bids, k.value, k.seed[:]); k.m <= 1 && (got.drawn != 0 || got.Reference != plain.Reference) {
			t.Fatalf("%+v: m = 1 is not the second-price auction", k)
		}
	}
}

// The truth is best for each seed, and so also for a bidder that knows the draw.
func TestEqualChanceTruthIsNeverBeaten(t *testing.T) {
	r := rand.New(rand.NewSource(seedOf(t, 20261227)))
	wins, worse := 0, 0
	for range some(20_000) {
		k := randomChanceMarket(r)
		truth := slices.Clone(k.bids)
		utility := func() escrow.Credits { // of the first bidder's domain, with all its workers
			o := k.clear(t)
			w, ok := o.Winner()
			if !ok || w.Domain != truth[0].Domain {
				return 0
			}
			own := truth[slices.IndexFunc(truth, func(b Bid) bool { return b.Worker == w.Worker })]
			return k.value.At(own.FinishMillis) - o.Reference - own.Price
		}
		honest := utility()
		for i := range k.bids {
			if k.bids[i].Domain == truth[0].Domain {
				k.bids[i].Price, k.bids[i].FinishMillis = escrow.Credits(r.Intn(11)), uint64(r.Intn(2))
			}
		}
		lying := utility()
		if honest < 0 || lying > honest {
			t.Fatalf("%+v: the lie earns %v, the truth %+v earns %v", k, lying, truth, honest)
		}
		if honest > 0 {
			wins++
		}
		if lying < honest {
			worse++
		}
	}
	if wins == 0 || worse == 0 {
		t.Fatalf("the truth earned in %d markets and a lie lost in %d: the markets test nothing", wins, worse)
	}
}

func TestEqualChanceIsUniform(t *testing.T) {
	const draws = 20_000
	domains := []string{"a", "a", "b", "a", "c", "d", "b", "e", "f"}
	won := map[int]float64{}
	for i := range uint64(draws) {
		winner, next := EqualChance(domains, 4, wire.NewHasher("test").U64(i).Sum())
		if next != 7 {
			t.Fatalf("bid %d sets the price, want 7", next)
		}
		won[winner]++
	}
	var chiSquare float64
	for _, i := range []int{0, 2, 4, 5} {
		chiSquare += (won[i] - draws/4) * (won[i] - draws/4) / (draws / 4)
	}
	if len(won) != 4 || chiSquare > 16.3 { // the 99.9th percentile for 3 degrees of freedom
		t.Fatalf("wins by bid: %v (χ² %.1f), want a quarter for each of 0, 2, 4 and 5", won, chiSquare)
	}
}
