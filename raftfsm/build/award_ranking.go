package build

import (
	"cmp"
	"math"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// The revealed bids are prepared here for auction.Clear: the price and the finish time with which each one competes, the
// lots that break ties, and the ceiling of a crowded auction. ../auction/vickrey.go has the second price itself.

// competingBids returns the revealed bids that are still in the running: their bidders have neither defaulted nor been skipped.
func (b *Build) competingBids(e *Env) []auction.Bid {
	var bids []auction.Bid
	for i := range b.Bids {
		bid := &b.Bids[i]
		if !bid.Revealed || bid.Defaulted || bid.Skipped {
			continue
		}
		var operator string
		if w := e.Peek(bid.Worker); w != nil {
			operator = w.Operator
		}
		bids = append(bids, auction.Bid{
			Worker: bid.Worker, Operator: wire.NewHasher("operator").Text(operator).Sum(), Domain: bid.Domain,
			Price: b.countedPrice(bid), FinishMillis: uint64(b.CountedFinish(bid)),
		})
	}
	return bids
}

// drawnAmong returns the number of best bids among which the builder is drawn under RuleEqualChance. It is 1 if the best
// bid simply wins.
func (b *Build) drawnAmong(e *Env) int {
	if !b.Rules.Has(RuleEqualChance) {
		return 1
	}
	return max(1, int(e.Pool.Settings.Chance))
}

// Score returns the score with which a revealed bid competes in the auction.
func (b *Build) Score(bid *Bid) escrow.Credits {
	score, _ := b.Terms.Value.Score(uint64(b.CountedFinish(bid)), b.countedPrice(bid)) // terms and bids stay within maxAmount
	return score
}

// tied reports whether any two revealed bids have the same score. A tie among losing bids counts too, because the
// winner may abandon the build.
func (b *Build) tied() bool {
	scores := map[escrow.Credits]bool{}
	for i := range b.Bids {
		bid := &b.Bids[i]
		if !bid.Revealed {
			continue
		}
		score := b.Score(bid)
		if scores[score] {
			return true
		}
		scores[score] = true
	}
	return false
}

// awaitsLots reports whether the auction still needs the beacon signature that breaks ties and draws the winner among
// equally ranked bids.
func (b *Build) awaitsLots() bool { return !b.NoLots && b.Sigma == [48]byte{} }

// clearAuction computes the auction's outcome from the bids that still compete.
//
// A pool may draw the builder at random among the best bids. If a winner then abandons the build, the next draw uses a
// new seed. With the old seed, a bid that newly enters the draw would have an advantage, because its rivals are known
// to have drawn badly.
func (b *Build) clearAuction(e *Env) auction.Outcome {
	outcome, err := auction.Clear(b.competingBids(e), b.Terms.Value, b.Sigma[:])
	must(err)
	if m := b.drawnAmong(e); m > 1 {
		return outcome.Among(m, wire.NewHasher("entrants").Var(b.Sigma[:]).U64(uint64(len(b.Penalties))).Sum())
	}
	return outcome
}

// skipBeforeDraw marks the bids of all workers that cannot take the build as skipped. It does so only if the builder is
// drawn at random among the best bids. A single draw then suffices, and gives each remaining bid the same chance. The
// result is true if a skipped bidder may be able to take the build later.
func (b *Build) skipBeforeDraw(e *Env) (busy bool) {
	if b.drawnAmong(e) == 1 {
		return false
	}
	for _, r := range b.clearAuction(e).Ranking {
		if r.Score >= 0 && (!b.free(e, r.Worker, b.Stake) || r.Price > b.capped(r.Price)) {
			w := e.Peek(r.Worker)
			b.Bids[b.bidOf(r.Worker)].Skipped, busy = true, busy || w != nil && !w.Absent
		}
	}
	return busy
}

// leastBid returns the lowest price that a bid may have.
func (b *Build) leastBid() escrow.Credits {
	if b.Rules.Has(RuleNegativePrices) {
		return -maxAmount
	}
	return 0
}

// countedPrice returns the price with which a bid competes. A negative price means that the bidder offers to pay for
// the work. A builder never pays more than the build's maximum price, so it could offer more at no risk. Therefore a
// price below −b.Terms.Reserve counts as −b.Terms.Reserve.
func (b *Build) countedPrice(bid *Bid) escrow.Credits { return max(bid.Price, -b.Terms.Reserve) }

// leastFinish returns the lowest finish time that a bid may have. Under RuleSpeedPromised it is negative: a bid
// promises the finish time t by sending −t. The positive estimates that older workers send are therefore not
// promises.
func (b *Build) leastFinish() int64 {
	if b.Rules.Has(RuleSpeedPromised) {
		return -math.MaxInt64
	}
	return 0
}

// promisesFinish reports whether a bid's finish time is a promise and not just an estimate. Only a promise affects the
// bid's rank and pay.
//
// A bidder makes a promise by sending the time as a negative number, or by offering a result that it has already
// finished. Before RuleSpeedPromised, every finish time is a promise.
func (b *Build) promisesFinish(bid *Bid) bool {
	return !b.Rules.Has(RuleSpeedPromised) || bid.Finish < 0 || bid.Result != ID{}
}

// CountedFinish returns the finish time with which a bid competes. A bid that promises no finish time competes with the
// time that the requester declared. Otherwise a bidder could win at a higher price with an optimistic estimate that
// costs it nothing.
func (b *Build) CountedFinish(bid *Bid) int64 {
	if !b.promisesFinish(bid) {
		return b.Terms.Size.Millis
	}
	return max(bid.Finish, -bid.Finish)
}

// Since RulesGuarded an auction has a ceiling if so few workers are free that colluders could set
// its price alone. Otherwise a coalition could keep the others busy with builds of its own, and be
// paid a stranger's maximum price. docs/spec/PROTOCOL.md, 7.4.

// ceilingTimes is an auction's price ceiling as a multiple of the pool's going price. It leaves room for workers with
// higher costs.
const ceilingTimes = 2

// setCeilingIfCrowded gives the auction a price ceiling if too few workers are free for real competition. It applies
// only under RuleCeiling. A build that has already waited long gets no ceiling, because it may really cost more than
// most builds.
func (b *Build) setCeilingIfCrowded(e *Env) {
	if e.Pool.PaysByTime() && len(b.Terms.Value.Steps) == 1 { // the validators' rate limits the price, unless speed is paid too
		return
	}
	if !b.Rules.Has(RuleCeiling) || b.Ceiling > 0 || b.OpenedAt >= b.overdueAt() || !b.crowded(e) {
		return
	}
	if ceiling := max(ceilingTimes*e.goingPrice(), b.sizedCeiling()); ceiling < b.Terms.Reserve {
		b.Ceiling = ceiling
	}
}

// defaultCeilingRate is the price of a core-second that a ceiling allows, unless the admin has set another. It equals
// the highest rate that a new rate pool pays.
const defaultCeilingRate escrow.Credits = 20_000

// sizedCeiling returns the lowest ceiling for a build of this size: the declared core-seconds times the admin's rate. It
// is 0 if the build declares no size, and before RuleSizedCeiling. The rate is not learned from sales, because sellers
// could raise it by buying from themselves.
func (b *Build) sizedCeiling() escrow.Credits {
	if !b.Rules.Has(RuleSizedCeiling) {
		return 0
	}
	s := b.Terms.Size
	ceiling, err := cmp.Or(b.Prices.ValidatorRate, defaultCeilingRate).MulDivCeil(max(1000, int64(s.CPUMillis))*s.Millis, 1_000_000)
	if err != nil {
		return maxAmount
	}
	return ceiling
}

// PricedOut describes an auction that had no winner because of its ceiling. The zero value describes none.
type PricedOut struct {
	Bid     escrow.Credits // the lowest bid that only the ceiling kept from winning
	Ceiling escrow.Credits
	Until   int64 // the farm time from which the build's auctions have no ceiling
}

func (p *PricedOut) code(c *wire.Coder) {
	p.Bid.Code(c)
	p.Ceiling.Code(c)
	c.I64(&p.Until)
}

// pricedOut returns the lowest bid of a free worker that the requester would pay, but the ceiling forbids.
func (b *Build) pricedOut(e *Env) (p PricedOut) {
	if !b.Rules.Has(RuleSizedCeiling) {
		return p
	}
	for i := range b.Bids {
		bid := &b.Bids[i]
		above := bid.Revealed && !bid.Defaulted && bid.Price > b.capped(bid.Price)
		if above && b.Score(bid) >= 0 && b.free(e, bid.Worker, b.Stake) && (p.Bid == 0 || bid.Price < p.Bid) {
			p = PricedOut{Bid: bid.Price, Ceiling: b.Ceiling, Until: b.overdueAt()}
		}
	}
	return p
}

// crowded reports whether too few workers are free for a fair second price, which needs two honest bids.
//
// If c independent parties are assumed to collude, c+2 parties must be able to take the build now. If fewer than c+2
// parties are eligible, all of them must be able to.
func (b *Build) crowded(e *Env) bool {
	domains := int(b.Domains)
	wanted, last := min(domains, auction.Colluders(uint64(e.Params.GammaPPM), max(domains, int(b.Classes.Domains)))+2), ""
	for _, c := range b.Eligible { // sorted by domain
		if c.Domain == last {
			continue
		}
		if b.free(e, c.Worker, b.Stake) {
			if wanted, last = wanted-1, c.Domain; wanted == 0 {
				return false
			}
		}
	}
	return true
}

// capped returns price, or the auction's price ceiling if there is one and it is lower.
func (b *Build) capped(price escrow.Credits) escrow.Credits {
	if b.Ceiling > 0 {
		return min(price, b.Ceiling)
	}
	return price
}
