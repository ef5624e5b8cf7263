package sim

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// payroll compares what the sellers earn with the costs that they have stated.
type payroll struct {
	earned map[*seller]escrow.Credits // less fines
	runs   int
	losses map[string]int // the runs that earn less than their cost, by cause
}

// costOf returns a seller's stated cost for a time on some processors.
func (s *seller) costOf(processors int, d time.Duration) escrow.Credits {
	return s.rate * escrow.Credits(processors) * escrow.Credits(d.Milliseconds()) / 1000
}

// countPay adds a settled build to the payroll. A seller's runs in one build count as one.
func (w *week) countPay(c chore, b *build.Build) {
	for _, s := range w.sellers {
		pay := earnedBy(b, s)
		w.pay.earned[s] += pay
		first := slices.IndexFunc(b.Attempts, func(a build.Attempt) bool { return a.Worker == s.signer.ID })
		if first < 0 || s.trouble == tooSlow {
			continue
		}
		w.pay.runs++
		if pay < s.costOf(c.processors, ranFor(b, s)) {
			w.pay.losses[w.causeOfLoss(s, c, b, &b.Attempts[first])]++
		}
	}
}

// earnedBy returns what a settled build has paid a seller, less her fines.
func earnedBy(b *build.Build, s *seller) (pay escrow.Credits) {
	for _, t := range b.Transfers {
		if t.To == s.signer.ID {
			pay += t.Amount
		}
		if t.From == s.signer.ID {
			pay -= t.Amount
		}
	}
	return pay
}

// ranFor returns the time of a seller's runs in a settled build.
func ranFor(b *build.Build, s *seller) (ran time.Duration) {
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.Worker == s.signer.ID {
			ran += time.Duration(a.Opening.Work.Millis) * time.Millisecond
		}
	}
	return ran
}

// causeOfLoss says why the run a has earned less than its cost.
func (w *week) causeOfLoss(s *seller, c chore, b *build.Build, a *build.Attempt) string {
	role := "a validator"
	if a == b.Builder() {
		role = "a builder"
	}
	ran := time.Duration(a.Opening.Work.Millis) * time.Millisecond
	alone := inSeconds(c.work.Seconds() / s.speed)
	switch {
	case a.State != build.AttemptOpened || a.Opening.Summary.Status.ResourceLimit():
		return role + " did not finish"
	case w.pool == poolMarket && role == "a validator" && !b.Rules.Has(build.RuleSpotRate):
		return "a validator had only the flat fee"
	case b.Cost() >= b.Terms.Budget-escrow.One/1000:
		return "the budget was spent"
	case ran > alone+alone/10:
		return role + " shared its processors"
	case alone > c.usualTime():
		return role + " is slower than the middle machine"
	case role == "a validator":
		return "a validator was slower than the other two parties"
	}
	return "a builder's price was too low"
}

// payReport has a line for each seller, and the causes of the runs that are a loss.
func (w *week) payReport() string {
	var out strings.Builder
	for _, s := range w.sellers {
		fmt.Fprintf(&out, "\n%s, %d processors of speed %.2f at %v%s: earns %.1f for a cost of %.1f", s.name, s.processors, s.speed, s.rate, s.trouble.suffix(),
			inCredits(w.pay.earned[s]), inCredits(s.statedCost()))
	}
	losses := 0
	for _, cause := range slices.Sorted(maps.Keys(w.pay.losses)) {
		losses += w.pay.losses[cause]
		fmt.Fprintf(&out, "\n%d runs are a loss, because %s", w.pay.losses[cause], cause)
	}
	fmt.Fprintf(&out, "\n%d of %d runs are a loss (%.1f %%)", losses, w.pay.runs, 100*float64(losses)/float64(w.pay.runs))
	return out.String()
}

func inCredits(c escrow.Credits) float64 { return float64(c) / float64(escrow.One) }

// mustEarnCost reports whether a seller's speed is ordinary. A pool pays for the time of the other parties, so it covers
// the cost of each machine that is as fast as the middle one.
func (s *seller) mustEarnCost() bool { return math.Sqrt(spread)/s.speed < 1.01 }

// checkPay demands that each seller of ordinary speed earns her stated cost.
func (w *week) checkPay(t *testing.T) {
	if w.pool == poolHouse {
		return
	}
	t.Log(w.payReport())
	for _, s := range w.sellers {
		if earned, cost := w.pay.earned[s], s.statedCost(); earned < cost && s.mustEarnCost() {
			t.Errorf("%s earns %v, and its running time costs it %v", s.name, earned, cost)
		}
	}
}
