package lab

import (
	"fmt"
	"math"
	"sort"
)

// exponent returns the game's alpha, or 1 if it is not set.
func exponent(g *Game) float64 {
	if g.Alpha == 0 {
		return 1
	}
	return g.Alpha
}

// solveTullock: i gets x = b^α/Σb^α and pays b. For active bidders the first order condition is b
// = α·v·x·(1−x). Being active is worth it only if x ≥ (α−1)/α, so at most α/(α−1) bidders can be
// active.
//
//   - α ≤ 1: one pure equilibrium (Szidarovszky, Okuguchi, Games Econ. Behav. 1997);
//     for α < 1 everybody is active.
//   - 1 < α ≤ 2: the pure equilibrium with the most active bidders, by descending
//     value, if there is one (Cornes, Hartley, Econ. Theory 2005). If not even the
//     top two can be active, the second bids only sometimes (Wang, B.E. J. Theor. Econ. 2010).
//   - α > 2: no pure equilibrium. There is a mixed one with the chances, bids and
//     payoffs of the all-pay auction between the top two (Alcalde, Dahm, J. Public
//     Econ. 2010).
func solveTullock(g *Game) (*Outcome, error) {
	alpha := exponent(g)
	if err := checkAlpha(alpha); err != nil {
		return nil, err
	}
	switch {
	case len(g.Values) == 1:
		return alone(g), nil
	case alpha == 1:
		return solveProportionalAllPay(g)
	case alpha > 2:
		return tullockAsAllPay(g), nil
	}
	c := newContest(g.Values, alpha)
	active := c.mostActive()
	if active < 2 {
		return tullockSometimes(g, alpha), nil
	}
	out, err := c.outcome(g, active)
	if err == nil && alpha > 1 {
		out.Note = fmt.Sprintf("%d are active: with an alpha above 1 there can be equilibria with fewer, or with others among equals", active)
	}
	return out, err
}

// contest is a Tullock contest with bidders by descending value. Shares are represented as y =
// log(x/(1−x)), because for a small α they and their powers are out of the range of floats.
type contest struct {
	order  []int
	worth  []float64 // log(α·v), by order
	alpha  float64
	bend   float64 // 1 − 1/α
	lowest float64 // log(α−1), the y of the least share worth having; −∞ for α ≤ 1
}

func newContest(values []float64, alpha float64) *contest {
	c := &contest{order: ranked(values, false), alpha: alpha, bend: 1 - 1/alpha, lowest: math.Inf(-1)}
	for _, i := range c.order {
		c.worth = append(c.worth, math.Log(alpha*values[i]))
	}
	if alpha > 1 {
		c.lowest = math.Log(alpha - 1)
	}
	return c
}

// softplus is log(1 + e^y).
func softplus(y float64) float64 { return math.Max(y, 0) + math.Log1p(math.Exp(-math.Abs(y))) }

func logistic(y float64) float64 { return 1 / (1 + math.Exp(-y)) }

// demand returns log((1−x)·x^(1−1/α)) for the share x whose logit is y. It is decreasing for y ≥ c.lowest. With
// b = (x·Z)^(1/α), the first-order condition b = αv·x(1−x) becomes worth + demand = log Z^(1/α).
func (c *contest) demand(y float64) float64 { return -softplus(y) - c.bend*softplus(-y) }

// logit is the inverse of contest.demand: it returns the y for which c.demand(y) equals d. It uses Newton's method, and
// falls back to bisection if a step leaves the interval that contains the solution.
func (c *contest) logit(d float64) float64 {
	low, high := c.lowest, 1.0
	if math.IsInf(low, -1) {
		for low = -1; c.demand(low) < d; low *= 2 {
		}
	} else if c.demand(low) <= d {
		return low
	}
	for ; c.demand(high) > d; high *= 2 {
	}
	y := (low + high) / 2
	for range bisections {
		off := c.demand(y) - d
		if off > 0 {
			low = y
		} else {
			high = y
		}
		x := logistic(y)
		next := y - off/(c.bend*(1-x)-x)
		if !(next > low && next < high) {
			next = (low + high) / 2
		}
		done := math.Abs(next-y) <= rounding*(1+math.Abs(y))
		y = next
		if done {
			break
		}
	}
	return y
}

// rounding is the smallest step of a numeric search that floating-point precision can resolve.
const rounding = 4e-16

// shares returns the sum of the winning chances of the k bidders with the highest values. size is log Z^(1/α), where Z
// is the sum of bid^α over all bidders. If list is not nil, it receives each bidder's chance x in the form
// log(x/(1−x)).
func (c *contest) shares(k int, size float64, list []float64) float64 {
	sum := 0.0
	for j := range k {
		y := c.logit(size - c.worth[j])
		sum += logistic(y)
		if list != nil {
			list[j] = y
		}
	}
	return sum
}

// maxActiveSize returns the largest contest size, log Z^(1/α), at which bidder j is still active. At that size its share is
// 1/k, or the smallest profitable share if that is larger.
func (c *contest) maxActiveSize(j, k int) float64 {
	equal := -math.Log(float64(k) - 1)
	return c.worth[j] + c.demand(math.Max(c.lowest, equal))
}

