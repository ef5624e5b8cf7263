// Package batch decides which waiting actions go to the farm next, and which of them share a shift. It is pure:
// time is an argument, and the caller does the locking and the building. Nothing in it knows how many machines a
// farm has, only how many slots.
package batch

import (
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

const (
	// maxKinds and maxNames bound what the estimator remembers. A large project has some dozens of kinds.
	maxKinds = 10_000
	maxNames = 100_000
	// apartFor is how long an action is built alone after results that differed.
	apartFor = time.Hour
)

// Key is what an action has in common with earlier ones.
type Key struct {
	Kind   string // what its client calls it, such as CppCompile, and its program
	Output string // its first output, which stays when its inputs change
}

// Estimate is how long an action will probably take.
type Estimate struct {
	Adds  time.Duration // to a shift in which others run meanwhile, on average
	Takes time.Duration // itself, at worst
}

// toward moves an estimate a part of the way to an observation. A slower run counts in full at once.
func (e Estimate) toward(seen Estimate, part time.Duration) Estimate {
	return Estimate{e.Adds + (seen.Adds-e.Adds)/part, max(seen.Takes, e.Takes-(e.Takes-seen.Takes)/part)}
}

// Estimator remembers how long actions took.
type Estimator struct {
	kinds *simplelru.LRU[string, Estimate]
	names *simplelru.LRU[Key, Estimate]
	apart *simplelru.LRU[Key, time.Time]
}

// NewEstimator makes an estimator that knows nothing.
func NewEstimator() *Estimator {
	e := new(Estimator) // the caches fail only without a size
	e.kinds, _ = simplelru.NewLRU[string, Estimate](maxKinds, nil)
	e.names, _ = simplelru.NewLRU[Key, Estimate](maxNames, nil)
	e.apart, _ = simplelru.NewLRU[Key, time.Time](maxNames, nil)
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

// Avoid keeps an action out of shifts for some time, because its results differ.
func (e *Estimator) Avoid(k Key, now time.Time) { e.apart.Add(k, now.Add(apartFor)) }

// Expect returns the estimate of an action by its own earlier runs, or else by those of its kind. An action that
// is avoided takes longer than any shift.
func (e *Estimator) Expect(k Key, now time.Time) (_ Estimate, known bool) {
	if until, ok := e.apart.Peek(k); ok && now.Before(until) {
		return Estimate{apartFor, apartFor}, true
	}
	if own, ok := e.names.Peek(k); ok {
		return own, true
	}
	return e.kinds.Peek(k.Kind)
}
