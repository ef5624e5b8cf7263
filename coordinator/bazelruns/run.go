// Package bazelruns stores the notes that accounts send about their runs of Bazel, and reads them back for the farm's
// web pages. It does not verify notes, and does not decide who may see them. The total size of all stored runs is
// limited.
package bazelruns

import (
	"cmp"
	"maps"
	"slices"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/display"
)

// Teller is the account that sent a run's notes.
type Teller struct {
	Account [32]byte
	Name    string
	Rule    string // that has let it in, if it is a CI job's
}

// Run is one run of Bazel, as its account reported it.
type Run struct {
	Teller
	ID string
	// State, Command, Branch, Commit and TookMillis are zero unless Bazel sent its build events, or gavel sent them for
	// a run of jobs.
	State, Command, Branch, Commit string
	TookMillis                     int64
	First, Last                    time.Time // of its notes
	// Cached, Built, Failed and Differing count the actions of each kind. An action whose results differ is also counted as
	// built or failed.
	Cached, Built, Failed, Differing int
	// Caught counts the actions for which a worker's result was rejected.
	Caught int
	// Incomplete is true if events or notes were dropped. Its value is reliable only after Store.Load.
	Incomplete bool

	// JobsSummary is empty for a run of Bazel. Store.Load and Store.LoadProject set it.
	JobsSummary
	// Unfinished has the newest note of each job without a result, in the order of gavel.toml. Store.Load sets it.
	Unfinished []*gavelv1.InvocationNote
	// Actions and the other lists of notes are empty until Store.Load fills them.
	Actions                                 []*gavelv1.InvocationNote // in the order of their answers
	Slowest, Failures, Differences, Catches []*gavelv1.InvocationNote // the first ones; a test that repeats itself is listed once
	Targets, Tests                          []*gavelv1.InvocationNote // those that failed first, then by name
	Console                                 []*gavelv1.InvocationNote // in order
	Refutations                             []*gavelv1.InvocationNote // all wrong results that Bazel was given; they fail the run
	// RepeatedFailures counts the test failures that duplicate an entry of Failures. DifferingTests counts the test runs
	// that did not reproduce. Store.Load sets both.
	RepeatedFailures, DifferingTests int

	verified map[uint64]*gavelv1.ActionTimes // of early answers, by their steps
	stateAt  time.Time
	bytes    int64
}

// Outcome says whether the run worked. It is empty if Bazel sent no events and no action has failed.
func (r *Run) Outcome() display.Outcome {
	switch {
	case r.State == buildevents.Succeeded:
		return display.Passed
	case r.State == buildevents.Running:
		return display.Running
	case r.State == buildevents.Cancelled:
		return display.Cancelled
	case r.State == buildevents.Failed, r.Failed > 0:
		return display.Failed
	case r.State != "":
		return display.Ended
	}
	return ""
}

// Count returns the number of the run's actions that have ended.
func (r *Run) Count() int { return r.Cached + r.Built + r.Failed }

// Bad reports whether a note is about an action, a target or a test that failed.
func Bad(n *gavelv1.InvocationNote) bool {
	switch n.Kind {
	case gavelv1.InvocationNote_KIND_TARGET:
		return n.Detail != "built"
	case gavelv1.InvocationNote_KIND_TEST:
		return n.Detail != "passed" && n.Detail != "flaky"
	}
	return n.Kind == gavelv1.InvocationNote_KIND_FAILED
}

// refutes reports whether a note says that Bazel was given a wrong result.
func refutes(n *gavelv1.InvocationNote) bool {
	return n.Kind == gavelv1.InvocationNote_KIND_DIFFERS && n.Detail == buildevents.NotConfirmed
}

// isFinalState reports whether a state is one with which Bazel ends a run. Only a refuted answer can change such a state.
func isFinalState(state string) bool {
	return state == buildevents.Succeeded || state == buildevents.Failed || state == buildevents.Cancelled
}

