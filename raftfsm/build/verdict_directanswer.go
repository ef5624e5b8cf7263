package build

import (
	"slices"

	"gavel/raftfsm/wire"
)

// A direct answer is a result that an idle worker has signed before any build was submitted. That run then counts as the
// builder's (RuleDirectBuilder), and a wrong answer can be refuted. docs/spec/PROTOCOL.md has the reasons, under provisional answers.

// Answered reports whether a is the builder's attempt, and its worker has already given direct answers for the build's
// actions.
func (b *Build) Answered(a *Attempt) bool {
	return a.Round == RoundFirst && a.Seat == 0 && a.Worker == b.Terms.Builder
}

// Undrawn reports whether a is the attempt of a builder that was named in the terms, and not chosen by a draw.
func (b *Build) Undrawn(a *Attempt) bool {
	_, drawn := b.Draw(PurposeBuilder)
	return b.Answered(a) && a.AssignedAt == b.SubmittedAt && (!drawn || a.State == AttemptSilent)
}

// maxAnswerPoints caps the penalty points that a worker gets for direct answers which were refuted, and which it did
// not repeat. Such answers cannot raise the worker's total above this value.
//
// They prove no guilt. For example, the action may write the date: the requester chooses when it is built again, and
// the signed answer contains no time. So the cap is too low to suspend a worker, even if one repeated wrong result is
// added.
const maxAnswerPoints = 4 * pointsOutvoted

// Capped returns how many of the given penalty points are added for a worker whose total so far is the argument `has`.
// Normally all are added. Points for a direct answer that validators outvoted are reduced, so that they do not raise
// the total above maxAnswerPoints.
func (b *Build) Capped(worker ID, points int, has uint32) int {
	if worker != b.Terms.Builder || points != pointsOutvoted {
		return points
	}
	return max(0, min(points, maxAnswerPoints-int(has)))
}

// Refute records that the build's named builder signed a direct answer for one action (row) that differs from the
// result the farm verified. It returns the penalty points for that worker, or 0 if the build already counts against it.
// The caller has checked the signature.
func (b *Build) Refute(m *RefuteAnswer) (points int, out Outcome) {
	row := int(min(m.Row, MaxRows))
	agreed, verified := b.AgreedRow(row)
	switch {
	case m.Worker != b.Terms.Builder:
		return 0, Refuse(CodeNotAllowed, "the build's terms do not name this worker as the builder")
	case b.State != Settled || !verified:
		return 0, Refuse(CodeWrongState, "the farm has no verified result of row %d", m.Row)
	case RowDigest(m.Action, m.Delivered) != agreed:
		return 0, Refuse(CodeNoMatch, "the given action and result do not match what the farm verified for row %d", m.Row)
	case m.Signed == m.Delivered:
		return 0, Refuse(CodeNoMatch, "there is nothing to refute: the worker signed the result that the farm verified")
	case !b.outvotes(row, agreed):
		return 0, Refuse(CodeRefused, "row %d cannot refute the direct answer: the row's result is not reproducible, or fewer than two unsuspended workers produced that result", m.Row)
	}
	counted := b.AnswerRefuted
	b.Points(nil, func(worker ID, points int) { counted = counted || worker == m.Worker && points > 0 })
	if !counted {
		b.AnswerRefuted, points = true, pointsOutvoted
	}
	return points, Outcome{Subject: b.ID}
}

// outvotes reports whether a digest is confirmed well enough to penalise the workers that got a different one. The
// digest is the result of the action with index `row`, in a build of many actions.
//
// Two conditions must hold. At least two workers that are not suspended got the digest. And no worker that got it
// changed its result when it ran the action again.
func (b *Build) outvotes(row int, digest ID) bool {
	trusted := 0
	for _, a := range b.votes() {
		switch {
		case a.row(row) != digest:
		case b.rowChangedInRecheck(a, row):
			return false
		case !slices.Contains(b.Suspended, a.Worker):
			trusted++
		}
	}
	return trusted >= 2
}

// TypeRefuteAnswer is the command that proves that a worker signed a direct answer which differs from the verified
// result. Any account or coordinator may sign it. It exists since RuleDirectBuilder.
const TypeRefuteAnswer Type = 50

// RefuteAnswer is the payload of TypeRefuteAnswer. It contains the worker's own signature as proof.
type RefuteAnswer struct {
	Build  ID     // a settled shift whose terms name Worker as the builder
	Row    uint32 // of the shift, from 0
	Worker ID
	// Action is the SHA-256 of the action that the worker answered. Signed is the SHA-256 of the result (the manifest) that
	// the worker signed for that action. Delivered is the SHA-256 of the result that the farm then verified for it.
	Action, Signed, Delivered ID
	Signature                 []byte // Worker's, of its direct answer
}

// Code encodes or decodes the value in its canonical form.
func (m *RefuteAnswer) Code(c *wire.Coder) {
	c.Bytes32(&m.Build)
	c.U32(&m.Row)
	for _, id := range []*ID{&m.Worker, &m.Action, &m.Signed, &m.Delivered} {
		c.Bytes32(id)
	}
	c.Blob(&m.Signature, MaxSignatureBytes)
}

// AnswerBytes returns the 32 bytes that the worker has signed as its direct answer: H("direct answer" ‖ cluster ‖
// worker ‖ action ‖ signed).
func (m *RefuteAnswer) AnswerBytes(cluster ID) []byte {
	h := wire.NewHasher("direct answer").Fixed(cluster).Fixed(m.Worker).Fixed(m.Action).Fixed(m.Signed).Sum()
	return h[:]
}
