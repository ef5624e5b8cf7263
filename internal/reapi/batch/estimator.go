// Package batch decides which queued actions are submitted to the farm next, and which of them are combined into one
// build, called a shift. It does no I/O: the time is an argument, and the caller does the locking and the building. It
// knows only a farm's number of slots, not its machines.
package batch

import (
	"time"

	"gavel/internal/base/caches"
)

const (
	// maxKinds and maxNames limit how many kinds of actions, and how many single actions, the estimator remembers. A large
	// project has some dozens of kinds.
	maxKinds = 10_000
	maxNames = 100_000
	// apartFor is how long an action is built alone, instead of in a batch, after its results differed between workers.
	apartFor = time.Hour
)

// Key identifies an action across runs, even if its inputs change.
type Key struct {
	Kind   string // what its client calls it, such as CppCompile, and its program
	Output string // its first output, which stays when its inputs change
}

// Estimate is how long an action will probably take.
type Estimate struct {
	Adds  time.Duration // to a shift in which others run meanwhile, on average
	Takes time.Duration // itself, at worst
}

// toward returns e moved toward an observed run time, the argument `seen`. The argument `part` is a divisor: with 4,
// the estimate moves a quarter of the way. If the observed run was slower, the field Takes jumps to the observed value
// at once.
func (e Estimate) toward(seen Estimate, part time.Duration) Estimate {
	return Estimate{e.Adds + (seen.Adds-e.Adds)/part, max(seen.Takes, e.Takes-(e.Takes-seen.Takes)/part)}
}

// Estimator remembers how long actions took.
type Estimator struct {
	kinds caches.LRU[string, Estimate]
	names caches.LRU[Key, Estimate]
	apart caches.LRU[Key, time.Time]
}

// NewEstimator returns an Estimator without any recorded runs.
func NewEstimator() *Estimator {
	e := new(Estimator)
	e.kinds = caches.NewUnlockedLRU[string, Estimate](maxKinds, nil)
	e.names = caches.NewUnlockedLRU[Key, Estimate](maxNames, nil)
	e.apart = caches.NewUnlockedLRU[Key, time.Time](maxNames, nil)
	return e
}

// Learn notes how long an action took.
func (e *Estimator) Learn(k Key, seen Estimate) {
	kind, name := seen, seen
	if was, ok := e.kinds.Get(k.Kind); ok {
		kind = was.toward(seen, 8)
	}
	if was, ok := e.names.Get(k); ok {
		name = was.toward(seen, 2)
	}
	e.kinds.Add(k.Kind, kind)
	e.names.Add(k, name)
}

// Avoid makes an action be built alone for some time, instead of in a batch. Call it for an action whose results differ
// between runs.
func (e *Estimator) Avoid(k Key, now time.Time) { e.apart.Add(k, now.Add(apartFor)) }

// Expect estimates an action's run time from its own earlier runs, or else from runs of actions of the same kind, such
// as CppCompile. For an action that was recently passed to Avoid, it returns a time so long that the action is never
// batched with others.
func (e *Estimator) Expect(k Key, now time.Time) (_ Estimate, known bool) {
	if until, ok := e.apart.Peek(k); ok && now.Before(until) {
		return Estimate{apartFor, apartFor}, true
	}
	if own, ok := e.names.Peek(k); ok {
		return own, true
	}
	return e.kinds.Peek(k.Kind)
}