// mergeHead merges one coordinator's summary of the run into r.
func (r *Run) mergeHead(h *head) {
	first, last, stateAt := time.UnixMilli(h.FirstMillis), time.UnixMilli(h.LastMillis), time.UnixMilli(h.StateMillis)
	if r.ID == "" || first.Before(r.First) {
		r.Teller, r.ID, r.First = h.Teller, h.ID, first
	}
	if last.After(r.Last) {
		r.Last = last
	}
	switch {
	case r.State == buildevents.Cancelled: // Bazel's last call says "failed", and may reach another coordinator
	case h.State == buildevents.Cancelled, h.State == buildevents.Failed, h.State != "" && !isFinalState(r.State) && (isFinalState(h.State) || stateAt.After(r.stateAt)):
		r.State, r.stateAt = h.State, stateAt
	}
	r.Branch = cmp.Or(r.Branch, h.Branch)
	r.Command, r.Commit, r.TookMillis = cmp.Or(r.Command, h.Command), cmp.Or(r.Commit, h.Commit), max(r.TookMillis, h.TookMillis)
	r.Cached, r.Built, r.Failed, r.Differing = r.Cached+int(h.Cached), r.Built+int(h.Built), r.Failed+int(h.Failed), r.Differing+int(h.Differing)
	r.Caught, r.bytes = r.Caught+int(h.Caught), r.bytes+h.Bytes
}

// fillLists sorts notes into the run's lists. Bazel resends events after a broken connection, and such duplicates are
// counted once.
func (r *Run) fillLists(notes []*gavelv1.InvocationNote) {
	targets, tests, console := map[string]*gavelv1.InvocationNote{}, map[string]*gavelv1.InvocationNote{}, map[int64]*gavelv1.InvocationNote{}
	var failures, differences, catches firstNotes
	r.RepeatedFailures, r.DifferingTests = 0, 0
	worst := func(of map[string]*gavelv1.InvocationNote, n *gavelv1.InvocationNote) { // of a target's configurations
		if of[n.Target] == nil || Bad(n) {
			of[n.Target] = n
		}
	}
	r.verified = map[uint64]*gavelv1.ActionTimes{}
	for _, n := range notes {
		switch n.Kind {
		case gavelv1.InvocationNote_KIND_UNSPECIFIED:
			r.Incomplete = r.Incomplete || n.Detail == buildevents.Incomplete
		case gavelv1.InvocationNote_KIND_CACHED, gavelv1.InvocationNote_KIND_BUILT:
			r.Actions = append(r.Actions, n)
		case gavelv1.InvocationNote_KIND_FAILED:
			r.Actions = append(r.Actions, n)
			if failures.add(n) {
				r.RepeatedFailures++
			}
		case gavelv1.InvocationNote_KIND_DIFFERS:
			differences.add(n)
			if refutes(n) {
				r.Refutations = append(r.Refutations, n)
			} else if n.Mnemonic == TestMnemonic {
				r.DifferingTests++
			}
		case gavelv1.InvocationNote_KIND_VERIFIED:
			r.verified[n.Times.GetStep()] = n.Times
		case gavelv1.InvocationNote_KIND_CAUGHT:
			catches.add(n)
		case gavelv1.InvocationNote_KIND_TARGET:
			worst(targets, n)
		case gavelv1.InvocationNote_KIND_TEST:
			worst(tests, n)
		case gavelv1.InvocationNote_KIND_CONSOLE:
			console[n.Sequence] = n
		}
	}
	if r.Jobs() {
		r.fillJobs(notes)
	}
	r.Failures, r.Differences, r.Catches = failures.notes, differences.notes, catches.notes
	timed := slices.DeleteFunc(slices.Clone(r.Actions), func(n *gavelv1.InvocationNote) bool { return n.RunMillis <= 0 })
	slices.SortStableFunc(timed, func(a, b *gavelv1.InvocationNote) int { return cmp.Compare(b.RunMillis, a.RunMillis) })
	r.Slowest = timed[:min(len(timed), maxSingledOut)]
	byName := func(a, b *gavelv1.InvocationNote) int { return cmp.Or(BadFirst(a, b), cmp.Compare(a.Target, b.Target)) }
	r.Targets, r.Tests = slices.SortedFunc(maps.Values(targets), byName), slices.SortedFunc(maps.Values(tests), byName)
	r.Console = slices.SortedFunc(maps.Values(console), func(a, b *gavelv1.InvocationNote) int { return cmp.Compare(a.Sequence, b.Sequence) })
}

// BadFirst orders notes so that failures come first.
func BadFirst(a, b *gavelv1.InvocationNote) int {
	switch {
	case Bad(a) == Bad(b):
		return 0
	case Bad(a):
		return -1
	}
	return 1
}