// mostActive returns how many of the highest values can be active together; below 2 means none. k
// bidders fit if their shares sum to at most 1 at the size at which bidder k would leave. That sum
// grows with k, because each further bidder adds a share and lowers the size.
func (c *contest) mostActive() int {
	n := len(c.order)
	if c.alpha < 1 {
		return n
	}
	limit := min(n, int(c.alpha/(c.alpha-1)+residual))
	return 1 + sort.Search(max(0, limit-1), func(i int) bool {
		k := i + 2
		return c.shares(k, c.worth[k-1]+c.demand(c.lowest), nil) > 1+residual
	})
}

// outcome returns the equilibrium in which exactly the k bidders with the highest values bid. It searches by bisection
// for the total of the bids at which their winning chances sum to 1. It returns an error if the next bidder would gain
// by bidding too.
func (c *contest) outcome(g *Game, k int) (*Outcome, error) {
	low, high := c.maxActiveSize(k-1, k), c.maxActiveSize(0, k) // all shares at least, and at most, 1/k
	if c.alpha > 1 {
		high = math.Min(high, c.worth[k-1]+c.demand(c.lowest))
	}
	for range bisections {
		mid := (low + high) / 2
		if mid <= low || mid >= high {
			break
		}
		if c.shares(k, mid, nil) > 1 {
			low = mid
		} else {
			high = mid
		}
	}
	y := make([]float64, k)
	sum := c.shares(k, high, y)
	if !(math.Abs(sum-1) <= residual) {
		return nil, refuse("the solver did not converge: shares sum to %v instead of 1; choose values that are closer together", sum)
	}
	if k < len(c.order) && c.enters(k, high) {
		return nil, refuse("there is no pure equilibrium when alpha is %v, and no mixed one is known; use a lower alpha", c.alpha)
	}
	out := newOutcome(len(g.Values))
	for j, i := range c.order[:k] {
		x, rest := logistic(y[j]), logistic(-y[j])
		out.Allocations[i], out.Bids[i] = x/sum, c.alpha*g.Values[i]*x*rest
		out.Payments[i] = out.Bids[i]
		out.Utilities[i] = g.Values[i]*out.Allocations[i] - out.Bids[i]
	}
	return out, nil
}

// enters reports whether the next bidder gains by joining the k bidders with the highest values.
//
// Z is the sum of bid^α over the active bidders, and size is log Z^(1/α). The smallest share worth having is x =
// (α−1)/α. Let Z′ be the total at which the new bidder would get exactly that share. It gains if Z is below
// (1−x)·Z′.
func (c *contest) enters(k int, size float64) bool {
	leaves := c.worth[k] + c.demand(c.lowest)
	return size < leaves-math.Log(c.alpha)/c.alpha-residual
}

// topTwo returns the indexes of the two highest values.
func topTwo(g *Game) (first, second int) {
	order := ranked(g.Values, false)
	return order[0], order[1]
}

// tullockSometimes returns the equilibrium of a Tullock contest in which the second bidder bids only sometimes (Wang
// 2010). With m = (α−1)/α, it bids v·m with probability q, and otherwise nothing. The first bidder always bids
// v·m·(α−1)^(−1/α), against which the second's bid gains exactly nothing. The first's condition gives q =
// b₁/(v₁·m), which is below 1 exactly if the two have no pure equilibrium. Bidders with lower values do not bid.
func tullockSometimes(g *Game, alpha float64) *Outcome {
	out := newOutcome(len(g.Values))
	out.Pure = false
	first, second := topTwo(g)
	v1, v2, m := g.Values[first], g.Values[second], (alpha-1)/alpha
	bid := v2 * m * math.Pow(alpha-1, -1/alpha)
	q := math.Min(1, bid/(v1*m))
	out.Bids[first], out.Bids[second] = bid, q*v2*m
	out.Allocations[first], out.Allocations[second] = 1-q*m, q*m
	copy(out.Payments, out.Bids)
	out.Utilities[first] = v1*out.Allocations[first] - bid
	out.Note = fmt.Sprintf("no pure equilibrium: the second bidder bids %v with chance %v and else nothing", v2*m, q)
	return out
}

// tullockAsAllPay returns the mixed equilibrium of a Tullock contest that has the same outcome as an all-pay auction.
// There is a distribution µ of bids with which two bidders of value v₂ gain nothing (Baye, Kovenock, de Vries,
// Public Choice 1994). The first bidder plays µ. The second plays µ with probability v₂/v₁, and otherwise bids 0.
// Bids in µ average v₂/2. Bidders with lower values cannot gain against µ either.
func tullockAsAllPay(g *Game) *Outcome {
	out := newOutcome(len(g.Values))
	out.Pure = false
	first, second := topTwo(g)
	v1, v2 := g.Values[first], g.Values[second]
	q := v2 / v1
	out.Bids[first], out.Bids[second] = v2/2, q*v2/2
	out.Allocations[first], out.Allocations[second] = 1-q/2, q/2
	copy(out.Payments, out.Bids)
	out.Utilities[first] = v1 - v2
	out.Note = "no pure equilibrium: this mixed one equals the all-pay auction's in chances, bids and payoffs; others than the first two bid nothing"
	return out
}
