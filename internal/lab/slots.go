package lab

// weight returns the value of slot j, from 0, relative to a full slot.
func weight(g *Game, j int) float64 {
	if len(g.Weights) == 0 {
		return 1
	}
	return g.Weights[j]
}

func checkWeights(g *Game) error {
	if len(g.Weights) == 0 {
		return nil
	}
	if len(g.Weights) != g.Units {
		return refuse("%d weights for %d slots, want one weight per slot", len(g.Weights), g.Units)
	}
	last := 1.0
	for j, w := range g.Weights {
		if !(w >= MinAmount && w <= last) {
			return refuse("weight %d is %v, want %v to %v (weights must not rise)", j, w, MinAmount, last)
		}
		last = w
	}
	return nil
}

// solveSlots solves the generalised second-price auction: the j-th highest bid gets slot j and pays the next bid, as in
// auction.SellSlots. It returns the locally envy-free equilibrium that is best for the bidders (Edelman, Ostrovsky,
// Schwarz, AER 2007). There, the payment for slot j is the loss that its holder causes to lower bidders, Pⱼ =
// Σ_{k≥j} (wₖ − wₖ₊₁)·vₖ₊₁. Bids are not multiplied by the slot's weight, so bidder j+1 bids Pⱼ,
// and the first bidder bids its full value. A slot costs 0 if no bidder is left.
func solveSlots(g *Game) (*Outcome, error) {
	if err := checkWeights(g); err != nil {
		return nil, err
	}
	out := newOutcome(len(g.Values))
	order := ranked(g.Values, false)
	slots := min(g.Units, len(order))
	price, below := 0.0, 0.0 // below is the weight of the next slot
	for j := len(order) - 1; j >= slots; j-- {
		out.Bids[order[j]] = weight(g, g.Units-1) * g.Values[order[j]]
	}
	for j := slots - 1; j >= 0; j-- {
		i, w := order[j], weight(g, j)
		price += (w - below) * valueAtRank(g.Values, order, j+1, 0)
		below = w
		out.Allocations[i], out.Payments[i] = w, price
		out.Utilities[i] = g.Values[i]*w - price
		if j+1 < len(order) {
			out.Bids[order[j+1]] = price
		}
	}
	out.Bids[order[0]] = weight(g, 0) * g.Values[order[0]]
	out.Note = "the equilibrium that bidders like best, where nobody envies the slot above; others pay more"
	return out, nil
}
