package transcript

import (
	"slices"

	"gavel/raftfsm/build"
)

// namedTerms checks that the requester did not choose the builder (Terms.Builder) unless the rules allow that. They
// allow it only for a direct answer in a private pool.
func (j *judge) namedTerms() {
	if t := &j.b.Terms; t.Builder != ([32]byte{}) && !(j.house && t.Provisional && j.has(build.RuleDirectBuilder)) {
		j.deviate("Build.Terms.Builder", "no named builder, except for a provisional answer in a private pool (since rules version 9)", show(t.Builder))
	}
	if w := j.b.Builder(); w != nil && w.Worker == j.b.Terms.Builder {
		expect(j, "Build.LeftOut", "", j.b.LeftOut)
	}
	expect(j, "Build.AnswerRefuted", false, j.b.AnswerRefuted) // an answer can be refuted only after the transcript is made
}

// namedBuilder checks a builder that was not drawn. It must be the worker that the terms name, and it must have got the
// build at submission.
func (j *judge) namedBuilder() {
	b, a := j.b, j.attempts.builders[0]
	j.noMore(j.attempts.builders[1:], "a builder that replaces the one named in the terms must be drawn")
	expect(j, a.field("Worker"), b.Terms.Builder, a.Worker)
	expect(j, a.field("AssignedAt"), b.SubmittedAt, a.AssignedAt)
	expect(j, "Build.OpenedAt", b.SubmittedAt, b.OpenedAt)
	expect(j, "Build.Dispatched", false, b.Dispatched)
	if _, eligible := j.eligible[a.Worker]; !eligible || slices.Contains(b.Suspended, a.Worker) {
		j.deviate(a.field("Worker"), "a worker that is eligible and not suspended", show(a.Worker))
	}
	if j.attempts.winner == nil {
		j.deviate("Build.AuctionNumber", "1 or more, because the named builder failed and the build went back to the queue", "0")
	}
	j.notProven("that the builder was chosen at random: the terms name %s, and only the validators were drawn", j.who(a.Worker))
}
