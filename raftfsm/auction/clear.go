package auction

import (
	"cmp"
	"fmt"
	"slices"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Bid is a bid that its worker has revealed.
type Bid struct {
	Worker       [32]byte
	Operator     [32]byte       // identifies the worker's operator; used to break ties
	Domain       string         // the independent party that owns the worker: an operator or a machine
	Price        escrow.Credits // below 0 if the bidder would pay for the work
	FinishMillis uint64         // the promised finish time, in farm time since bidding opened
}

// Validate checks the bid's fields. Clear refuses an invalid bid, and the bidder forfeits its bond.
func (b Bid) Validate() error {
	if !b.Price.Valid() || b.Domain == "" || len(b.Domain) > MaxDomainBytes {
		return fmt.Errorf("checking bid of %x: %w: a bid needs a price within range and a domain of 1 to %d bytes", b.Worker[:4], ErrRefused, MaxDomainBytes)
	}
	return nil
}

// Code encodes or decodes a bid, and refuses an invalid one.
func (b *Bid) Code(c *wire.Coder) {
	c.Bytes32(&b.Worker)
	c.Bytes32(&b.Operator)
	c.String(&b.Domain, MaxDomainBytes)
	b.Price.Code(c)
	c.U64(&b.FinishMillis)
	if c.Err() != nil {
		return
	}
	if err := b.Validate(); err != nil {
		c.Refuse("%v", err)
	}
}

// Ranked is a bid with its score and tie-breaker.
type Ranked struct {
	Bid
	Score escrow.Credits // the result's value at the promised finish time, minus the price; must be at least 0 to win
	Tie   [32]byte       // the hash of the beacon signature and the operator key; the lowest wins a tie
}

// Outcome is the result of clearing an auction.
type Outcome struct {
	Ranking   []Ranked       // every bid, best first
	Awarded   bool           // whether the first bid in Ranking has a score of at least 0
	Reference escrow.Credits // the runner-up's score: the best among the other independent parties' bids; at least 0
	drawn     int            // the winner's index in Ranking; 0 unless [Outcome.Among] drew the winner
}

// Winner returns the winning bid, if there is one. A bid needs a score of at least 0 to win.
func (o Outcome) Winner() (Ranked, bool) {
	if !o.Awarded {
		return Ranked{}, false
	}
	return o.Ranking[o.drawn], true
}

// Clear ranks bids by score. Ties go to the lowest hash of sigma (the beacon signature) and Operator, and then to the lowest
// worker id. The order of bids does not matter. If the winner abandons the build, call Clear again without its bid. Clear
// fails if a bid is invalid or a worker bids twice, because the caller should have refused such a bid earlier.
func Clear(bids []Bid, value ValueFunction, sigma []byte) (Outcome, error) {
	if len(bids) > MaxAsks {
		return Outcome{}, fmt.Errorf("clearing auction: %w: %d bids, want at most %d", ErrRefused, len(bids), MaxAsks)
	}
	ranking := make([]Ranked, 0, len(bids))
	for _, b := range bids {
		if err := b.Validate(); err != nil {
			return Outcome{}, fmt.Errorf("clearing auction: %w", err)
		}
		score, err := value.At(b.FinishMillis).Sub(b.Price)
		if err != nil {
			return Outcome{}, fmt.Errorf("clearing auction: scoring bid of %x: %w", b.Worker[:4], err)
		}
		tie := wire.NewHasher("tie").Var(sigma).Fixed(b.Operator).Sum()
		ranking = append(ranking, Ranked{Bid: b, Score: score, Tie: tie})
	}
	if err := refuseRepeats(bids); err != nil {
		return Outcome{}, err
	}
	slices.SortFunc(ranking, compareRanked)
	outcome := Outcome{Ranking: ranking, Awarded: len(ranking) > 0 && ranking[0].Score >= 0}
	if !outcome.Awarded {
		return outcome, nil
	}
	for _, r := range ranking {
		if r.Domain != ranking[0].Domain {
			outcome.Reference = max(0, r.Score)
			break
		}
	}
	return outcome, nil
}

func compareRanked(a, b Ranked) int {
	return cmp.Or(
		cmp.Compare(b.Score, a.Score),
		wire.Compare32(a.Tie, b.Tie),
		wire.Compare32(a.Worker, b.Worker),
	)
}

func refuseRepeats(bids []Bid) error {
	seen := make(map[[32]byte]struct{}, len(bids))
	for _, b := range bids {
		if _, ok := seen[b.Worker]; ok {
			return fmt.Errorf("clearing auction: %w: worker %x bids twice", ErrRefused, b.Worker[:4])
		}
		seen[b.Worker] = struct{}{}
	}
	return nil
}
