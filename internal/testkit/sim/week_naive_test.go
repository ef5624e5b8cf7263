package sim

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"gavel/sandbox"
)

// errand is a build of a burst, with the machines that the farm chose for it.
type errand struct {
	chore
	arrives    time.Duration // after the burst has begun
	builder    int
	validators []int
}

// absence is the time of a burst in which a machine is drained.
type absence struct {
	machine     int
	from, until time.Duration
}

// naiveRun is a run that a machine has been given.
type naiveRun struct {
	*errand
	left   float64 // seconds of work
	builds bool
}

// naiveScheduler is the measure for a burst. It knows all sizes, needs no time for messages, and has no time limits. It
// goes through the builds in order of arrival, and starts each one for which a machine has room. Validators begin when the
// builder has ended, as in the farm.
type naiveScheduler struct {
	fleet   []hardware
	drained absence
	// choose returns the builder among the free machines.
	choose func(e *errand, free []int) int

	now  time.Duration
	runs [][]*naiveRun // of each machine, in order of arrival
}

// cheapest is the rule of a pool with prices.
func cheapest(fleet []hardware) func(*errand, []int) int {
	return func(_ *errand, free []int) int {
		return slices.MinFunc(free, func(a, b int) int { return cmp.Compare(fleet[a].rate, fleet[b].rate) })
	}
}

// byLot is the rule of a private pool. It repeats the farm's draw where it can, so that luck does not decide the comparison.
func byLot(random *rand.Rand) func(*errand, []int) int {
	return func(e *errand, free []int) int {
		if slices.Contains(free, e.builder) {
			return e.builder
		}
		return oneOf(random, free...)
	}
}

// finish returns when the last run of a burst ends.
func (n naiveScheduler) finish(errands []*errand) time.Duration {
	n.runs = make([][]*naiveRun, len(n.fleet))
	waiting := slices.Clone(errands)
	for {
		waiting = slices.DeleteFunc(waiting, n.award)
		if len(waiting) == 0 && len(slices.Concat(n.runs...)) == 0 {
			return n.now
		}
		n.advance(n.untilNextEvent(waiting))
	}
}

// slowestFinish returns the longest time of a burst in many tries. In each try, every build arrives up to two seconds late.
func (n naiveScheduler) slowestFinish(random *rand.Rand, errands []*errand) (slowest time.Duration) {
	for range 100 {
		var delayed []*errand
		for _, e := range errands {
			late := *e
			late.arrives += time.Duration(random.Int64N(int64(2 * time.Second)))
			delayed = append(delayed, &late)
		}
		slices.SortFunc(delayed, func(a, b *errand) int { return cmp.Compare(a.arrives, b.arrives) })
		slowest = max(slowest, n.finish(delayed))
	}
	return slowest
}

// award gives a build to a free machine, and reports whether there was one.
func (n *naiveScheduler) award(e *errand) bool {
	if e.arrives > n.now {
		return false
	}
	var free []int
	for m, h := range n.fleet {
		processors := e.processors
		memory := e.memoryLimit()
		for _, r := range n.runs[m] {
			processors += r.processors
			memory += r.memoryLimit()
		}
		drained := m == n.drained.machine && n.drained.from <= n.now && n.now < n.drained.until
		if !drained && len(n.runs[m]) < h.slots && processors <= h.processors && memory <= h.memoryBytes {
			free = append(free, m)
		}
	}
	if len(free) == 0 {
		return false
	}
	m := n.choose(e, free)
	n.runs[m] = append(n.runs[m], &naiveRun{e, e.work.Seconds(), true})
	return true
}

func (c chore) memoryLimit() int64 { return cmp.Or(c.memoryBytes, sandbox.DefaultLimits.MemoryBytes) }

