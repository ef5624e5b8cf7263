package lab

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"gavel/internal/base/userinput"
)

// ErrInput is matched by every refusal, with errors.Is: the caller's game or experiment is wrong.
var ErrInput = errors.New("not a valid experiment")

// refusal is an ErrInput whose text says what to change.
type refusal struct{ sentence string }

func (r *refusal) Error() string        { return r.sentence }
func (r *refusal) Is(target error) bool { return target == ErrInput }

func refuse(format string, args ...any) error {
	return &refusal{fmt.Sprintf(format, args...)}
}

// Game is the input of a mechanism. A mechanism refuses a reserve, units or weights that it does
// not use, because the result would be misleading. Alpha, Price, Committee and Seen are for one
// mechanism each; the others ignore them.
type Game struct {
	Values  []float64 `json:"values"`            // buyers' values, or sellers' costs where the mechanism is reverse; ≥ 0
	Reserve float64   `json:"reserve,omitempty"` // reverse: the most that is paid for a unit, > 0; forward: the least price, 0 is none
	Units   int       `json:"units,omitempty"`   // units or slots; 0 is 1. Nobody has or takes more than one
	Alpha   float64   `json:"alpha,omitempty"`   // Tullock's exponent; 0 is 1
	Price   float64   `json:"price,omitempty"`   // of a lottery ticket; 0 is a hundredth of the highest value
	Weights []float64 `json:"weights,omitempty"` // gsp-slots: what a slot is worth beside a whole one, falling; none: all the same

	Committee int     `json:"committee,omitempty"` // attested-floor: its members; 0 is 5
	Seen      float64 `json:"seen,omitempty"`      // attested-floor: the chance that a member sees a bid by the deadline; 0 is 0.9
}

// Outcome is an equilibrium. Lists are in the order of Values. They have expected values if the
// equilibrium is mixed.
type Outcome struct {
	Mechanism   string    `json:"mechanism"`
	Bids        []float64 `json:"bids"`        // money; in lotteries tickets
	Allocations []float64 `json:"allocations"` // share of a unit, or chance of winning; units in multi-unit mechanisms
	Payments    []float64 `json:"payments"`    // expected, to the seller; reverse: to each seller
	Utilities   []float64 `json:"utilities"`
	Revenue     float64   `json:"revenue"`          // forward: what bidders pay in all; reverse: what the buyer pays in all
	Efficiency  float64   `json:"efficiency"`       // realised surplus over the best possible, 0..1; 1 where there is none to realise
	Fairness    float64   `json:"fairness"`         // geometric mean of allocations
	Gini        float64   `json:"gini"`             // of allocations, 0 equal .. (n−1)/n one has all
	Entropy     float64   `json:"entropy"`          // of allocations, over log n: 0 one has all .. 1 equal
	Pure        bool      `json:"pure_equilibrium"` // nobody randomises
	SybilProof  bool      `json:"sybil_proof"`      // bidding under several names never gains, also for bidders with several units
	Note        string    `json:"note,omitempty"`   // what was assumed, and which other equilibria there are

	Burned *float64 `json:"burned,omitempty"` // attested-floor: the expected floor; the seller keeps the rest of the revenue
}

// Solve finds the equilibrium of a mechanism, by its name in Mechanisms, under
// complete information. Errors wrap ErrInput.
func Solve(mechanism string, g Game) (*Outcome, error) {
	m, err := solvable(mechanism)
	if err != nil {
		return nil, fmt.Errorf("solving %q: %w", mechanism, err)
	}
	if err := m.check(&g); err != nil {
		return nil, fmt.Errorf("solving %s: %w", m.Name, err)
	}
	out, err := m.solveAmongInterested(&g)
	if err != nil {
		return nil, fmt.Errorf("solving %s: %w", m.Name, err)
	}
	out.Mechanism = m.Name
	out.SybilProof = m.sybilProof(&g)
	out.measure(&g, m.Reverse)
	return out, nil
}

