package lab

import (
	"fmt"
	"math"
)

// ticketPrice returns the given price of a ticket, or a hundredth of the highest value, so that
// rounding to whole tickets hardly matters.
func ticketPrice(g *Game) (float64, error) {
	top := 0.0
	for _, v := range g.Values {
		top = math.Max(top, v)
	}
	price := g.Price
	if price == 0 {
		price = top / 100
	}
	if !(price >= top/MaxTicketsEach && price <= MaxAmount) {
		return 0, refuse("the ticket price is %v, want %v to %v", price, top/MaxTicketsEach, MaxAmount)
	}
	return price, nil
}

// solveLotteryAllPay solves a lottery in which every ticket is paid for and one ticket is drawn. That is
// proportional-all-pay with whole tickets. The solver starts from that game's rounded equilibrium, and lets the bidders
// give their best responses in turn until nobody changes. If this does not converge, the result is for divisible
// tickets, and its Note says so.
func solveLotteryAllPay(g *Game) (*Outcome, error) {
	price, err := ticketPrice(g)
	if err != nil {
		return nil, err
	}
	tickets, whole := wholeTickets(g.Values, price)
	out := newOutcome(len(g.Values))
	total := 0.0
	for _, n := range tickets {
		total += n
	}
	for i, n := range tickets {
		out.Bids[i], out.Payments[i] = n, n*price
		if total > 0 {
			out.Allocations[i] = n / total
		}
		out.Utilities[i] = g.Values[i]*out.Allocations[i] - n*price
	}
	out.Note = fmt.Sprintf("bids are tickets at %v; in whole tickets there may be other equilibria, a ticket or so away", price)
	if !whole {
		out.Pure = false
		out.Note = fmt.Sprintf("bids are tickets at %v, taken as divisible: in whole tickets no equilibrium was found", price)
	}
	if total == 0 {
		out.Note = fmt.Sprintf("nobody's value exceeds the ticket price %v: no ticket is sold", price)
	}
	return out, nil
}

// maxResponseRounds limits the rounds of best responses in the search for an equilibrium in whole tickets.
const maxResponseRounds = 1000

// wholeTickets returns how many tickets each bidder buys. whole is false if these are divisible
// tickets, because no equilibrium in whole ones was found.
func wholeTickets(values []float64, price float64) (tickets []float64, whole bool) {
	tickets = make([]float64, len(values))
	divisible := make([]float64, len(values))
	total := 0.0
	if len(values) > 1 {
		sum := proportionalSum(values)
		for i, v := range values {
			divisible[i] = math.Max(0, 1-sum/v) * sum / price
			tickets[i] = math.Round(divisible[i])
			total += tickets[i]
		}
	}
	for range maxResponseRounds {
		still := true
		for i, v := range values {
			best := bestTickets(v/price, total-tickets[i])
			if best != tickets[i] {
				total += best - tickets[i]
				tickets[i], still = best, false
			}
		}
		if still {
			return tickets, true
		}
	}
	return divisible, false
}

// bestTickets returns the best whole number of tickets to buy. v is the bidder's value in units of the ticket price,
// and others is Y, the number of the other bidders' tickets. The gain v·n/(n+Y) − n is concave in n, with its
// maximum at √(vY) − Y. Of two equally good numbers it returns the smaller one.
func bestTickets(v, others float64) float64 {
	if others == 0 {
		if v > 1 {
			return 1
		}
		return 0
	}
	worth := func(n float64) float64 { return v*n/(n+others) - n }
	n := math.Max(0, math.Floor(math.Sqrt(v*others)-others))
	if worth(n+1) > worth(n) {
		n++
	}
	return n
}

// solveLotteryWinnerPays solves a lottery in which only the drawn ticket is paid for. Holding more tickets costs
// nothing, so every bidder whose value is at least the price holds as many as allowed.
func solveLotteryWinnerPays(g *Game) (*Outcome, error) {
	price, err := ticketPrice(g)
	if err != nil {
		return nil, err
	}
	out := newOutcome(len(g.Values))
	holders := 0.0
	for _, v := range g.Values {
		if v >= price {
			holders++
		}
	}
	for i, v := range g.Values {
		if v >= price {
			out.Bids[i], out.Allocations[i], out.Payments[i] = 1, 1/holders, price/holders
			out.Utilities[i] = (v - price) / holders
		}
	}
	if holders == 0 {
		out.Note = fmt.Sprintf("nobody's value reaches the ticket price %v: nobody holds a ticket", price)
		return out, nil
	}
	out.Note = fmt.Sprintf("the drawn ticket pays %v, the others nothing: each holds as many as it may, counted here as 1, supposing the same limit and balance for all; every further name holds as many again", price)
	return out, nil
}