// paces returns the pace of each run that has begun on a machine. Like a worker, the machine begins its runs in order of
// arrival, when a slot and the memory are free.
func (n *naiveScheduler) paces(m int) (paces []float64) {
	h := n.fleet[m]
	var begun, demand int
	var memory int64
	for _, r := range n.runs[m] {
		if memory += min(r.memoryLimit(), h.memoryBytes); begun == h.slots || memory > h.memoryBytes {
			break
		}
		begun++
		demand += h.usable(r.processors)
	}
	for _, r := range n.runs[m][:begun] {
		paces = append(paces, h.pace(r.processors, demand))
	}
	return paces
}

func (n *naiveScheduler) untilNextEvent(waiting []*errand) time.Duration {
	step := time.Duration(math.MaxInt64)
	times := []time.Duration{n.drained.until}
	for _, e := range waiting {
		times = append(times, e.arrives)
	}
	for _, at := range times {
		if at > n.now {
			step = min(step, at-n.now)
		}
	}
	for m := range n.fleet {
		for i, pace := range n.paces(m) {
			step = min(step, inSeconds(n.runs[m][i].left/pace))
		}
	}
	return step
}

// advance lets time pass, and gives the builds whose builders have ended to their validators.
func (n *naiveScheduler) advance(step time.Duration) {
	n.now += step
	ended := func(r *naiveRun) bool { return r.left < 1e-6 }
	validations := make([][]*naiveRun, len(n.fleet))
	for m := range n.fleet {
		for i, pace := range n.paces(m) {
			r := n.runs[m][i]
			r.left -= pace * step.Seconds()
			if !ended(r) || !r.builds {
				continue
			}
			for _, v := range r.validators {
				if v == m { // no machine validates its own build, so it changes places with the farm's builder
					v = r.builder
				}
				validations[v] = append(validations[v], &naiveRun{r.errand, r.work.Seconds(), false})
			}
		}
	}
	for m := range n.fleet {
		n.runs[m] = append(slices.DeleteFunc(n.runs[m], ended), validations[m]...)
	}
}

// A scheduler that is too slow would let every farm pass.
func TestNaiveSchedulerGivesTimesComputedByHand(t *testing.T) {
	fleet := []hardware{
		{processors: 1, slots: 1, memoryBytes: 4 << 30, speed: 1, rate: 1},
		{processors: 4, slots: 4, memoryBytes: 8 << 30, speed: 2, rate: 2},
		{processors: 4, slots: 4, memoryBytes: 8 << 30, speed: 3, rate: 3},
	}
	minute := func(processors int, memoryBytes int64, validators ...int) *errand {
		return &errand{chore: chore{processors: processors, memoryBytes: memoryBytes, work: time.Minute}, builder: 2, validators: validators}
	}
	for _, c := range []struct {
		name    string
		errands []*errand
		drained absence
		seconds time.Duration
	}{
		{"the cheapest machine builds", []*errand{minute(1, 0)}, absence{}, 60},
		{"a small machine is passed over", []*errand{minute(4, 0)}, absence{}, 30},
		{"a drained machine is passed over", []*errand{minute(4, 0)}, absence{1, 0, time.Hour}, 20},
		{"the third build waits for processors", []*errand{minute(4, 0), minute(4, 0), minute(4, 0)}, absence{}, 20 + 20},
		{"the third build waits for memory", []*errand{minute(1, 6<<30), minute(1, 6<<30), minute(1, 6<<30)}, absence{}, 20 + 20},
		{"a builder does not validate", []*errand{minute(4, 0, 1)}, absence{}, 30 + 20},
		{"a small validator is slow", []*errand{minute(2, 0, 2), minute(2, 0, 0)}, absence{}, 30 + 120},
	} {
		got := naiveScheduler{fleet: fleet, drained: c.drained, choose: cheapest(fleet)}.finish(c.errands)
		if got.Round(time.Millisecond) != c.seconds*time.Second {
			t.Errorf("%s: the burst takes %v, want %d s", c.name, got, c.seconds)
		}
	}
}
