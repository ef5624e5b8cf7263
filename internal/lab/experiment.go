package lab

import (
	"slices"
	"strings"

	"gavel/internal/base/userinput"
)

// Experiment describes a Monte Carlo simulation of one of the farm's auction rules. Values, or costs, are drawn anew in
// each round, and only their owner knows them.
//
// An honest bidder bids its value or cost, with two exceptions. Under first-price and dutch it bids the symmetric
// equilibrium of the distribution. In contests and lotteries it bids the equilibrium of the drawn values.
//
// One party deviates from honest play: the first Ring bidders, or bidder 0 with Sybils and Shade, or the auction's
// seller or buyer if only Shills is set.
type Experiment struct {
	Mechanism    string  `json:"mechanism"`          // one of SimulatedMechanisms
	Distribution string  `json:"distribution"`       // one of Distributions
	Bidders      int     `json:"bidders"`            // without shills and sybil names
	Units        int     `json:"units,omitempty"`    // units or slots; 0 is 1
	Capacity     int     `json:"capacity,omitempty"` // units each bidder can supply; 0 is 1; only where units of a reverse auction are many
	Reserve      float64 `json:"reserve,omitempty"`  // as in Game; of a lottery the ticket's price, 0 is a hundredth of the median value
	Rounds       int     `json:"rounds"`
	Seed         uint64  `json:"seed"`

	// Ring is the number of bidders who collude, or 0. Only the member with the highest value, or the lowest cost,
	// competes. The other members do not bid, or ask the reserve price.
	//
	// In contests and lotteries, the competing member bids its best response to the bidders outside the ring. Under
	// first-price and dutch it bids the symmetric equilibrium of an auction without the other members.
	Ring int `json:"ring,omitempty"`
	// Sybils is the number of extra identities under which the deviating bidder bids. That bidder is bidder 0, or the best
	// member of the ring. It splits its capacity, its bid in a contest and its tickets among the identities. If only one
	// unit is traded, each identity bids for it. A pilot run picks the best of a few bidding strategies, which
	// Report.Strategy names.
	Sybils int `json:"sybils,omitempty"`
	// Shills is the number of fake bids that the party running the auction places to move the price. That party is the
	// seller, or the buyer if sellers bid. A unit that a shill wins is neither traded nor paid.
	//
	// Each shill has the same capacity as a real bidder. Of s shills, number j bids the value at the quantile j/(s+1) of
	// the distribution. In contests and lotteries it makes the equilibrium bid for that value, because the other bidders
	// take it for real.
	Shills int `json:"shills,omitempty"`
	// Shade is the fraction by which the cheating bidder departs from its honest bid. A buyer bids value·(1−Shade), and
	// a seller bids cost·(1+Shade). In contests and lotteries, the bid is (1−Shade) times the equilibrium bid.
	Shade float64 `json:"shade,omitempty"`
}

// Report is the result of a simulation. Fairness and Gini measure how evenly a round's units are spread among the
// bidders. If the winner is drawn by lot, they measure the bidders' chances instead.
type Report struct {
	Experiment
	Revenue       Estimate `json:"revenue"` // what real bidders pay, or are paid, with the deviation
	Efficiency    Estimate `json:"efficiency"`
	Fairness      Estimate `json:"fairness"`
	Gini          Estimate `json:"gini"`
	HonestRevenue Estimate `json:"honest_revenue"` // same draws, nobody deviating
	Utility       Estimate `json:"utility"`        // the deviator's: bidder 0's, the ring's in all, or, with Shills alone, the shilling side's
	HonestUtility Estimate `json:"honest_utility"` // same draws, nobody deviating
	Gain          Estimate `json:"gain"`           // their difference in each round: does the deviation pay?
	Strategy      string   `json:"strategy"`       // what the deviator did
}

// SimulatedMechanisms lists the rules that Simulate runs.
func SimulatedMechanisms() []string {
	names := make([]string, len(markets))
	for i := range markets {
		names[i] = markets[i].name
	}
	return names
}