// solveAmongInterested solves a game among the buyers whose value is above 0. The other buyers bid nothing and get nothing. If revenue
// is returned to all bidders, they still get their share of it.
func (m *member) solveAmongInterested(g *Game) (*Outcome, error) {
	var places []int
	only := *g
	only.Values = nil
	for i, v := range g.Values {
		if v > 0 {
			places, only.Values = append(places, i), append(only.Values, v)
		}
	}
	if m.Reverse || len(places) == len(g.Values) || m.Name == "second-price-smooth" {
		return m.solve(g)
	}
	if len(places) == 0 {
		out := newOutcome(len(g.Values))
		out.Note = "a unit is worth nothing to anybody: nobody bids"
		return out, nil
	}
	solved, err := m.solve(&only)
	if err != nil {
		return nil, err
	}
	out := newOutcome(len(g.Values))
	out.Pure, out.Note, out.Burned = solved.Pure, solved.Note, solved.Burned
	for j, i := range places {
		out.Bids[i], out.Allocations[i], out.Payments[i], out.Utilities[i] = solved.Bids[j], solved.Allocations[j], solved.Payments[j], solved.Utilities[j]
	}
	return out, nil
}

// solvable returns the mechanism with this name, if Solve can solve it.
func solvable(name string) (*member, error) {
	var names []string
	for i := range family {
		m := &family[i]
		switch {
		case m.Name == name && m.solve == nil:
			return nil, refuse("this mechanism has no single equilibrium; %s", m.instead)
		case m.Name == name:
			return m, nil
		case m.solve != nil:
			names = append(names, m.Name)
		}
	}
	return nil, refuse("no such mechanism, want one of %s", strings.Join(names, ", "))
}

// check checks a game for this mechanism and sets defaults.
func (m *member) check(g *Game) error {
	if g.Units == 0 {
		g.Units = 1
	}
	if err := checkValues(g.Values); err != nil {
		return err
	}
	switch {
	case g.Reserve != 0 && !(g.Reserve >= MinAmount && g.Reserve <= MaxAmount):
		return refuse("the reserve price is %v, want %v to %v", g.Reserve, MinAmount, MaxAmount)
	case m.Reverse && g.Reserve == 0:
		return refuse("the reserve price is missing; give the highest price that the buyer will pay for a unit")
	case !m.Reverse && g.Reserve != 0 && !m.reserve:
		return refuse("the reserve price is %v, but this mechanism does not support one; leave it at 0", g.Reserve)
	case g.Units < 1 || g.Units > MaxBidders:
		return refuse("%d units, want 1 to %d", g.Units, MaxBidders)
	case g.Units > 1 && !m.units:
		return refuse("%d units were given, but this mechanism allocates only one; use %s", g.Units, userinput.Choice(unitRules(m.Reverse)))
	case len(g.Weights) > 0 && m.Name != "gsp-slots":
		return refuse("only gsp-slots has weights; leave them out")
	}
	return nil
}

// checkValues refuses lists that are empty or too long, and values out of range.
func checkValues(values []float64) error {
	if len(values) < 1 || len(values) > MaxBidders {
		return refuse("%d values, want 1 to %d", len(values), MaxBidders)
	}
	for i, v := range values {
		switch {
		case v == 0:
		case !(v >= MinAmount && v <= MaxAmount): // NaN fails it too
			return refuse("value %d is %v, want 0, or %v to %v", i, v, MinAmount, MaxAmount)
		}
	}
	return nil
}

// newOutcome returns an outcome in which n bidders do nothing.
func newOutcome(n int) *Outcome {
	return &Outcome{Bids: make([]float64, n), Allocations: make([]float64, n), Payments: make([]float64, n), Utilities: make([]float64, n), Pure: true}
}

// measure computes revenue, efficiency and fairness of an outcome.
func (o *Outcome) measure(g *Game, reverse bool) {
	o.Revenue = 0
	surplus := 0.0
	for i, x := range o.Allocations {
		o.Revenue += o.Payments[i]
		if reverse {
			surplus += (g.Reserve - g.Values[i]) * x
		} else {
			surplus += g.Values[i] * x
		}
	}
	o.Efficiency = 1
	if best := bestSurplus(g, reverse); best > 0 {
		o.Efficiency = math.Min(1, surplus/best)
	}
	o.Fairness = GeometricMean(o.Allocations)
	o.Gini = Gini(o.Allocations)
	o.Entropy = Entropy(o.Allocations)
}

// bestSurplus returns the largest possible surplus. A seller values its unit at 0, a buyer at its
// reserve.
func bestSurplus(g *Game, reverse bool) float64 {
	best := 0.0
	for j, i := range ranked(g.Values, reverse) {
		if j >= g.Units {
			break
		}
		if reverse {
			best += math.Max(0, g.Reserve-g.Values[i])
		} else {
			best += g.Values[i] * weight(g, j)
		}
	}
	return best
}
