package build

import (
	"slices"

	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
)

// The validators are drawn after the builder has committed to its result. ../draw/validators.go has the uniform draw itself,
// which gives a list of names. The functions here fill the build's seats from that list.

// sample decides at random whether the build gets validators. The seed comes from a signature that the coordinators
// make only after the builder has committed to its result.
//
// If the eligible workers have different installed tools and are drawn together, the build always gets validators,
// unless its terms ask for one run only. Otherwise a builder could avoid any fine by claiming to have different tools.
func (b *Build) sample(seed [32]byte) {
	if draw.Sampled(seed, uint64(b.Terms.SamplePPM)) || b.Classes.across() && !b.Terms.once() {
		b.Sampling = Sampled
		return
	}
	b.Sampling = SampledOut
	b.State = Unsealing
}

// drawSeats draws the validators. It shuffles the independent parties (domains), except the builder's, and fills the
// validator seats in that order.
func (b *Build) drawSeats(e *Env, seed [32]byte) {
	winner, peers := b.Builder(), b.peers()
	others := make([]Candidate, 0, len(peers))
	for _, c := range peers {
		if c.Domain != winner.Domain {
			others = append(others, c)
		}
	}
	b.Names, b.NextName = b.doubtfulLast(draw.Domains(seed, others)), 0
	b.State = Drawn
	b.countSeats(e)
	for seat := uint32(1); seat <= b.seats(); seat++ {
		if b.fillSeat(e, RoundFirst, seat) {
			continue
		}
		if !b.awaitSeats(e) {
			b.conclude(e, TooFew, "fewer workers than validators asked for were left to draw")
		}
		return
	}
	b.addSeats(e)
}

// fillSeat gives a seat to the next worker in the drawn order that can take it. Skipped workers pay nothing.
func (b *Build) fillSeat(e *Env, round Round, seat uint32) bool {
	for b.NextName < uint32(len(b.Names)) || b.nameNewcomer(e, round) {
		c := b.Names[b.NextName]
		b.NextName++
		if b.trySeat(e, round, seat, c) {
			b.noteAsked()
			return true
		}
	}
	return false
}

// trySeat makes a drawn worker a validator or panel member in the given seat. It returns false if the worker is absent,
// has changed its tools, or lacks the stake. A suspended worker joins a panel only to break a tie for which no other
// worker is left.
func (b *Build) trySeat(e *Env, round Round, seat uint32, c Candidate) bool {
	w := e.Worker(c.Worker)
	if w == nil || w.Absent || b.changedMachine(e, w) || !b.Rules.Has(RuleLeasedValidateForAll) && !w.Serves(b.Requester) { // since RuleLeasedValidateForAll, a leased worker validates for any requester
		return false
	}
	if round == RoundPanel && b.wasSuspended(c) && !b.lastResort(e) {
		return false
	}
	hold, ok := b.seatHold(e, w, round)
	if !ok && !b.seatUnstaked(e, w) {
		return false
	}
	b.assign(e, round, seat, c, hold)
	return true
}

// seatHold locks the amount b.Stake of a worker's stake, for the worker's run as a validator or panel member.
//
// Under RuleSeatsLeaveHalf it fails if less than half of the worker's stake would stay free. A worker needs free stake
// to win builds. Without this rule, a rival could order cheap builds until validating them has locked all of the
// worker's stake.
func (b *Build) seatHold(e *Env, w *Worker, round Round) (escrow.TransferID, bool) {
	if b.Rules.Has(RuleSeatsLeaveHalf) && b.Stake > 0 && e.FreeStake(w)-b.Stake < e.wholeStake(w)/2 {
		return noHold, false
	}
	return b.hold(e, w.ID, seatRound(b.Attempts, w.ID, round), "seat")
}

// seatUnstaked lets a drawn worker validate without locking stake, if it has enough stake but other builds have locked
// it. Otherwise a forger could lock the honest workers' stake with builds of its own, and their seats would pass to its
// accomplices. If the worker is fined in this build, the fine becomes a debt. Before RuleHeldStakeCounts, seatUnstaked
// always returns false.
func (b *Build) seatUnstaked(e *Env, w *Worker) bool {
	if !b.Rules.Has(RuleHeldStakeCounts) || e.wholeStake(w) < b.Stake {
		return false
	}
	b.Unstaked = append(b.Unstaked, uint32(len(b.Attempts)))
	return true
}

// gaveUpBuilding reports whether a worker was an earlier builder of this build, and gave the build up.
func (b *Build) gaveUpBuilding(c Candidate) bool {
	return b.Rules.Has(RuleGaveUpLast) && slices.ContainsFunc(b.Attempts, func(a Attempt) bool {
		return a.Worker == c.Worker && a.Round == RoundFirst && a.Seat == 0 && a.GaveUp
	})
}

// drawnLast reports whether a worker validates only if there are too few other workers, because it is suspended or has
// given up this build.
func (b *Build) drawnLast(c Candidate) bool { return b.wasSuspended(c) || b.gaveUpBuilding(c) }

// doubtfulLast reorders the drawn names: the workers that gave up the build move to the end, and suspended workers come
// after them. They are not left out, because that would stop a farm of three workers after one fault.
func (b *Build) doubtfulLast(names []Candidate) []Candidate {
	rank := func(c Candidate) int {
		switch {
		case b.wasSuspended(c):
			return 2
		case b.gaveUpBuilding(c):
			return 1
		}
		return 0
	}
	if slices.ContainsFunc(names, b.drawnLast) {
		slices.SortStableFunc(names, func(x, y Candidate) int { return rank(x) - rank(y) })
	}
	return names
}
