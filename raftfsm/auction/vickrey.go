package auction

import (
	"cmp"
	"fmt"
	"slices"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// The second price (Vickrey 1961): the best sealed bid wins, and the second-best bid sets the price. A worker's own bid
// decides only whether it wins, never what it is paid. So a worker does best by bidding its true cost.
//
// A requester may value an early result more than a late one. Therefore bids compete by score, and not by price alone:
//
//	score     = the build's value at the bid's finish time − the bid's price
//	winner    = the bid with the highest score, if that score is at least 0
//	reference = the best score among the bids of other domains, or 0 if there is none
//	payment   = the build's value − reference
//
// A domain is the owner of a worker. That is its operator, or its machine if the admin has set the pool to count machines.
// Only another domain sets the price, so that an operator's second worker does not lower the pay of its first.
// The reserve is the requester's maximum price, and bounds the payment.
//
// Most requesters do not care about time. The value is then the reserve, and the payment is simply the lowest price that
// another domain has bid. In vickrey_example_test.go the reserve is 10 credits:
//
//	ann bids 3 and scores 7
//	bob bids 6 and scores 4
//	cid bids 8 and scores 2
//	ann wins, and the reference is 4
//	ann is paid 10 - 4 = 6
//
// The rule has two steps. [Clear] finds the winner and the reference at the award. [Payment] computes the price at the
// settlement, because a winner that has promised a finish time is paid by the value at its actual finish.
//
// Two variants are elsewhere. If few workers are free, the price has a ceiling (../build/award_ranking.go). A pool that is
// set to share its work among several cheap workers draws the winner from the best bids (chance.go).

// Ranked is a bid with its score and tie-breaker.
type Ranked struct {
	Bid
	Score escrow.Credits // the result's value at the promised finish time, minus the price; must be at least 0 to win
	Tie   [32]byte       // the operator's lot: a hash of sigma and the operator; the lowest wins a tie
}

// Outcome is the result of clearing an auction.
type Outcome struct {
	Ranking   []Ranked       // every bid, best first
	Awarded   bool           // whether the first bid in Ranking has a score of at least 0
	Reference escrow.Credits // the runner-up's score: the best among the other domains' bids; at least 0
	drawn     int            // the winner's index in Ranking; 0 except in the variant of chance.go
}

// Winner returns the winning bid, if there is one. A bid needs a score of at least 0 to win.
func (o Outcome) Winner() (Ranked, bool) {
	if !o.Awarded {
		return Ranked{}, false
	}
	return o.Ranking[o.drawn], true
}

// Clear finds an auction's winner, and the runner-up's score (Outcome.Reference) that sets the price. The order of bids
// does not matter. sigma breaks ties: it is a random signature of the coordinators that nobody knew during the bidding.
// If the winner abandons the build, call Clear again without its bid. Clear fails if a bid is invalid or a worker bids
// twice, because the caller should have refused such a bid.
func Clear(bids []Bid, value ValueFunction, sigma []byte) (Outcome, error) {
	ranking, err := rankBids(bids, value, sigma)
	if err != nil {
		return Outcome{}, err
	}
	if len(ranking) == 0 || ranking[0].Score < 0 {
		return Outcome{Ranking: ranking}, nil
	}
	return Outcome{Ranking: ranking, Awarded: true, Reference: secondScore(ranking)}, nil
}

// rankBids scores the bids, and sorts them with the best first.
func rankBids(bids []Bid, value ValueFunction, sigma []byte) ([]Ranked, error) {
	if len(bids) > MaxAsks { // the limit of every kind of auction
		return nil, fmt.Errorf("clearing auction: %w: %d bids, want at most %d", ErrRefused, len(bids), MaxAsks)
	}
	ranking := make([]Ranked, 0, len(bids))
	for _, b := range bids {
		if err := b.Validate(); err != nil {
			return nil, fmt.Errorf("clearing auction: %w", err)
		}
		score, err := value.Score(b.FinishMillis, b.Price)
		if err != nil {
			return nil, fmt.Errorf("clearing auction: scoring bid of %x: %w", b.Worker[:4], err)
		}
		tie := wire.NewHasher("tie").Var(sigma).Fixed(b.Operator).Sum()
		ranking = append(ranking, Ranked{Bid: b, Score: score, Tie: tie})
	}
	if err := refuseRepeats(bids); err != nil {
		return nil, err
	}
	slices.SortFunc(ranking, compareRanked)
	return ranking, nil
}

// compareRanked puts the higher score first. A tie goes to the operator with the lower random tie-breaker (Tie), so an
// operator gains no chances by having more workers. Among one operator's workers, a tie goes to the lower id.
func compareRanked(a, b Ranked) int {
	return cmp.Or(
		cmp.Compare(b.Score, a.Score),
		wire.Compare32(a.Tie, b.Tie),
		wire.Compare32(a.Worker, b.Worker),
	)
}

// secondScore returns the best score of an independent party (domain) other than the winner's. It is 0 if no such bid
// could have won. The winner is then paid the build's whole value, up to the highest price allowed.
func secondScore(ranking []Ranked) escrow.Credits {
	for _, r := range ranking {
		if r.Domain != ranking[0].Domain {
			return max(0, r.Score)
		}
	}
	return 0
}

// Payment returns the second price: value minus reference, within [−reserve, reserve]. value is what the winner's work is
// worth to the requester, and reference is Outcome.Reference. If the result is negative, the winner pays the requester.
// That happens if rivals have offered to pay for the work.
func Payment(value, reference, reserve escrow.Credits) (escrow.Credits, error) {
	if reserve < 0 || !reserve.Valid() {
		return 0, fmt.Errorf("computing payment: %w: a reserve price of %v, want 0 to %v", ErrRefused, reserve, escrow.MaxCredits)
	}
	return PaymentWithin(value, reference, -reserve, reserve)
}

// PaymentWithin returns the second price, value minus reference, clamped to the range [least, most].
func PaymentWithin(value, reference, least, maximum escrow.Credits) (escrow.Credits, error) {
	payment, err := value.Sub(reference)
	if err != nil {
		return 0, fmt.Errorf("computing payment: %w", err)
	}
	if !least.Valid() || !maximum.Valid() || least > maximum {
		return 0, fmt.Errorf("computing payment: %w: the minimum is %v and the maximum is %v, want minimum <= maximum and both within ±%v", ErrRefused, least, maximum, escrow.MaxCredits)
	}
	return max(least, min(payment, maximum)), nil
}
