package lab

import "math"

// distribution draws values by its quantile function.
type distribution struct {
	name     string
	quantile func(u float64) float64 // of u in [0, 1)
}

// distributions lists the distributions of values. Each must have a finite variance, which confidence intervals need.
var distributions = []distribution{
	{"uniform", func(u float64) float64 { return u }},                                           // on [0, 1]
	{"exponential", func(u float64) float64 { return -math.Log1p(-u) }},                         // of mean 1
	{"lognormal", func(u float64) float64 { return math.Exp(math.Sqrt2 * math.Erfinv(2*u-1)) }}, // of median 1, σ = 1
	{"pareto", func(u float64) float64 { return math.Pow(1-u, -1.0/3) }},                        // from 1, with shape 3
}

// Distributions returns the names of the distributions of values: uniform on [0, 1], exponential
// of mean 1, lognormal of median 1 and σ = 1, Pareto from 1 with shape 3.
func Distributions() []string {
	names := make([]string, len(distributions))
	for i := range distributions {
		names[i] = distributions[i].name
	}
	return names
}

// value returns the distribution's value at quantile u, rounded to whole micro-credits and at least one.
func (d *distribution) value(u float64) float64 {
	return math.Max(1, math.Round(d.quantile(u)/MinAmount)) * MinAmount
}

// shading is a table of the symmetric equilibrium bids of a sealed first-price auction, indexed by the quantile u of
// the value v. The bid is β(v) = E[max(Y, r) | Y ≤ v], where Y is the highest of the other bidders' values and r is
// the reserve (Krishna, Auction Theory, 2.3).
type shading struct {
	reserve float64
	bids    []float64
}

const (
	shadingNodes  = 512 // of the table
	shadingPoints = 256 // of each integral
)

// newShading computes the table for a number of other bidders. It has more nodes near u = 1, where
// values of long-tailed distributions are far apart.
func newShading(d *distribution, others int, reserve float64) *shading {
	s := &shading{reserve: reserve, bids: make([]float64, shadingNodes+1)}
	var points [shadingPoints]float64 // Y's quantile t, given Y ≤ v, is the value's u·t^(1/others)
	for j := range points {
		points[j] = math.Pow((float64(j)+0.5)/shadingPoints, 1/float64(others))
	}
	for k := range s.bids {
		left, sum := 1-float64(k)/shadingNodes, 0.0
		for _, p := range points {
			highest := reserve
			if others > 0 {
				highest = d.quantile((1 - left*left) * p)
			}
			sum += math.Max(highest, reserve)
		}
		s.bids[k] = sum / shadingPoints
	}
	return s
}

// bid returns β(v) for the v at quantile u. Below the reserve the bid does not matter.
func (s *shading) bid(v, u float64) float64 {
	if v < s.reserve {
		return 0
	}
	k := (1 - math.Sqrt(1-u)) * shadingNodes
	i := min(int(k), shadingNodes-1)
	return math.Min(v, s.bids[i]+(k-float64(i))*(s.bids[i+1]-s.bids[i]))
}
