package cases

import (
	"math"
	"strings"

	"gavel/internal/lab"
	"gavel/raftfsm/wire"
)

// requiredFloat returns *x, or a refusal if x is nil.
func requiredFloat(x *float64, name string) (float64, error) {
	if x == nil {
		return 0, refuse("malformed", "%s is missing: want a number", name)
	}
	return *x, nil
}

// otherwise returns *x, or the default `by` if x is nil.
func otherwise(x *float64, by float64) float64 {
	if x == nil {
		return by
	}
	return *x
}

// either returns the value of a field that has two names, or the default `by` if neither is set. It refuses a case that
// sets both.
func either(x *float64, name string, y *float64, alias string, by float64) (float64, error) {
	if x != nil && y != nil {
		return 0, refuse("duplicate", "%s and %s mean the same: give only one", name, alias)
	}
	return otherwise(x, otherwise(y, by)), nil
}

// finite refuses a result with infinite or undefined numbers.
func finite(r Result) (Result, error) {
	for _, field := range wire.SortedKeys(r, compareText) {
		list, isList := r[field].([]float64)
		if x, ok := r[field].(float64); ok {
			list = []float64{x}
		}
		for _, x := range list {
			if math.IsNaN(x) || math.IsInf(x, 0) {
				return nil, refuse("overflow", "%s is too large for a float: want smaller numbers", field)
			}
		}
		if isList && list == nil {
			r[field] = []float64{}
		}
	}
	return r, nil
}

// labPool returns one participant's share of a prize that is divided in proportion to each participant's contribution
// (improvement). By default the prize is 100,000, all contributions sum to 10, and the participant's is 0.01. These
// numbers are the example in the document from which the model comes.
func labPool(c *Case) (Result, error) {
	pool, err := either(c.Pool, "pool", c.Reserved, "reserved", 100_000)
	if err != nil {
		return nil, err
	}
	own, err := either(c.Own, "own", c.Improvement, "improvement", 0.01)
	if err != nil {
		return nil, err
	}
	share, err := lab.PoolShare(pool, otherwise(c.Improvements, 10), own)
	if err != nil {
		return nil, err
	}
	return finite(Result{"share": share})
}

// labCandle returns the chance to win and the expected gain of a bid in a candle auction, in the model lab.Candle. If
// the case gives no alpha, it uses the one that lab.Candle.Document recommends.
func labCandle(c *Case) (Result, error) {
	v, err := requiredFloat(c.V, "V")
	if err != nil {
		return nil, err
	}
	rival, err := requiredFloat(c.VMax, "Vmax")
	if err != nil {
		return nil, err
	}
	candle := lab.Candle{Bidders: c.Many, Value: v, Rival: rival}
	if err := candle.Validate(); err != nil {
		return nil, err
	}
	document := candle.Document()
	alpha := otherwise(c.Alpha, document)
	if least := 1 / float64(c.Many+1); !(alpha >= least && alpha <= 1) {
		return nil, refuse("out-of-range", "alpha is %v: want a number from 1/(n+1) = %v to 1", alpha, least)
	}
	best, maximum := candle.Best()
	return finite(Result{"pr": candle.Chance(alpha), "eu": candle.Utility(alpha), "alpha_document": document, "alpha_best": best, "eu_best": maximum})
}

// labTullock returns the shares for bids, or the contest's equilibrium for values. The default
// alpha is 1.
func labTullock(c *Case) (Result, error) {
	if c.Bids == nil && c.Values != nil {
		return labSolve(c)
	}
	shares, err := lab.Shares(c.Bids, otherwise(c.Alpha, 1))
	if err != nil {
		return nil, err
	}
	return finite(Result{"allocations": shares})
}

// labCollusion returns the utilities of bidders who agree to bid almost nothing.
func labCollusion(c *Case) (Result, error) {
	eps, err := requiredFloat(c.Eps, "eps")
	if err != nil {
		return nil, err
	}
	utilities, err := lab.Collude(c.Values, eps)
	if err != nil {
		return nil, err
	}
	return finite(Result{"utilities": utilities})
}

// equilibria returns the names of the case rules that compute an auction's equilibrium from the buyers' values alone.
// Each name is "lab-" followed by the name of a mechanism in package lab. lab-tullock is not among them: it has a
// solver of its own, because it also accepts bids.
func equilibria() []string {
	var names []string
	for _, m := range lab.Mechanisms() {
		if rule := labPrefix + m.Name; m.Solvable && !m.Reverse && rule != "lab-tullock" {
			names = append(names, rule)
		}
	}
	return names
}

// labPrefix is the prefix of the laboratory's rules.
const labPrefix = "lab-"

// labSolve returns a mechanism's equilibrium.
func labSolve(c *Case) (Result, error) {
	if c.Alpha != nil && !(*c.Alpha > 0) { // for the laboratory, 0 means the default
		return nil, refuse("out-of-range", "alpha is %v: want more than 0", *c.Alpha)
	}
	g := lab.Game{Values: c.Values, Alpha: otherwise(c.Alpha, 1)}
	o, err := lab.Solve(strings.TrimPrefix(c.Rule, labPrefix), g)
	if err != nil {
		return nil, err
	}
	r := Result{
		"bids": o.Bids, "allocations": o.Allocations, "payments": o.Payments, "utilities": o.Utilities,
		"revenue": o.Revenue, "efficiency": o.Efficiency, "fairness": o.Fairness, "gini": o.Gini, "entropy": o.Entropy,
		"pure_equilibrium": o.Pure, "sybil_proof": o.SybilProof,
	}
	if o.Note != "" {
		r["note"] = o.Note
	}
	return finite(r)
}
