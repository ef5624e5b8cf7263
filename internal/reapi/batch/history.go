package batch

import (
	"time"

	"gavel/raftfsm/wire"
)

// TimesID names an action, or a kind of action, outside this process. It is a hash, so it shows no path or program.
type TimesID [16]byte

func kindID(k Key) TimesID {
	sum := wire.NewHasher("run times of a kind").Text(k.Kind).Sum()
	return TimesID(sum[:])
}

func actionID(k Key) TimesID {
	sum := wire.NewHasher("run times of an action").Text(k.Kind).Text(k.Output).Sum()
	return TimesID(sum[:])
}

// Times contains the run time statistics that an Estimator and Means have for one action, or for one kind of action.
type Times struct {
	Estimate
	Mean, Spread time.Duration
	Runs         int       // over which Mean is taken; 0 if there is no mean
	AloneUntil   time.Time // see Estimator.Avoid
}

func (t Times) mean() mean { return mean{took: t.Mean, spread: t.Spread, runs: t.Runs, recalled: true} }

// History transfers the statistics of an Estimator and of Means from one process to the next.
type History struct {
	estimator *Estimator
	means     *Means
	earlier   map[TimesID]Times // of earlier processes, and not used yet
	changed   map[Key]bool      // since the last call of Changes
}

// NewHistory returns a History that loads earlier run times into e and m, and reads newly measured times from them.
func NewHistory(e *Estimator, m *Means) *History {
	return &History{estimator: e, means: m, changed: map[Key]bool{}}
}

// Start sets the run times that earlier processes have measured.
func (h *History) Start(earlier map[TimesID]Times) { h.earlier = earlier }

// Recall gives the Estimator and the Means the earlier times of an action and of its kind. Call it before the action is queued.
func (h *History) Recall(k Key, now time.Time) {
	if len(h.earlier) == 0 {
		return
	}
	if t, ok := h.take(kindID(k)); ok {
		if t.Takes > 0 {
			h.estimator.kinds.Add(k.Kind, t.Estimate)
		}
		if t.Runs > 0 {
			h.means.kinds.Add(k.Kind, t.mean())
		}
	}
	if t, ok := h.take(actionID(k)); ok {
		if t.Takes > 0 {
			h.estimator.names.Add(k, t.Estimate)
		}
		if t.Runs > 0 {
			h.means.names.Add(k, t.mean())
		}
		if left := t.AloneUntil.Sub(now); left > 0 {
			h.estimator.apart.Add(k, now.Add(min(left, apartFor))) // the other process's clock may be wrong
		}
	}
}

// take returns the earlier processes' times for id, and then forgets them, so that they never replace newer
// measurements of this process.
func (h *History) take(id TimesID) (Times, bool) {
	t, ok := h.earlier[id]
	delete(h.earlier, id)
	return t, ok
}

// Ran notes that an action has run, so that Changes returns its times.
func (h *History) Ran(k Key) {
	if len(h.changed) < maxNames {
		h.changed[k] = true
	}
}

// Changes returns the times of the actions that have run since the last call, and those of their kinds.
func (h *History) Changes() map[TimesID]Times {
	changes := map[TimesID]Times{}
	for k := range h.changed {
		estimate, _ := h.estimator.kinds.Peek(k.Kind)
		m, _ := h.means.kinds.Peek(k.Kind)
		changes[kindID(k)] = Times{Estimate: estimate, Mean: m.took, Spread: m.spread, Runs: m.runs}

		estimate, _ = h.estimator.names.Peek(k)
		m, _ = h.means.names.Peek(k)
		aloneUntil, _ := h.estimator.apart.Peek(k)
		changes[actionID(k)] = Times{estimate, m.took, m.spread, m.runs, aloneUntil}
	}
	clear(h.changed)
	return changes
}
