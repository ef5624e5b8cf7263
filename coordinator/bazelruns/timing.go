package bazelruns

import (
	"cmp"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
)

// maxMillis bounds every time of a note, so that no sum overflows. It is about 300 years.
const maxMillis = 1e13

// Phases splits the time from an action's request to its answer. QueueMillis is the remainder after the other three
// phases.
type Phases struct{ QueueMillis, FetchMillis, RunMillis, VerifyMillis int64 }

// Millis returns the sum.
func (p Phases) Millis() int64 { return p.QueueMillis + p.FetchMillis + p.RunMillis + p.VerifyMillis }

func (p Phases) plus(q Phases) Phases {
	return Phases{p.QueueMillis + q.QueueMillis, p.FetchMillis + q.FetchMillis, p.RunMillis + q.RunMillis, p.VerifyMillis + q.VerifyMillis}
}

// Step is an action that the farm has run.
type Step struct {
	Phases
	Note        *gavelv1.InvocationNote
	BeganMillis int64 // after the first step began
	// LateMillis is how long the verification went on after an early answer. Pending says that it has not ended.
	LateMillis    int64
	Pending       bool
	Confirmations int  // how many other machines got the same result
	Critical      bool // it is on the critical path

	after *Step  // made the last of its inputs, or nil
	chain Phases // of this step and all before it
}

// EndMillis returns when Bazel got the answer.
func (s *Step) EndMillis() int64 { return s.BeganMillis + s.Millis() }

// Timing breaks down the duration of a run.
type Timing struct {
	Steps []*Step // in the order of their requests
	// Chain is the critical path: the longest sequence of steps of which each waited for an output of the one before.
	Chain       []*Step
	ChainPhases Phases
	// SpanMillis is the time from the first request to the last answer. BusyMillis is the part of that time in which the
	// farm was working on at least one step.
	SpanMillis, BusyMillis int64
}

func clamp(millis, maximum int64) int64 { return max(0, min(millis, maximum)) }

// phasesOf splits an action's answer time into phases. The phases are measured by three different clocks, so it cuts
// them to fit into the total.
func phasesOf(n *gavelv1.InvocationNote) (p Phases) {
	left := clamp(n.AnswerMillis, maxMillis)
	take := func(millis int64) int64 {
		millis = clamp(millis, left)
		left -= millis
		return millis
	}
	p.RunMillis = take(n.RunMillis)
	p.VerifyMillis = take(n.Times.GetVerifyMillis())
	p.FetchMillis = take(n.Times.GetFetchMillis())
	p.QueueMillis = left
	return p
}

// Timing returns the timing of a loaded run. It has no steps if all actions came from the cache.
func (r *Run) Timing() (t Timing) {
	for _, n := range r.Actions {
		if n.AskedWallMillis > 0 && n.Kind != gavelv1.InvocationNote_KIND_CACHED {
			t.Steps = append(t.Steps, r.stepOf(n))
		}
	}
	if len(t.Steps) == 0 {
		return t
	}
	slices.SortStableFunc(t.Steps, func(a, b *Step) int { return cmp.Compare(a.BeganMillis, b.BeganMillis) })
	origin, last, byNumber := t.Steps[0].BeganMillis, t.Steps[0], map[uint64]*Step{}
	for _, s := range t.Steps {
		s.BeganMillis -= origin
		t.BusyMillis += max(0, s.EndMillis()-max(s.BeganMillis, t.SpanMillis))
		t.SpanMillis = max(t.SpanMillis, s.EndMillis())
		if s.after = byNumber[s.Note.Times.GetAfter()]; s.after != nil { // only an earlier step, so no chain is a cycle
			s.chain = s.chain.plus(s.after.chain)
		}
		if number := s.Note.Times.GetStep(); number != 0 {
			byNumber[number] = s
		}
		if s.chain.Millis() >= last.chain.Millis() {
			last = s
		}
	}
	for s := last; s != nil; s = s.after {
		s.Critical, t.Chain = true, append(t.Chain, s)
	}
	slices.Reverse(t.Chain)
	t.ChainPhases = last.chain
	return t
}

func (r *Run) stepOf(n *gavelv1.InvocationNote) *Step {
	s := &Step{Phases: phasesOf(n), Note: n, BeganMillis: clamp(n.AskedWallMillis, maxMillis), Confirmations: int(n.Times.GetConfirmations())}
	s.chain = s.Phases
	if n.Times.GetEarly() {
		late := r.verified[n.Times.Step]
		s.Pending, s.LateMillis, s.Confirmations = late == nil, clamp(late.GetVerifyMillis(), maxMillis), int(late.GetConfirmations())
	}
	return s
}
