package build

import (
	"math"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// The revealed bids are prepared here for auction.Clear: the price and the finish time with which each one competes, the
// lots that break ties, and the ceiling of a crowded auction. ../auction/vickrey.go has the second price itself.

// standing returns the revealed bids that are still in the running: their bidders have neither defaulted nor been skipped.
func (b *Build) standing(e *Env) []auction.Bid {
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
			Price: b.counted(bid), FinishMillis: uint64(b.CountedFinish(bid)),
		})
	}
	return bids
}

// chance is m of RuleEqualChance: among how many of the best bids the builder is drawn.
func (b *Build) chance(e *Env) int {
	if !b.Rules.Has(RuleEqualChance) {
		return 1
	}
	return max(1, int(e.Pool.Settings.Chance))
}

// Score returns the score with which a revealed bid competes in the auction.
func (b *Build) Score(bid *Bid) escrow.Credits {
	return b.Terms.Value.Score(uint64(b.CountedFinish(bid)), b.counted(bid))
}

// tied says that two opened bids have the same score. A tie behind the winner counts too, because the winner may default.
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

// awaitsLots says that the auction lacks the beacon's signature that breaks ties and draws among equal chances.
func (b *Build) awaitsLots() bool { return !b.NoLots && b.Sigma == [48]byte{} }

// clear clears the auction among the standing bids. Each successor of a defaulter has a new draw. With the
// same lots, the bid that moves up would meet only those that have lost once.
func (b *Build) clear(e *Env) auction.Outcome {
	outcome, err := auction.Clear(b.standing(e), b.Terms.Value, b.Sigma[:])
	must(err)
	if m := b.chance(e); m > 1 {
		return outcome.Among(m, wire.NewHasher("entrants").Var(b.Sigma[:]).U64(uint64(len(b.Penalties))).Sum())
	}
	return outcome
}

// skipBeforeDraw skips all bidders that cannot take the build, if the builder is drawn. So the draw is made
// once, and is uniform. busy says that one of them may take the build later.
func (b *Build) skipBeforeDraw(e *Env) (busy bool) {
	if b.chance(e) == 1 {
		return false
	}
	for _, r := range b.clear(e).Ranking {
		if r.Score >= 0 && (!b.free(e, r.Worker, b.Stake) || r.Price > b.capped(r.Price)) {
			w := e.Peek(r.Worker)
			b.Bids[b.bidOf(r.Worker)].Skipped, busy = true, busy || w != nil && !w.Absent
		}
	}
	return busy
}

// leastBid is the lowest price that a bid may name.
func (b *Build) leastBid() escrow.Credits {
	if b.Rules.Has(RuleNegativePrices) {
		return -maxAmount
	}
	return 0
}

// counted is the price with which a bid competes. No builder pays more than R, so a lower bid would cost nothing.
func (b *Build) counted(bid *Bid) escrow.Credits { return max(bid.Price, -b.Terms.Reserve) }

// leastFinish is the lowest finish that a bid may name. Under RuleSpeedPromised −t promises the finish t, so the
// estimates of released workers promise nothing.
func (b *Build) leastFinish() int64 {
	if b.Rules.Has(RuleSpeedPromised) {
		return -math.MaxInt64
	}
	return 0
}

// promises says that a bid is ranked and paid by its finish. A worker that sells a finished result knows its finish.
func (b *Build) promises(bid *Bid) bool {
	return !b.Rules.Has(RuleSpeedPromised) || bid.Finish < 0 || bid.Result != ID{}
}

// CountedFinish is the finish with which a bid competes. All bids without a promise have the declared time, because an
// estimate that costs nothing would be a way to win at a higher price.
func (b *Build) CountedFinish(bid *Bid) int64 {
	if !b.promises(bid) {
		return b.Terms.Size.Millis
	}
	return max(bid.Finish, -bid.Finish)
}

// Since RulesGuarded an auction has a ceiling if so few workers are free that colluders could set
// its price alone. Otherwise a coalition could keep the others busy with builds of its own, and be
// paid a stranger's maximum price. docs/spec/PROTOCOL.md, 7.4.

// ceilingTimes is the ceiling as a multiple of the going price. It leaves room for dearer workers.
const ceilingTimes = 2

// watchCrowding gives the auction a ceiling if the pool is crowded now. An overdue build gets none,
// because it may really cost more than most.
func (b *Build) watchCrowding(e *Env) {
	if !b.Rules.Has(RuleCeiling) || b.Ceiling > 0 || b.OpenedAt >= b.overdueAt() || !b.crowded(e) {
		return
	}
	if ceiling := ceilingTimes * e.goingPrice(); ceiling < b.Terms.Reserve {
		b.Ceiling = ceiling
	}
}

// crowded says that some eligible domains cannot take the build now, and that fewer than two can
// beside those that may collude. A second price needs two honest bids.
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

// capped is a price, or the auction's ceiling if that is lower.
func (b *Build) capped(price escrow.Credits) escrow.Credits {
	if b.Ceiling > 0 {
		return min(price, b.Ceiling)
	}
	return price
}
