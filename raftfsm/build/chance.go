package build

import (
	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// chance is m of RuleEqualChance: among how many of the best bids the builder is drawn.
func (b *Build) chance(e *Env) int {
	if !b.Rules.Has(RuleEqualChance) {
		return 1
	}
	return max(1, int(e.Pool.Settings.Chance))
}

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

// owedAtLimit is the payment of a builder whose run hit a limit while others confirmed a result. Under
// RuleNegativePrices it owes a price below 0 all the same, or it would claim a timeout to be rid of it.
func (b *Build) owedAtLimit(e *Env, a *Attempt) escrow.Credits {
	if !b.Rules.Has(RuleNegativePrices) || b.Posted || !a.limited() || !b.confirmed() {
		return 0
	}
	return min(0, b.lanePrice(e, a))
}

// FinishMillis is the actual finish of an auction's winner. The time that earlier winners lost before they
// defaulted does not count for a successor.
func (b *Build) FinishMillis(a *Attempt) int64 {
	return max(0, b.finishedAt(a)-b.OpenedAt-(b.AwardedAt-b.FirstAwardedAt))
}
