package lab

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The market in which Measure compares the mechanisms.
const (
	measuredBidders = 4
	measuredUnits   = 2 // of mechanisms that trade several
	measuredReserve = 1 // the most that a seller is paid for a unit
	measuredTicket  = 0.005
	measuredRounds  = 8 * chunkRounds // enough for two digits
	measuredSeed    = 1
)

// measurable lists the auction rules that Measure simulates, one for each mechanism.
var measurable = slices.Concat(markets, tabulated)

// Measured is a mechanism with metrics from a simulation.
type Measured struct {
	Mechanism
	// Fairness is the average geometric mean of the bidders' chances or allocations in a round.
	Fairness *float64 `json:"fairness,omitempty"`
	// Griefing is what the other bidders lose for each credit that a bidder loses when it bids to
	// hurt them. It is the largest such factor among a few ways to bid, and 0 if none of them
	// certainly hurts the others. It is missing if GriefingFree is set.
	Griefing *float64 `json:"griefing,omitempty"`
	// GriefingFree reports that a bidder can hurt the others and lose nothing.
	GriefingFree bool `json:"griefing_free,omitempty"`
}

// MeasuredMarket describes the market that Measure simulates, and how a bidder tries to hurt the
// others there.
func MeasuredMarket() string {
	ways := make([]string, len(hurtful))
	for i, factor := range hurtful {
		ways[i] = strconv.FormatFloat(factor, 'g', -1, 64)
	}
	last := len(ways) - 1
	return fmt.Sprintf("%d bidders with values or costs uniform from 0 to 1, drawn anew in each of %d rounds from seed %d; "+
		"%d units if the mechanism trades several, otherwise 1; a reserve of %v if sellers bid, otherwise none; tickets at %v. "+
		"To hurt the others, a bidder bids %s or %s times its honest bid. %s",
		measuredBidders, measuredRounds, measuredSeed, measuredUnits, measuredReserve, measuredTicket, strings.Join(ways[:last], ", "), ways[last], tabulatedTerms)
}

// Measure returns Mechanisms with their metrics, which are the same in every call. It takes less than a second. It
// fails if ctx ends, or if a mechanism has no simulation.
func Measure(ctx context.Context) ([]Measured, error) {
	list := make([]Measured, len(family))
	for i, mechanism := range Mechanisms() {
		list[i].Mechanism = mechanism
		at := slices.IndexFunc(measurable, func(m market) bool { return m.name == mechanism.Name })
		if at < 0 {
			return nil, fmt.Errorf("measuring %s: this mechanism has no simulation", mechanism.Name)
		}
		s, err := newSessionOf(measuredIn(&measurable[at]), measurable)
		if err != nil {
			return nil, fmt.Errorf("measuring %s: %w", mechanism.Name, err)
		}
		s.undrawn = true
		h, err := s.simulateGriefing(ctx)
		if err != nil {
			return nil, fmt.Errorf("measuring %s: %w", mechanism.Name, err)
		}
		list[i].Fairness = twoDigits(h.fairness.mean)
		if g := h.griefing(); g.free {
			list[i].GriefingFree = true
		} else {
			list[i].Griefing = twoDigits(g.factor)
		}
	}
	return list, nil
}

// measuredIn returns the experiment with which Measure simulates a rule.
func measuredIn(m *market) Experiment {
	e := Experiment{Mechanism: m.name, Distribution: "uniform", Bidders: measuredBidders, Rounds: measuredRounds, Seed: measuredSeed}
	if m.units {
		e.Units = measuredUnits
	}
	switch {
	case m.reverse:
		e.Reserve = measuredReserve
	case m.contest != nil && m.reserve:
		e.Reserve = measuredTicket
	}
	return e
}

// twoDigits rounds to two significant digits. More would be noise, and the last digits of a float
// can differ between processors.
func twoDigits(x float64) *float64 {
	rounded, err := strconv.ParseFloat(strconv.FormatFloat(x, 'g', 2, 64), 64)
	if err != nil {
		panic(err) // FormatFloat writes what ParseFloat reads
	}
	return &rounded
}
