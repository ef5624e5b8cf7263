package newfarm

import (
	"fmt"

	"gavel/internal/base/plural"
	"gavel/internal/display"
	"gavel/raftfsm/auction"
)

// Shortage returns a warning if the given number of workers is too small for builds with the usual number of
// validators, and otherwise "". The warning states the consequence and the number needed. The workers must belong to
// different operators or, in a private farm, run on different machines.
func (s *Settings) Shortage(workers int) string {
	if s.suffices(workers, display.UsualValidators) {
		return ""
	}
	needed := s.WorkersNeeded()
	party, kind, more := "seller", "a farm with auctions", "make a farm with --workers %d, or one without auctions with --private"
	if s.Private {
		party, kind, more = "worker", "a private farm", "make a farm with --workers %d"
	}
	more = fmt.Sprintf(more, needed)
	for k := display.UsualValidators - 1; k > 0; k-- {
		if s.suffices(workers, k) {
			return fmt.Sprintf("with %s, builds can have at most %d validator, and those that ask for the usual %d are refused: submit with --validators %d, or %s", plural.Of(workers, "worker", "workers"), k, display.UsualValidators, k, more)
		}
	}
	return fmt.Sprintf("this farm lacks %s, so it refuses all builds: %s needs %d workers of different operators, and this one has %d. Admit more (gavel account admit), or %s",
		plural.Count(needed-workers, party), kind, needed, workers, more)
}

// WorkersNeeded returns the smallest number of workers that is enough for builds with the usual number of validators.
func (s *Settings) WorkersNeeded() int {
	needed := 1
	for !s.suffices(needed, display.UsualValidators) {
		needed++
	}
	return needed
}

// suffices reports whether n workers of n different operators are enough for a build with k validators. It applies the
// same rule as the farm.
func (s *Settings) suffices(n, k int) bool {
	if s.Private {
		return n >= 1+k
	}
	p := s.params()
	return n >= 1+k+3 && auction.AcceptableOdds(auction.Colluders(uint64(p.GammaPPM), n-1), k, n-1, uint64(p.PMaxPPM))
}
