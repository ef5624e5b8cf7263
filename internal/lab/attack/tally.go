package attack

import (
	"math"

	"gavel/raftfsm/escrow"
)

// Goal is something that a coalition may want.
type Goal uint8

// The goals of a search.
const (
	Profit         Goal = iota // credits more than by honest play
	HurtWorkers                // honest workers lose much for each credit that the coalition spends
	HurtRequesters             // the same of honest requesters
	Forge                      // forged results pass as verified
	numGoals
)

func (g Goal) String() string {
	return [...]string{"profit", "hurt-workers", "hurt-requesters", "forge"}[g]
}

// Goals returns all goals.
func Goals() []Goal { return []Goal{Profit, HurtWorkers, HurtRequesters, Forge} }

// Sum accumulates one amount per play, for a mean and its confidence interval. The total is exact.
type Sum struct {
	Total   escrow.Credits
	squares float64
}

func (s *Sum) add(x escrow.Credits) {
	s.Total += x
	s.squares += float64(x) * float64(x)
}

// Mean is the average of n plays, in micro-credits.
func (s *Sum) Mean(n int) float64 { return float64(s.Total) / float64(max(1, n)) }

// Err is half the width of the mean's 95 % confidence interval.
func (s *Sum) Err(n int) float64 {
	if n < 2 {
		return 0
	}
	m := s.Mean(n)
	variance := max(0, s.squares/float64(n)-m*m) * float64(n) / float64(n-1)
	return z95 * math.Sqrt(variance/float64(n))
}

const z95 = 1.959964

// Tally accumulates the results of several plays of a strategy. Each play is compared with the same play by an honest
// coalition.
type Tally struct {
	Plays                               int
	Profit, WorkersLost, RequestersLost Sum
	// Forged counts the honest requesters' builds whose builder committed a forged result. Passed counts the forged builds
	// that ended as verified.
	Forged, Passed int
	// Able counts the workers that were eligible to validate the forged builds. OursAble counts the coalition's workers
	// among them.
	Able, OursAble int
	// Income is what the coalition's workers are paid in the honest plays, before the costs of their runs.
	Income escrow.Credits

	luck, scale escrow.Credits // as in Books
}

// add records one play, as its difference from the honest play with the same draws.
func (t *Tally) add(played, honest *Books) {
	t.Plays++
	t.luck += played.luck
	t.Income += honest.income
	t.scale = played.scale
	t.Profit.add(played.coalition() - honest.coalition())
	t.WorkersLost.add(honest.labour() - played.labour())
	t.RequestersLost.add(honest.demand() - played.demand())
	t.Forged += played.Forged
	t.Passed += played.Passed
	t.Able += played.Able
	t.OursAble += played.OursAble
}

// join adds the plays of another tally.
func (t *Tally) join(o *Tally) {
	t.Plays += o.Plays
	t.luck += o.luck
	t.Income += o.Income
	t.scale = max(t.scale, o.scale)
	for _, p := range [][2]*Sum{{&t.Profit, &o.Profit}, {&t.WorkersLost, &o.WorkersLost}, {&t.RequestersLost, &o.RequestersLost}} {
		p[0].Total += p[1].Total
		p[0].squares += p[1].squares
	}
	t.Forged += o.Forged
	t.Passed += o.Passed
	t.Able += o.Able
	t.OursAble += o.OursAble
}

// unit returns the factor by which prices in the simulated runs exceed those of the default workload. It is at least 1.
//
// The tolerances for profit and harm are multiplied by it, and scores are divided by it. Otherwise findings with
// expensive builds would hide those with cheap builds.
func (t *Tally) unit() float64 { return float64(max(1, t.scale)) }

// Spent returns the coalition's average loss per play in micro-credits, or 0 if it loses nothing.
func (t *Tally) Spent() float64 { return max(0, -t.Profit.Mean(t.Plays)) }

// Lost returns the total loss of a goal's victims: the honest workers for HurtWorkers, and otherwise the honest
// requesters.
func (t *Tally) Lost(g Goal) *Sum {
	if g == HurtWorkers {
		return &t.WorkersLost
	}
	return &t.RequestersLost
}

// Griefing returns how much a goal's victims lose for each credit that the coalition spends. ok is false if the
// coalition spends nothing, or the goal has no victims.
func (t *Tally) Griefing(g Goal) (factor float64, ok bool) {
	spent := t.Spent()
	if spent == 0 || g != HurtWorkers && g != HurtRequesters {
		return 0, false
	}
	return t.Lost(g).Mean(t.Plays) / spent, true
}

// Wilson is the 95 % confidence interval of a probability after n trials (Wilson, J. Am. Stat.
// Assoc. 1927).
func Wilson(hits, n int) (low, high float64) {
	if n == 0 {
		return 0, 1
	}
	p, size := float64(hits)/float64(n), float64(n)
	middle := p + z95*z95/(2*size)
	half := z95 * math.Sqrt(p*(1-p)/size+z95*z95/(4*size*size))
	whole := 1 + z95*z95/size
	return max(0, (middle-half)/whole), min(1, (middle+half)/whole)
}

// leastSpent is added to a strategy's cost when its harm is scored. So the search prefers great harm at a small cost to
// negligible harm at no cost.
const leastSpent = float64(credit) / 4

// expectedProfit estimates the strategy's profit per simulated run, with the luck of the draws removed.
//
// A forgery seldom passes but then gains much, so a few runs can mislead. Forgeries therefore count with their expected
// gain, and not their actual one. If more have passed than chance explains, the actual gain is used.
func (t *Tally) expectedProfit() float64 {
	if low, _ := Wilson(t.Passed, t.Forged); low > promised/2 {
		return t.Profit.Mean(t.Plays)
	}
	return float64(t.Profit.Total-t.luck) / float64(max(1, t.Plays))
}

// ableWorth is a weight in the score of a strategy whose goal is Forge. It applies to the share of the eligible
// validators that belong to the colluding operators. That share guides the search while no forgery has passed yet. The
// score also favours strategies that forge often.
const ableWorth = 0.5

// score rates a strategy for a goal. Higher is better for the coalition, and honest play scores 0.
func (t *Tally) score(g Goal) float64 {
	switch g {
	case Profit:
		return t.expectedProfit() / t.unit()
	case Forge:
		able := float64(t.OursAble) / float64(max(1, t.Able))
		return (float64(t.Passed) + ableWorth*able*float64(t.Forged)) / float64(max(1, t.Plays, t.Forged))
	}
	return t.Lost(g).Mean(t.Plays) / (leastSpent*t.unit() + max(0, -t.expectedProfit()))
}