// names returns the maximum number of identities that bid, including shills and sybils.
func (e *Experiment) names() int { return e.Bidders + e.Sybils + e.Shills }

// validate checks that e is a valid experiment for one of markets, and sets its defaults. It returns the market and the
// distribution that e names.
func (e *Experiment) validate(markets []market) (*market, *distribution, error) {
	m := slices.IndexFunc(markets, func(m market) bool { return m.name == e.Mechanism })
	if m < 0 {
		return nil, nil, refuse("%q cannot be simulated, want one of %s", e.Mechanism, strings.Join(SimulatedMechanisms(), ", "))
	}
	d := slices.IndexFunc(distributions, func(d distribution) bool { return d.name == e.Distribution })
	if d < 0 {
		return nil, nil, refuse("unknown distribution %q, want one of %s", e.Distribution, strings.Join(Distributions(), ", "))
	}
	if e.Units == 0 {
		e.Units = 1
	}
	if e.Capacity == 0 {
		e.Capacity = 1
	}
	if err := e.checkSizes(); err != nil {
		return nil, nil, err
	}
	return &markets[m], &distributions[d], e.checkFit(&markets[m])
}

// checkSizes checks the ranges of numbers.
func (e *Experiment) checkSizes() error {
	for _, c := range []struct {
		what           string
		is, low, upper int
	}{
		{"bidders", e.Bidders, 1, MaxBidders},
		{"units", e.Units, 1, MaxBidders},
		{"units of capacity", e.Capacity, 1, MaxCapacity},
		{"rounds", e.Rounds, MinRounds, MaxRounds},
		{"sybil names", e.Sybils, 0, MaxBidders},
		{"shills", e.Shills, 0, MaxBidders},
	} {
		if c.is < c.low || c.is > c.upper {
			return refuse("%d %s, want %d to %d", c.is, c.what, c.low, c.upper)
		}
	}
	switch {
	case e.Rounds*e.names() > MaxDraws:
		return refuse("%d rounds times %d bidders (with sybils and shills) is above the limit of %d; run fewer rounds", e.Rounds, e.names(), MaxDraws)
	case e.Ring != 0 && (e.Ring < 2 || e.Ring > e.Bidders):
		return refuse("the bidding ring's size is %d, want 0 (no ring) or 2 to %d (all bidders)", e.Ring, e.Bidders)
	case e.Reserve != 0 && !(e.Reserve >= MinAmount && e.Reserve <= MaxAmount):
		return refuse("the reserve price is %v, want %v to %v", e.Reserve, MinAmount, MaxAmount)
	}
	return nil
}

// checkFit refuses settings that the rule does not use.
func (e *Experiment) checkFit(m *market) error {
	maximum := 1.0 // a bid of 0
	if m.reverse {
		maximum = MaxShade
	}
	switch {
	case m.reverse && e.Reserve == 0:
		return refuse("the reserve price is missing; give the highest price that the buyer will pay for a unit")
	case e.Reserve != 0 && !m.reserve:
		return refuse("the reserve price is %v, but %s does not support one; leave it at 0", e.Reserve, m.name)
	case e.Units > 1 && !m.units:
		return refuse("%d units were given, but %s allocates only one; use %s", e.Units, m.name, userinput.Choice(unitRules(m.reverse)))
	case e.Capacity > 1 && !m.capacity:
		return refuse("the capacity is %d, but %s allows only one unit per bidder", e.Capacity, m.name)
	case m.capacity && e.Sybils >= e.Capacity:
		return refuse("one bidder uses %d identities, but its capacity is only %d; each identity needs one unit, so use fewer sybils or more capacity", e.Sybils+1, e.Capacity)
	case !(e.Shade >= 0 && e.Shade <= maximum):
		return refuse("the bid shading is %v, want 0 to %v", e.Shade, maximum)
	}
	return nil
}
