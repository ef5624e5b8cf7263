package batch

import (
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

const (
	// kindRuns and nameRuns are over how many runs a mean is taken, after which it follows the newer ones.
	kindRuns = 64
	nameRuns = 4
	// fewRuns is how many runs of a kind say what the next action of it takes.
	fewRuns = 4
	// cheap is the time below which a wrong declaration costs less than to find out.
	cheap = 100 * time.Millisecond
	// trustedFor is how much time counts as reported truly before a builder is compared with others, so that one short
	// run moves nothing. comparedFor is after how much time older comparisons fade.
	trustedFor  = time.Second
	comparedFor = 10 * time.Minute
	maxBuilders = 10_000
)

// mean is the average time of some runs, and their average distance from it.
type mean struct {
	took, spread time.Duration
	runs         int
	recalled     bool // an earlier process has measured all runs
}

func (m mean) with(took time.Duration, most int) mean {
	if m.runs = min(m.runs+1, most); m.runs > 1 {
		m.spread += ((took - m.took).Abs() - m.spread) / time.Duration(m.runs-1)
	}
	m.recalled = false
	m.took += (took - m.took) / time.Duration(m.runs)
	return m
}

// reports are the times that a builder has reported for builds that others ran too, and the others' times.
type reports struct{ own, others time.Duration }

// Means knows how long actions run on average. A build that is not sampled pays its declaration, so these times lean to
// neither side, as those of an [Estimate] do.
type Means struct {
	kinds    *simplelru.LRU[string, mean]
	names    *simplelru.LRU[Key, mean]
	builders *simplelru.LRU[string, reports]
}

// NewMeans makes Means that know nothing.
func NewMeans() *Means {
	m := new(Means) // the caches fail only without a size
	m.kinds, _ = simplelru.NewLRU[string, mean](maxKinds, nil)
	m.names, _ = simplelru.NewLRU[Key, mean](maxNames, nil)
	m.builders, _ = simplelru.NewLRU[string, reports](maxBuilders, nil)
	return m
}

// Weigh returns the factor that corrects the times that a builder has reported for one build. own is their sum, and
// others what the other machines say of the build, or 0 if none ran it. A builder does not know whether it will be
// checked, so its checked builds show by how much it overstates the others.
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

// Mean returns the average time of an action's own runs, or else of its kind's, or 0. sure is false if the action may
// well take a very different time, and that matters.
func (m *Means) Mean(k Key) (_ time.Duration, sure bool) {
	if own, ok := m.names.Peek(k); ok {
		return own.took, true
	}
	kind, ok := m.kinds.Peek(k.Kind)
	return kind.took, ok && (kind.took < cheap || kind.runs >= fewRuns && kind.spread < kind.took)
}

// Recalled reports whether Mean returns a time that only earlier processes have measured.
func (m *Means) Recalled(k Key) bool {
	if own, ok := m.names.Peek(k); ok {
		return own.recalled
	}
	kind, _ := m.kinds.Peek(k.Kind)
	return kind.recalled
}
