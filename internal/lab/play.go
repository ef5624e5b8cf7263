package lab

import "math"

// play defines how honest bidders bid in a contest. They bid the equilibrium of the drawn values, as if every bidder
// knew all values.
type play struct {
	bids    func(s *session, values []float64) []float64
	respond func(s *session, value, others float64) float64 // the best bid against others' sum
	split   func(bid float64, names, j int) float64         // the bid under name j
	scale   func(bid, factor float64) float64               // a multiple of an honest bid, as far as the rule allows it
	over    string                                          // a description of split, to be followed by the number of names
}

func anyMultiple(bid, factor float64) float64 { return bid * factor }

func equalParts(bid float64, names, _ int) float64 { return bid / float64(names) }

var proportionalPlay = play{
	bids: func(_ *session, values []float64) []float64 {
		if len(values) == 1 {
			return []float64{MinAmount} // the smallest possible bid
		}
		sum := proportionalSum(values)
		bids := make([]float64, len(values))
		for i, v := range values {
			bids[i] = math.Max(0, 1-sum/v) * sum
		}
		return bids
	},
	respond: func(_ *session, v, others float64) float64 {
		return math.Max(MinAmount, math.Sqrt(v*others)-others) // the root of vB = (b+B)²
	},
	split: equalParts,
	scale: anyMultiple,
	over:  "splits its bid equally over",
}

var winnerPaysPlay = play{
	bids: func(_ *session, values []float64) []float64 {
		if len(values) == 1 {
			return []float64{MinAmount}
		}
		sum := winnerPaysSum(values)
		bids := make([]float64, len(values))
		for i, v := range values {
			x, _ := winnerPaysShare(v / sum)
			bids[i] = x * sum
		}
		return bids
	},
	respond: func(_ *session, v, others float64) float64 {
		if others == 0 {
			return MinAmount
		}
		return winnerPaysResponse(v, others)
	},
	split: equalParts,
	scale: anyMultiple,
	over:  "splits its bid equally over",
}

// ticketPlay is honest bidding in an all-pay lottery. If there is no equilibrium in whole tickets, it rounds the
// equilibrium for divisible tickets.
var ticketPlay = play{
	bids: func(s *session, values []float64) []float64 {
		tickets, whole := wholeTickets(values, s.ticket)
		for i := range tickets {
			if !whole {
				tickets[i] = math.Round(tickets[i])
			}
		}
		return tickets
	},
	respond: func(s *session, v, others float64) float64 { return bestTickets(v/s.ticket, others) },
	split: func(bid float64, names, j int) float64 {
		return math.Floor((bid + float64(names-1-j)) / float64(names)) // the first names take what is left over
	},
	scale: func(bid, factor float64) float64 { return math.Round(bid * factor) },
	over:  "splits its tickets over",
}

// freeTicketPlay is honest bidding in a lottery in which only the winner pays. If its value is at least the price, each
// identity holds the maximum number of tickets, which is counted as 1.
var freeTicketPlay = play{
	bids: func(s *session, values []float64) []float64 {
		tickets := make([]float64, len(values))
		for i, v := range values {
			tickets[i] = freeTicket(s, v, 0)
		}
		return tickets
	},
	respond: freeTicket,
	split:   func(bid float64, _, _ int) float64 { return bid },
	scale:   func(bid, factor float64) float64 { return math.Floor(math.Min(1, bid*factor)) },
	over:    "holds as many tickets under each of",
}

func freeTicket(s *session, v, _ float64) float64 {
	if v >= s.ticket {
		return 1
	}
	return 0
}
