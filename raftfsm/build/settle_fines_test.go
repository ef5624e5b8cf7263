package build

import (
	"math"
	"math/big"
	"math/bits"
	"testing"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
)

const one = escrow.Credits(1_000_000)

// flaky is a build of k honest validators whose command gives one of two results at
// random. Bit i of first, again and panel is the result of party i or seat i.
func flaky(k, first, again, panel int) *Build {
	b := &Build{
		Rules: NewestRules, Domains: 16, Stake: 16 * one, Price: one, Reference: 10*one - 12*one/10, Panelled: true, PanelSeats: uint32(2*k + 1),
		Terms: Terms{Validators: uint32(k), Reserve: 10 * one, Value: auction.Constant(10 * one), SamplePPM: 1_000_000},
	}
	add := func(round Round, seat, worker, bits, bit int) {
		o := Opening{Summary: Summary{Status: StatusExited, Content: ID{byte(bits >> bit & 1)}}}
		b.Attempts = append(b.Attempts, Attempt{Round: round, Seat: uint32(seat), Worker: ID{1, byte(worker)}, State: AttemptOpened, Opening: o})
	}
	for i := range k + 1 {
		add(RoundFirst, i, i, first, i)
		add(RoundRecheck, i, i, again, i)
	}
	for i := range 2*k + 1 {
		add(RoundPanel, i+1, k+1+i, panel, i)
	}
	return b
}

// losing is what builder, first validator and first seat of a panel lose of their stakes.
func losing(e *Env, b *Build) (out [3]float64) {
	all := true
	for _, a := range b.parties() {
		all = all && b.recheckDiffers(a)
	}
	if alike(b.parties()) || all {
		return out
	}
	if j := b.judgement(); j.Verdict == Judged {
		b.convict(j.Result)
	}
	for i, amount := range b.losses(e) {
		switch a := &b.Attempts[i]; {
		case a.Round == RoundFirst && a.Seat < 2:
			out[a.Seat] = float64(amount) / float64(one)
		case a.Round == RoundPanel && a.Seat == 1:
			out[2] = float64(amount) / float64(one)
		}
	}
	return out
}

// TestFineIsBearable computes what an honest worker can expect to lose by a build that
// depends on chance, whatever the chance: less than a validator's fee. Two thirds of a
// panel decide, so that no more than one in three differs, and pays three fees.
func TestFineIsBearable(t *testing.T) {
	params := DefaultParams()
	e := &Env{Params: &params, Pool: &Pool{Lane: LaneSpot, Domain: DomainOperator}}
	for k := 1; k <= 2; k++ {
		parties, seats := k+1, 2*k+1
		var worst [3]float64
		for percent := 5; percent <= 50; percent += 5 {
			q := float64(percent) / 100
			// A party builds again until one result differs from its first, RecheckRuns times at most.
			chance := [2]float64{1 - q, q}
			repeats := [2]float64{math.Pow(1-q, RecheckRuns), math.Pow(q, RecheckRuns)}
			var expected [3]float64
			for first := range 1 << parties {
				for again := range 1 << parties {
					ways := 1.0
					for i := range parties {
						f := first >> i & 1
						ways *= chance[f]
						if again>>i&1 == f {
							ways *= repeats[f]
						} else {
							ways *= 1 - repeats[f]
						}
					}
					for panel := range 1 << seats {
						odd := float64(bits.OnesCount(uint(panel)))
						p := ways * math.Pow(q, odd) * math.Pow(1-q, float64(seats)-odd)
						for i, x := range losing(e, flaky(k, first, again, panel)) {
							expected[i] += p * x
						}
					}
				}
			}
			for i := range worst {
				worst[i] = max(worst[i], expected[i])
			}
		}
		t.Logf("%d validators: by the worst of builds a builder loses %.2f credits, a validator %.2f, a seat of the panel %.2f", k, worst[0], worst[1], worst[2])
		for i, x := range worst {
			if fee := float64(params.ValidatorFee) / float64(one); x >= fee || x == 0 {
				t.Errorf("%d validators: party %d can expect to lose %.2f credits, a fee is %.2f", k, i, x, fee)
			}
		}
	}
}

// TestFineDeters checks that the fine of a builder is more than a forger can expect to
// gain, by the exact odds of both draws, if it does not repeat its forgery or somebody
// else's result differs too.
func TestFineDeters(t *testing.T) {
	for domains := 5; domains <= 60; domains++ {
		for k := 1; k <= 4; k++ {
			m := domains - 1
			c, panel := auction.Colluders(250_000, m), auction.PanelSize(m, k)
			if domains < 1+k+3 || !auction.AcceptableOdds(c, k, m, 100_000) {
				continue // refused at submission
			}
			odds, err := auction.OddsOf(m, c, k, panel)
			if err != nil {
				t.Fatal(err)
			}
			for _, price := range []escrow.Credits{one / 10, one, 12 * one, 1000 * one} {
				for _, risk := range []escrow.Credits{0, 50 * one} {
					fine, err := auction.Deterrent(m, c, k, panel, price, risk, 1_000_000)
					if err != nil {
						t.Fatal(err)
					}
					times := func(p *big.Rat, x escrow.Credits) *big.Rat {
						return new(big.Rat).Mul(p, new(big.Rat).SetInt64(int64(x)))
					}
					forged := new(big.Rat).Add(odds.PAll, odds.PFlip)
					gain := times(forged, price+risk)
					gain.Add(gain, times(odds.PSplit, price)) // delivered as nobody's word but its own, and paid
					if loss := times(odds.PSlash, fine); loss.Cmp(new(big.Rat).Add(gain, gain)) < 0 {
						t.Errorf("%d domains, %d validators, price %v, value at risk %v: a fine of %v", domains, k, price, risk, fine)
					}
				}
			}
		}
	}
}
