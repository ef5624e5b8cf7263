// Package assurance says how well a result was checked, and whether that is as well as an order asks.
// The front end, both caches, gavel confirm and gavel verify all decide by [Assurance.Meets]; nobody else
// compares verdicts or counts validators. It is pure, because the state machine imports it.
package assurance

import (
	"errors"
	"fmt"
	"slices"
)

// Verdict is what a build's verdict says about its result.
type Verdict uint8

const (
	// Pending means that there is no verdict yet, as for an early or a direct answer.
	Pending Verdict = 0
	// Undecided means that the build ended without a result that stands.
	Undecided Verdict = 1
	// Unsampled means that nobody built the result again.
	Unsampled Verdict = 2
	// NotReproducible means that results differ from run to run, or from machine to machine.
	NotReproducible Verdict = 3
	// Reproduced means that other machines got the same result.
	Reproduced Verdict = 4
)

// Assurance is how well a result was checked. The zero value is the weakest.
type Assurance struct {
	Verdict Verdict
	// Validators is how many machines were drawn to build again; 0 if the build was not sampled.
	Validators int
	// Confirmations is how many machines besides the first got this result.
	Confirmations int
	// Contradictions is the size of the largest group of machines that agree on one other result.
	Contradictions int
	Pool           string
	// Image is the config digest of the image that had the tools, or "" for the workers' own tools.
	Image string
	// Tools name the workers' own tools of each machine that got this result. They are sorted.
	Tools []string
	// Failed says that the command did not succeed, so its files are only what it left behind.
	Failed bool
	// Withdrawn says that a challenge has refuted the result.
	Withdrawn bool
	// Warm says that all machines that got the result had a cache which earlier builds have written.
	Warm bool
}

// Order is how well a reader wants a result checked. The zero value takes any result with a verdict,
// unless it is contradicted or withdrawn.
type Order struct {
	// Provisional also takes a result that has no verdict yet.
	Provisional bool
	// Validators is how many machines must have been drawn to build again. An order that samples has 0.
	Validators int
	// Confirmations, unless 0, takes only a reproduced result that so many further machines got.
	Confirmations int
	// Succeeded refuses what a failed command left.
	Succeeded bool
	// Cold refuses a result that was only built warm.
	Cold bool
	// Pool, unless "", is the pool that must have built the result.
	Pool string
	// Tools, unless nil, name the own tools that workers have now. A result that was built without an
	// image counts only if one of its machines had one of these.
	Tools []string
	// TestsOnce says that tests need no rebuild. See [Order.For].
	TestsOnce bool
	// Fitted says that Validators follows the size of Pool, so other machines may have room for fewer.
	Fitted bool
}

// For returns the order for one action. pool and kind are those that its platform asks for, or empty.
func (o Order) For(test bool, pool, kind string) Order {
	if o.Fitted && (kind != "" || pool != "" && pool != o.Pool) {
		o.Validators = min(o.Validators, 1)
	}
	if test && o.TestsOnce {
		o.Validators = 0
	}
	if pool != "" && pool != o.Pool {
		o.Pool, o.Tools = pool, nil
	}
	return o
}

// Strict is the order of --strict, and of a result that another account gets: the command succeeded,
// another machine got the same files, and one of them built cold.
func Strict() Order { return Order{Confirmations: 1, Succeeded: true, Cold: true} }

// Confirmed is Strict for a command that may have failed. No other run refutes a result that meets it.
func Confirmed() Order { return Order{Confirmations: 1, Cold: true} }

// The errors that Meets wraps. Each is a predicate whose subject is the result.
var (
	ErrWithdrawn       = errors.New("was withdrawn by a challenge")
	ErrContradicted    = errors.New("is contradicted by more machines than confirm it")
	ErrNoVerdict       = errors.New("has no verdict")
	ErrNotRebuilt      = errors.New("was not built again")
	ErrNotReproducible = errors.New("does not reproduce")
	ErrTooFew          = errors.New("was checked by too few machines")
	ErrFailed          = errors.New("comes from a failed command")
	ErrWarm            = errors.New("was only built warm")
	ErrPool            = errors.New("was built in another pool")
	ErrProfile         = errors.New("was built under another sandbox profile than its pool has now")
	ErrTools           = errors.New("was built with tools that no worker has now")
)

// Meets returns nil if the result is checked as well as the order asks. Otherwise the error says what is
// lacking, the gravest first.
func (a Assurance) Meets(o Order) error {
	switch {
	case a.Withdrawn:
		return lacks(ErrWithdrawn, "")
	case a.contradicted():
		return lacks(ErrContradicted, ": %d contradict, %d confirm", a.Contradictions, a.Confirmations)
	case a.Verdict == Undecided, a.Verdict > Reproduced, a.Verdict == Pending && !o.Provisional:
		return lacks(ErrNoVerdict, "")
	case a.Failed && o.Succeeded:
		return lacks(ErrFailed, "")
	case a.Verdict == Unsampled && (o.Validators > 0 || o.Confirmations > 0):
		return lacks(ErrNotRebuilt, "")
	case a.Verdict == NotReproducible && o.Confirmations > 0:
		return lacks(ErrNotReproducible, "")
	case a.Verdict != Pending && a.Validators < o.Validators:
		return lacks(ErrTooFew, ": %d drawn, %d ordered", a.Validators, o.Validators)
	case a.Confirmations < o.Confirmations:
		return lacks(ErrTooFew, ": %d confirm it, %d ordered", a.Confirmations, o.Confirmations)
	case a.Warm && o.Cold:
		return lacks(ErrWarm, "")
	case o.Pool != "" && a.Pool != o.Pool:
		return lacks(ErrPool, ": %q, not %q", a.Pool, o.Pool)
	case o.Tools != nil && a.Image == "" && !slices.ContainsFunc(a.Tools, func(t string) bool { return slices.Contains(o.Tools, t) }):
		return lacks(ErrTools, "")
	}
	return nil
}

// contradicted reports whether more machines contradict the result than confirm it. One machine alone
// contradicts nothing: results that all differ from each other, such as time stamps, are only not reproducible.
func (a Assurance) contradicted() bool {
	return a.Contradictions > 1 && a.Contradictions > a.Confirmations
}

func lacks(what error, format string, args ...any) error {
	return fmt.Errorf("the result %w%s", what, fmt.Sprintf(format, args...))
}

// ReproducedBy says how many machines besides the first got the same bytes. Every report says it in these words.
func ReproducedBy(others int) string {
	if others == 1 {
		return "reproduced by 1 other machine"
	}
	return fmt.Sprintf("reproduced by %d other machines", others)
}
