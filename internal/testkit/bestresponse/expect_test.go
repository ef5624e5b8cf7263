package bestresponse

import (
	"math/big"
	"slices"
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
)

// An expectation is exact. Each outcome of the draws that matters to a seller is played, and gives her pay. Its chance is
// that of a uniform draw, which the tests of raftfsm/draw check.

// expectation is what a seller can expect from one build, in micro-credits.
type expectation struct {
	asWinner, asLoser big.Rat // her profits in each case, times the chance of that case
	loses             big.Rat // the chance that another seller builds
}

func (x *expectation) profit() *big.Rat { return new(big.Rat).Add(&x.asWinner, &x.asLoser) }

// expecter computes the expectations of a market.
type expecter struct {
	*market
	t         *testing.T
	validator escrow.Credits // the pay of each validator in all plays
}

// outcome is a set of draws that give a seller the same pay, with one of them.
type outcome struct {
	chance *big.Rat
	luck
}

// expect returns a seller's expectation if she states a rate, and all others their true ones.
func (e *expecter) expect(seller int, rate escrow.Credits) *expectation {
	rates := slices.Clone(e.costs)
	rates[seller] = rate
	x := new(expectation)
	sampled := big.NewRat(int64(e.terms.SamplePPM), draw.PPM)
	for _, o := range e.invitations(seller, rate) {
		o.validator = seller
		for i, chance := range []*big.Rat{complement(sampled), sampled} {
			o.sampled = i == 1
			if chance.Sign() > 0 {
				e.add(x, seller, product(o.chance, chance), e.settle(rates, o.luck))
			}
		}
	}
	return x
}

// add counts a play, which stands for all draws of the builder and the validators.
func (e *expecter) add(x *expectation, seller int, chance *big.Rat, p *play) {
	b := p.build()
	parties, validators := int64(len(p.eligible)), int64(len(b.Attempts)-1)
	builds, validates := new(big.Rat), big.NewRat(validators, parties-1) // the second if she does not build
	switch {
	case !e.among(p.eligible, seller):
		validates = new(big.Rat)
	case e.lane.Draws():
		builds = big.NewRat(1, parties)
	case b.Builder().Worker == e.ids[seller]:
		builds = big.NewRat(1, 1)
	}
	paidMillis := p.pool().Rate.FixedMillis + e.takes.Milliseconds()
	profit := func(pay escrow.Credits) *big.Rat {
		return big.NewRat(1000*int64(pay)-int64(e.costs[seller])*paidMillis, 1000)
	}
	x.asWinner.Add(&x.asWinner, product(chance, builds, profit(e.builderPay(p))))
	x.asLoser.Add(&x.asLoser, product(chance, complement(builds), validates, profit(e.validator)))
	x.loses.Add(&x.loses, product(chance, complement(builds)))
}

// invitations returns the outcomes of the draw that invites bidders. The seller is left out, or meets a cheaper rival, or
// is the cheapest. In the last case each rival who may set her price gives an outcome of its own.
func (m *market) invitations(seller int, rate escrow.Credits) []outcome {
	if !m.invites() || m.optsOut(rate) {
		return []outcome{{chance: big.NewRat(1, 1)}}
	}
	all := []outcome{{big.NewRat(int64(m.sellers-build.MaxInvited), int64(m.sellers)), luck{uninvited: []int{seller}}}}
	sum := new(big.Rat).Set(all[0].chance)
	var cheaper []int
	for rival := 0; len(cheaper) <= m.sellers-build.MaxInvited; rival++ {
		if rival == seller {
			continue
		}
		chance := new(big.Rat).SetFrac(choose(m.sellers-2-len(cheaper), build.MaxInvited-2), choose(m.sellers, build.MaxInvited))
		sum.Add(sum, chance)
		if len(cheaper) > 0 && m.costs[rival] < rate { // she loses, as in the outcome before
			all[1].chance.Add(all[1].chance, chance)
		} else {
			all = append(all, outcome{chance, luck{invited: []int{seller, rival}, uninvited: slices.Clone(cheaper)}})
		}
		cheaper = append(cheaper, rival)
	}
	if complement(sum).Sign() != 0 {
		panic("the chances of the invitations add up to " + sum.String())
	}
	return all
}

// invites reports whether only some of the sellers may bid in an auction.
func (m *market) invites() bool { return m.lane.Auctions() && m.sellers > build.MaxInvited }

// checkPayIgnoresTheDraw lets each seller validate in turn. Neither the builder's pay nor a validator's may change.
func (e *expecter) checkPayIgnoresTheDraw() {
	var pays []escrow.Credits
	for seller := range e.sellers {
		l := luck{sampled: true, validator: seller}
		if e.invites() {
			l.invited = []int{0, 1}
		}
		p := e.settle(e.costs, l)
		if seller == 0 {
			e.validator = p.pay(e.seller(p.build().Attempts[1].Worker))
		}
		pays = append(pays, e.builderPay(p))
	}
	if slices.Min(pays) != slices.Max(pays) {
		e.t.Fatalf("%+v: the builder's pay depends on who validates: %v", e.setting, pays)
	}
}

// builderPay reads the builder's pay from her account. Each validator must have got the usual pay, and the others nothing.
func (e *expecter) builderPay(p *play) escrow.Credits {
	b := p.build()
	if !b.Delivers || (len(b.Attempts) > 1) != p.sampled {
		e.t.Fatalf("%+v: the build ends as %v after %d runs: %s", e.setting, b.Verdict, len(b.Attempts), b.Reason)
	}
	for seller, id := range e.ids {
		var want escrow.Credits
		switch run := slices.IndexFunc(b.Attempts, func(a build.Attempt) bool { return a.Worker == id }); {
		case run == 0:
			continue
		case run > 0:
			want = e.validator
		case seller == p.validator && p.sampled && e.among(p.eligible, seller):
			e.t.Fatalf("%+v: the draw has not chosen seller %d", e.setting, seller+1)
		}
		if got := p.pay(seller); got != want {
			e.t.Fatalf("%+v: seller %d is paid %v, want %v", e.setting, seller+1, got, want)
		}
	}
	return p.pay(e.seller(b.Builder().Worker))
}

func choose(n, k int) *big.Int { return new(big.Int).Binomial(int64(n), int64(k)) }

func complement(chance *big.Rat) *big.Rat { return new(big.Rat).Sub(big.NewRat(1, 1), chance) }

func product(factors ...*big.Rat) *big.Rat {
	out := big.NewRat(1, 1)
	for _, f := range factors {
		out.Mul(out, f)
	}
	return out
}
