package build

import (
	"math/big"
	"testing"
)

// hearing is the exact probability that a kind confirms an odd result, over all orders in which
// its other domains can be asked: with of them vote for it, and against do not. end sees every
// count at which the hearing can end.
func hearing(k, colluders, with, against int, end func(oddResult)) *big.Rat {
	b := &Build{Terms: Terms{Validators: uint32(k)}, Kinds: Kinds{Colluders: uint32(colluders)}}
	known := map[oddResult]*big.Rat{}
	var from func(o oddResult) *big.Rat
	from = func(o oddResult) *big.Rat {
		if p := known[o]; p != nil {
			return p
		}
		p, yes, no := new(big.Rat), int64(with+1-o.with), int64(against-o.against)
		known[o] = p
		if b.votesMissing(o) == 0 || yes+no == 0 {
			end(o)
			if b.kindConfirms(o) {
				p.SetInt64(1)
			}
			return p
		}
		if yes > 0 {
			p.Mul(big.NewRat(yes, yes+no), from(oddResult{with: o.with + 1, against: o.against}))
		}
		if no > 0 {
			p.Add(p, new(big.Rat).Mul(big.NewRat(no, yes+no), from(oddResult{with: o.with, against: o.against + 1})))
		}
		return p
	}
	return from(oddResult{with: 1})
}

// The worst case for both sides: the kind is as small as it may be, and has all colluders.
func TestOddsOfAKindsPanel(t *testing.T) {
	for k, bound := range map[int]*big.Rat{1: big.NewRat(20, 100), 2: big.NewRat(4, 100), 3: big.NewRat(1, 100)} {
		worst := new(big.Rat)
		for _, c := range []int{1, 2, 3, 4, 5, 6, 7, 10, 25, 60} {
			others := (&Census{Colluders: c}).Needed() - 1
			for _, honest := range []int{0, 1, others - (c - 1)} { // that are there
				p := hearing(k, c, c-1, honest, func(o oddResult) {
					if o.against > (2*k+1)*o.with {
						t.Errorf("k %d, c %d: %d fines do not pay for %d seats", k, c, o.with, o.against)
					}
				})
				if p.Sign() != 0 {
					t.Errorf("k %d, c %d: a forgery is confirmed with probability %v", k, c, p)
				}
			}
			lost := new(big.Rat).Sub(big.NewRat(1, 1), hearing(k, c, others-c, c, func(oddResult) {}))
			if c <= 2*k && lost.Sign() != 0 || lost.Cmp(bound) > 0 {
				t.Errorf("k %d, c %d: an honest result is refuted with probability %s", k, c, lost.FloatString(4))
			}
			if lost.Cmp(worst) > 0 {
				worst = lost
			}
		}
		t.Logf("%d validators: colluders refute an honest result with probability %s at most", k, worst.FloatString(4))
	}
}
