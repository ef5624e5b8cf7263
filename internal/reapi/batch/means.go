package batch

import (
	"time"

	"gavel/internal/base/caches"
)

const (
	// kindRuns and nameRuns say how many runs count equally in a mean run time. kindRuns applies to a kind of action, such
	// as CppCompile, and nameRuns to a single action. After that many runs, the mean becomes a moving average that favours
	// newer runs.
	kindRuns = 64
	nameRuns = 4
	// fewRuns is how often actions of one kind, such as CppCompile, must have run before their mean run time is trusted for
	// a new action of that kind.
	fewRuns = 4
	// cheap is the run time below which an action's time need not be known exactly. For such a short action, paying for a
	// wrongly declared time costs less than having validators measure the true time.
	cheap = 100 * time.Millisecond
	// trustedFor and comparedFor tune the factor that corrects the run times that a builder reports. The factor compares
	// the builder's times with its validators' times. Every builder starts as if it had reported the duration trustedFor
	// correctly, so that one short run hardly changes its factor. When the compared times add up to comparedFor, they are
	// halved, so that older runs count less.
	trustedFor  = time.Second
	comparedFor = 10 * time.Minute
	maxBuilders = 10_000
)

// mean is the average run time of some runs, with their mean absolute deviation.
type mean struct {
	took, spread time.Duration
	runs         int
	recalled     bool // an earlier process has measured all runs
}

func (m mean) with(took time.Duration, maximum int) mean {
	if m.runs = min(m.runs+1, maximum); m.runs > 1 {
		m.spread += ((took - m.took).Abs() - m.spread) / time.Duration(m.runs-1)
	}
	m.recalled = false
	m.took += (took - m.took) / time.Duration(m.runs)
	return m
}

// reports sums the run times of a builder's validated builds, as the builder reported them and as the other machines
// did.
type reports struct{ own, others time.Duration }

// Means tracks the average run times of actions. Unlike an [Estimate], these averages lean neither high nor low. That
// matters because they are declared to the farm, and a build without validators is charged for the declared time.
type Means struct {
	kinds    caches.LRU[string, mean]
	names    caches.LRU[Key, mean]
	builders caches.LRU[string, reports]
}

// NewMeans returns Means without any recorded runs.
func NewMeans() *Means {
	m := new(Means)
	m.kinds = caches.NewUnlockedLRU[string, mean](maxKinds, nil)
	m.names = caches.NewUnlockedLRU[Key, mean](maxNames, nil)
	m.builders = caches.NewUnlockedLRU[string, reports](maxBuilders, nil)
	return m
}

// Weigh returns the factor by which to correct the run times that a builder has reported for one build. The argument
// `own` is the sum of these times. The argument `others` is the time that the validators reported, and the factor is
// others/own.
//
// If the build had no validators, `others` is 0, and the factor comes from the builder's earlier validated builds.
// These are a fair sample, because a builder does not know whether it will be checked.
func (m *Means) Weigh(builder string, own, others time.Duration) float64 {
	r, _ := m.builders.Get(builder)
	if own <= 0 || others <= 0 {
		return float64(r.others+trustedFor) / float64(r.own+trustedFor)
	}
	if r.others > comparedFor {
		r = reports{r.own / 2, r.others / 2}
	}
	m.builders.Add(builder, reports{r.own + own, r.others + others})
	return float64(others) / float64(own)
}

// Ran notes how long an action ran to its end.
func (m *Means) Ran(k Key, took time.Duration) {
	kind, _ := m.kinds.Get(k.Kind)
	name, _ := m.names.Get(k)
	if took > 2*name.took+cheap || name.took > 2*took+cheap { // the action has changed
		name = mean{}
	}
	m.kinds.Add(k.Kind, kind.with(took, kindRuns))
	m.names.Add(k, name.with(took, nameRuns))
}

// Mean returns the average run time of an action. For an action that has never run, it returns the average of its kind,
// such as CppCompile, or 0 if the kind is unknown too. The result `sure` is false for an unknown kind. It is also false
// if the kind's average rests on too few runs or varies widely, unless that average is below the constant `cheap`.
func (m *Means) Mean(k Key) (_ time.Duration, sure bool) {
	if own, ok := m.names.Peek(k); ok {
		return own.took, true
	}
	kind, ok := m.kinds.Peek(k.Kind)
	return kind.took, ok && (kind.took < cheap || kind.runs >= fewRuns && kind.spread < kind.took)
}

// Recalled reports whether the average run time that Mean gives for this action comes entirely from earlier processes,
// with no run measured by this one.
func (m *Means) Recalled(k Key) bool {
	if own, ok := m.names.Peek(k); ok {
		return own.recalled
	}
	kind, _ := m.kinds.Peek(k.Kind)
	return kind.recalled
}
