// Package assurance says how well a result was checked, and whether that meets a reader's requirement. The front end, both caches, gavel
// confirm and gavel verify all decide by [Assurance.Meets]. No other code compares verdicts or counts validators. The package must stay
// deterministic and free of I/O, because the Raft state machine imports it.
package assurance

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Verdict says what checking a result has shown, for example that other machines reproduced it, or that nobody built it
// again.
type Verdict uint8

const (
	// Pending means that there is no verdict yet, as for a provisional answer to Bazel.
	Pending Verdict = 0
	// Undecided means that the build ended without an accepted result.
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
	// Validators is how many machines were drawn to rebuild the action. It is 0 if the build was not sampled.
	Validators int
	// Confirmations is how many machines besides the first got this result.
	Confirmations int
	// Contradictions is the size of the largest group of machines that agree on one other result.
	Contradictions int
	Pool           string
	// Image is the config digest of the image that the build ran in, or "" if the build used the workers' own tools.
	Image string
	// Tools is a sorted list that identifies the installed tools of each machine that got this result.
	Tools []string
	// Failed says that the command did not succeed, so its output files may be incomplete.
	Failed bool
	// Withdrawn says that a challenge has refuted the result.
	Withdrawn bool
	// Warm says that every machine that got the result used a cache from earlier builds.
	Warm bool
	// Draw describes the set of parties from which the validators were drawn.
	Draw Draw
	// Count is the number of machines and operators that vouch for the result. It is set only after the build's evidence
	// has been checked.
	Count Count
}

// Narrowed reports whether the validators were drawn from so few parties that the builder's accomplices had an
// unacceptable chance of being drawn. See [Draw.Narrowed].
func (a Assurance) Narrowed() bool { return a.Draw.Narrowed(a.Confirmations) }

// Order is a reader's requirement for how well a result must be checked. The zero value accepts any result with a
// verdict, unless the result is contradicted or withdrawn.
type Order struct {
	// Provisional also accepts a result that has no verdict yet.
	Provisional bool
	// Validators is how many machines must have been drawn to rebuild the action. If it is 0, a build that sampling skipped is accepted.
	Validators int
	// Confirmations is how many machines besides the first must have reproduced the result.
	Confirmations int
	// Counted is the value of the flag --validators. The result's Count must have at least this many parties besides the
	// first.
	Counted int
	// Succeeded requires that the command succeeded.
	Succeeded bool
	// Cold requires that at least one machine got the result without using a cache from earlier builds.
	Cold bool
	// Unchosen refuses a result whose validators the builder may have chosen. See [Assurance.Narrowed].
	Unchosen bool
	// Pool, unless "", is the pool that must have built the result.
	Pool string
	// Tools, unless nil, identify the tools that are installed on the workers now. A result that was built without an
	// image counts only if one of its machines had such tools.
	Tools []string
	// TestsOnce is true if an action that is a test needs no validators. [Order.For] then sets Validators to 0 for such an
	// action.
	TestsOnce bool
	// Fitted is true if the field Validators was chosen to suit the number of workers in the field Pool. An action that
	// asks for another pool, or for one kind of machine, may have fewer workers available. If Fitted is true, [Order.For]
	// requires at most one validator for such an action.
	Fitted bool
}

// For returns the requirement for one action. pool and kind come from the action's platform, and may be empty.
func (o Order) For(test bool, pool, kind string) Order {
	assigned := kind != "" && strings.Count(kind, "/") != 1 // an architecture alone, such as linux/amd64, is the whole pool
	if o.Fitted && (assigned || pool != "" && pool != o.Pool) {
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

// Strict returns the requirement of --strict, which also applies before a result is shared with another account. The
// command must have succeeded, and a second machine must have got the same files. One of the machines must have built
// without a cache from earlier builds. The draw of validators must not be narrowed (see [Assurance.Narrowed]).
func Strict() Order { return Order{Confirmations: 1, Succeeded: true, Cold: true, Unchosen: true} }

// Confirmed returns the requirement that a second machine got the same result, whether or not the command succeeded.
// Otherwise it equals [Strict]. A result that meets this requirement cannot be refuted by another run.
func Confirmed() Order { return Order{Confirmations: 1, Cold: true, Unchosen: true} }

// Counting returns a copy of o with Counted set to validators, the value of the flag --validators.
func (o Order) Counting(validators int) Order {
	o.Counted = validators
	return o
}

// Meets wraps these errors. Each text completes a sentence that begins with "the result".
var (
	ErrWithdrawn       = errors.New("was withdrawn by a challenge")
	ErrContradicted    = errors.New("is contradicted by more machines than confirm it")
	ErrNoVerdict       = errors.New("has no verdict")
	ErrNotRebuilt      = errors.New("was not built again")
	ErrNotReproducible = errors.New("does not reproduce")
	ErrTooFew          = errors.New("was checked by too few machines")
	ErrNarrowed        = errors.New("may have been checked only by its builder's accomplices")
	ErrFailed          = errors.New("comes from a failed command")
	ErrWarm            = errors.New("was only built warm")
	ErrPool            = errors.New("was built in another pool")
	ErrProfile         = errors.New("was built under a sandbox profile that its pool no longer has")
	ErrTools           = errors.New("was built with tools that no worker has now")
)

// Meets returns nil if the result meets the requirement. Otherwise the error names the most serious shortfall.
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
		return lacks(ErrTooFew, ": %d drawn, %d required", a.Validators, o.Validators)
	case a.Confirmations < o.Confirmations:
		return lacks(ErrTooFew, ": %d confirm it, %d required", a.Confirmations, o.Confirmations)
	case o.Unchosen && a.Narrowed():
		return lacks(ErrNarrowed, ": %s", a.Draw.Describe())
	case a.Warm && o.Cold:
		return lacks(ErrWarm, "")
	case o.Pool != "" && a.Pool != o.Pool:
		return lacks(ErrPool, ": %q, not %q", a.Pool, o.Pool)
	case o.Tools != nil && a.Image == "" && !slices.ContainsFunc(a.Tools, func(t string) bool { return slices.Contains(o.Tools, t) }):
		return lacks(ErrTools, "")
	}
	return a.Count.Demand(o.Counted)
}

// contradicted reports whether more machines contradict the result than confirm it. A contradiction needs two machines
// that agree. If all results differ, as with time stamps, the build is merely not reproducible.
func (a Assurance) contradicted() bool {
	return a.Contradictions > 1 && a.Contradictions > a.Confirmations
}

func lacks(what error, format string, args ...any) error {
	return fmt.Errorf("the result %w%s", what, fmt.Sprintf(format, args...))
}

// ReproducedBy returns the phrase "reproduced by N other workers", so that all reports use the same words. It does not say
// machines, because several workers may share one.
func ReproducedBy(others int) string {
	if others == 1 {
		return "reproduced by 1 other worker"
	}
	return fmt.Sprintf("reproduced by %d other workers", others)
}
