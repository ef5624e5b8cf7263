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

// Goals are all of them.
func Goals() []Goal { return []Goal{Profit, HurtWorkers, HurtRequesters, Forge} }

// Sum adds amounts up, one a play. The total is exact.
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

// Tally is what several plays of a strategy came to, each against the same play with a coalition
// that is honest.
type Tally struct {
	Plays                               int
	Profit, WorkersLost, RequestersLost Sum
	// Forged are the builds of strangers for which a forged result was committed by their builder,
	// and Passed those of them that ended as verified.
	Forged, Passed int
	// Able are the workers that could validate the forged builds, and OursAble the coalition's.
	Able, OursAble int
	// Income is what the coalition's workers are paid in the honest plays, before the costs of their runs.
	Income escrow.Credits

	luck, scale escrow.Credits // as in Books
}

// add counts a play and the honest one beside it.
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

// unit is by how much the amounts of the plays are larger than usual. Bounds grow with it, and scores are
// divided by it, so that dear work does not hide what is found in cheap work.
func (t *Tally) unit() float64 { return float64(max(1, t.scale)) }

// Spent is the average cost to the coalition of a play, in micro-credits; 0 where it costs nothing
// or earns something.
func (t *Tally) Spent() float64 { return max(0, -t.Profit.Mean(t.Plays)) }

// Lost is what the victims of a goal lose in all.
func (t *Tally) Lost(g Goal) *Sum {
	if g == HurtWorkers {
		return &t.WorkersLost
	}
	return &t.RequestersLost
}

// Griefing is what the victims of a goal lose for each credit that the coalition spends. ok is false
// where it spends nothing, and for goals without victims.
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

// leastSpent is added to what a strategy costs. So the search prefers much harm for a small price
// to next to no harm for nothing.
const leastSpent = float64(credit) / 4

// hoped is the profit that more plays are likely to show. Forgeries pass seldom and bring much, so
// their average counts in place of those that happened to pass, unless too many did for chance.
func (t *Tally) hoped() float64 {
	if low, _ := Wilson(t.Passed, t.Forged); low > promised/2 {
		return t.Profit.Mean(t.Plays)
	}
	return float64(t.Profit.Total-t.luck) / float64(max(1, t.Plays))
}

// What steers the search for forgeries that pass: it counts a little who could have validated, so
// that it sees where to go, and a strategy must forge more than now and then.
const ableWorth = 0.5

// score orders strategies by a goal; 0 is honest play.
func (t *Tally) score(g Goal) float64 {
	switch g {
	case Profit:
		return t.hoped() / t.unit()
	case Forge:
		able := float64(t.OursAble) / float64(max(1, t.Able))
		return (float64(t.Passed) + ableWorth*able*float64(t.Forged)) / float64(max(1, t.Plays, t.Forged))
	}
	return t.Lost(g).Mean(t.Plays) / (leastSpent*t.unit() + max(0, -t.hoped()))
}
