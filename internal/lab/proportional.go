package lab

import (
	"math"
)

// residual is the largest error of a numeric equilibrium, relative to the highest value.
const residual = 1e-9

// alone returns the outcome of a game with a single bidder. That bidder wins with the smallest possible bid, which is
// taken as 0.
func alone(g *Game) *Outcome {
	out := newOutcome(1)
	out.Allocations[0], out.Utilities[0] = 1, g.Values[0]
	out.Note = "a single bidder wins with the smallest possible bid, taken as 0"
	return out
}

// solveProportionalAllPay solves the contest in which a bidder with bid b gets the share x = b/Σb and pays b. In
// equilibrium with k active bidders, S = Σb = (k−1)/Σ(1/v), x = 1 − S/v and b = S·x. Bidders become active in
// descending order of value, as long as the next x is positive. This is the only equilibrium (Szidarovszky, Okuguchi,
// Games Econ. Behav. 1997), and also Kelly's for a divisible unit with linear value.
func solveProportionalAllPay(g *Game) (*Outcome, error) {
	if len(g.Values) == 1 {
		return alone(g), nil
	}
	out := newOutcome(len(g.Values))
	sum := proportionalSum(g.Values)
	for i, v := range g.Values {
		x := math.Max(0, 1-sum/v)
		out.Allocations[i], out.Bids[i], out.Payments[i] = x, sum*x, sum*x
		out.Utilities[i] = v*x - sum*x
	}
	return out, nil
}

// proportionalSum returns the sum of the equilibrium bids in a proportional all-pay contest with at least two bidders.
func proportionalSum(values []float64) float64 {
	order := ranked(values, false)
	inverse := 1/values[order[0]] + 1/values[order[1]]
	sum := 1 / inverse
	for k := 2; k < len(order) && values[order[k]] > sum; k++ {
		inverse += 1 / values[order[k]]
		sum = float64(k) / inverse
	}
	return sum
}

// solveProportionalWinnerPays solves the contest in which a bidder with bid b wins with probability x = b/Σb, and pays
// b only if it wins. If B is the sum of the other bids, the best response is b = −B + √(B² + vB), the root of
// (v−2b)(b+B) = b(v−b). Every bidder gains by bidding.
func solveProportionalWinnerPays(g *Game) (*Outcome, error) {
	if len(g.Values) == 1 {
		return alone(g), nil
	}
	out := newOutcome(len(g.Values))
	sum := winnerPaysSum(g.Values)
	total := 0.0
	for i, v := range g.Values {
		x, rest := winnerPaysShare(v / sum)
		b := x * sum
		others := rest * sum
		if off := math.Abs(winnerPaysResponse(v, others) - b); !(off <= residual*v) {
			return nil, refuse("the solver did not converge: the bid of bidder %d differs from its best response by %v; choose values that are closer together", i, off)
		}
		out.Allocations[i], out.Bids[i] = x, b
		total += x
	}
	if !(math.Abs(total-1) <= residual) {
		return nil, refuse("the solver did not converge: the winning chances sum to %v instead of 1; choose values that are closer together", total)
	}
	for i, v := range g.Values {
		x := out.Allocations[i] / total
		out.Allocations[i], out.Payments[i] = x, x*out.Bids[i]
		out.Utilities[i] = x * (v - out.Bids[i])
	}
	out.Note = "solved numerically; a bid split over several names has the same chance and pays a part of itself"
	return out, nil
}

// winnerPaysResponse returns the best bid against the sum of the others', −B + √(B² + vB),
// computed without cancellation.
func winnerPaysResponse(v, others float64) float64 {
	return v * others / (others + math.Sqrt(others*(others+v)))
}

// winnerPaysShare solves the best response for x = b/S, given r = v/S:
// x = (2 + r − √(4+r²))/2. It returns 1 − x too, each without cancellation.
func winnerPaysShare(r float64) (x, rest float64) {
	root := math.Hypot(2, r)
	return 2 * r / (2 + r + root), 2 / (r + root)
}

// winnerPaysSum returns S = Σb for at least two bidders. It is the S at which the shares sum to 1;
// each share falls with S. x ≤ r/2 gives an upper bound, and the top two, with half each at r =
// 3/2, a lower one.
func winnerPaysSum(values []float64) float64 {
	first, second, sum := 0.0, 0.0, 0.0
	for _, v := range values {
		sum += v
		switch {
		case v > first:
			first, second = v, first
		case v > second:
			second = v
		}
	}
	low, high := second/1.5, sum/2
	for range bisections {
		mid := math.Sqrt(low * high) // values may differ by orders of magnitude
		if mid <= low || mid >= high {
			break
		}
		shares := 0.0
		for _, v := range values {
			x, _ := winnerPaysShare(v / mid)
			shares += x
		}
		if shares > 1 {
			low = mid
		} else {
			high = mid
		}
	}
	return math.Sqrt(low * high)
}

// bisections limits the steps of a bisection search. Two hundred halvings exhaust the precision of a float, unless the
// solution is extremely close to 0.
const bisections = 200
