// Package requirement defines what every check of a file demands, and how a check ends. The full bar is a farm that the reader
// has named, steps that succeeded, two more machines for each step, and no unexplained input. The package holds only
// these values: package stepdemands applies them to a step.
package requirement

import (
	"strconv"

	"gavel/internal/base/plural"
)

const (
	// DefaultValidators is how many machines besides the builder must vouch for each step.
	DefaultValidators = 2
	// NoValidators is the value of Bar.Validators that accepts a step that only its builder ran.
	NoValidators = -1
)

// Bar is what a reader demands of the evidence. The zero value is the full bar.
type Bar struct {
	// Lax accepts any genuine evidence, from any farm. It demands a count only if Validators is above 0.
	Lax bool
	// Validators is how many machines besides the builder must vouch for each step. 0 means DefaultValidators.
	Validators int
}

// Typed returns the value of Bar.Validators for a number that a reader has given, for whom 0 means none.
func Typed(validators int) int {
	if validators == 0 {
		return NoValidators
	}
	return validators
}

// Demanded returns how many machines besides the builder must vouch for each step.
func (b Bar) Demanded() int {
	if b.Validators == 0 && !b.Lax {
		return DefaultValidators
	}
	return max(0, b.Validators)
}

// Counts reports whether the check rests on a count of machines. Such a check also needs a named farm, complete
// evidence and explained inputs, because a forger could fake any count without them.
func (b Bar) Counts() bool { return !b.Lax || b.Validators > 0 }

// Lowered says how the reader has lowered the bar, as a caveat for a report's first line. It is empty for the full bar.
func (b Bar) Lowered() string {
	switch n := b.Demanded(); {
	case b.Lax:
		return "you have turned --strict off"
	case n == 0:
		return "you accept one machine"
	case n < DefaultValidators:
		return "you demand only " + plural.Count(n, "validator")
	}
	return ""
}

// ConfirmCommand returns the command that builds the steps of a file again until they meet the bar.
func (b Bar) ConfirmCommand() string {
	if b.Demanded() > DefaultValidators {
		return "gavel confirm FILE --validators " + strconv.Itoa(b.Validators)
	}
	return "gavel confirm FILE"
}

// Verdict is the result of a check. The JSON of every check has it as "verdict".
type Verdict string

const (
	// Verified says that the evidence meets the reader's bar.
	Verified Verdict = "verified"
	// Unconfirmed says that the evidence is genuine, but too little. A lower bar would accept it.
	Unconfirmed Verdict = "unconfirmed"
	// Failed says that something is wrong, such as a changed file, a withdrawn result or a failed command.
	Failed Verdict = "failed"
)

// Status returns the exit status of a check with this verdict. The numbers mean the same as those of gavel submit.
func (v Verdict) Status() int {
	switch v {
	case Verified:
		return 0
	case Unconfirmed:
		return 3
	}
	return 1
}
