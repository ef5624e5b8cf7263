package lab

import (
	"cmp"
	"math"
)

// These are the defaults for Game.Committee and Game.Seen.
const (
	defaultCommittee = 5
	defaultSeen      = 0.9
)

// solveAttestedFloor is an open auction whose seller cannot hide bids. Each member of a committee notes the best
// bid that it has seen by a deadline, and attests only a sale that burns at least as much. A sale needs a
// majority, so the seller burns the least that a majority accepts, and keeps the rest of the price.
//
// What is burned changes no bidder's payment, so bids are those of an open auction: losers bid up to their
// values, and the winner pays the second one. The winner's bid could only raise the floor, and any part of the
// difference that the seller hands back makes it bid after the deadline. So the floor is a losing bid.
func solveAttestedFloor(g *Game) (*Outcome, error) {
	members, seen := cmp.Or(g.Committee, defaultCommittee), cmp.Or(g.Seen, defaultSeen)
	switch {
	case members < 1 || members > MaxBidders:
		return nil, refuse("the committee has %d members, want 1 to %d", members, MaxBidders)
	case !(seen > 0 && seen <= 1):
		return nil, refuse("the chance that a member sees a bid is %v, want more than 0 and at most 1", seen)
	}
	s := sellTop(g)
	out, burned := s.outcome(g), 0.0
	out.Burned = &burned
	if !s.sold {
		return out, nil
	}
	out.Bids[s.winner] = s.price
	reached := 0.0 // the chance that the floor is one of the bids so far
	for k, i := range ranked(g.Values, false)[1:] {
		if g.Values[i] < g.Reserve {
			break
		}
		chance := blockingChance(members, 1-math.Pow(1-seen, float64(k+1)))
		burned, reached = burned+(chance-reached)*g.Values[i], chance
	}
	out.Note = "the winner bids after the committee's deadline, so the floor is a losing bid; if the seller pays the losers to bid late too, nothing is burned"
	return out, nil
}

// blockingChance returns the probability that at least half of a committee's members have seen a bid, so that the rest are no
// majority. Each member has seen it with probability p.
func blockingChance(members int, p float64) float64 {
	if p >= 1 {
		return 1
	}
	chance, ways := 0.0, 0.0 // ways is the logarithm of the number of sets of k members
	for k := members; 2*k >= members; k-- {
		chance += math.Exp(ways + float64(k)*math.Log(p) + float64(members-k)*math.Log1p(-p))
		ways += math.Log(float64(k) / float64(members-k+1))
	}
	return min(1, chance)
}
