package build

import (
	"slices"

	"gavel/raftfsm/wire"
)

// A direct answer is a result that an idle worker has signed before any build was submitted. That run then counts as the
// builder's (RuleDirectBuilder), and a wrong answer can be refuted. docs/spec/PROTOCOL.md has the reasons, under provisional answers.

// Answered says that an attempt is the builder's, and that its worker has given direct answers for the rows.
func (b *Build) Answered(a *Attempt) bool {
	return a.Round == RoundFirst && a.Seat == 0 && a.Worker == b.Terms.Builder
}

// Undrawn says that an attempt is that of a builder whom the terms named and no draw chose.
func (b *Build) Undrawn(a *Attempt) bool {
	_, drawn := b.Draw(PurposeBuilder)
	return b.Answered(a) && a.AssignedAt == b.SubmittedAt && (!drawn || a.State == AttemptSilent)
}

// answerPointsMost is as far as direct answers that the worker does not repeat can raise its penalty points. Such an
// answer proves no guilt: the action may write the date, the requester chooses when it is built again, and the
// signature has no time in it. So these points suspend nobody, not even together with one repeated result.
const answerPointsMost = 4 * pointsOutvoted

// Capped returns how many of the points that the build gives a worker count, if the worker has some already.
func (b *Build) Capped(worker ID, points int, has uint32) int {
	if worker != b.Terms.Builder || points != pointsOutvoted {
		return points
	}
	return max(0, min(points, answerPointsMost-int(has)))
}

// Refute notes that the named builder has signed another result for a row than the farm verified. The caller has
// checked the signature. points is 0 if the build counts against the worker already.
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

// outvotes says that a row's digest stands as firmly as Points demands of a judged result.
func (b *Build) outvotes(row int, digest ID) bool {
	trusted := 0
	for _, a := range b.votes() {
		switch {
		case a.row(row) != digest:
		case b.wavers(a, row):
			return false
		case !slices.Contains(b.Suspended, a.Worker):
			trusted++
		}
	}
	return trusted >= 2
}

// TypeRefuteAnswer shows that a worker signed another direct answer than the farm has verified. It is signed,
// by any account or coordinator; since RuleDirectBuilder.
const TypeRefuteAnswer Type = 50

// RefuteAnswer is the payload of TypeRefuteAnswer. It carries its own proof.
type RefuteAnswer struct {
	Build  ID     // a settled shift whose terms name Worker as the builder
	Row    uint32 // of the shift, from 0
	Worker ID
	// Action is the SHA-256 of the row's action. Signed and Delivered are those of two manifests: the
	// one that Worker signed, and the row's as the farm verified it.
	Action, Signed, Delivered ID
	Signature                 []byte // Worker's, of its direct answer
}

// Code is the canonical encoding.
func (m *RefuteAnswer) Code(c *wire.Coder) {
	c.Bytes32(&m.Build)
	c.U32(&m.Row)
	for _, id := range []*ID{&m.Worker, &m.Action, &m.Signed, &m.Delivered} {
		c.Bytes32(id)
	}
	c.Blob(&m.Signature, MaxSignatureBytes)
}

// AnswerBytes is what the worker has signed: the 32 bytes of H("direct answer" ‖ cluster ‖ worker ‖ action ‖ signed).
func (m *RefuteAnswer) AnswerBytes(cluster ID) []byte {
	h := wire.NewHasher("direct answer").Fixed(cluster).Fixed(m.Worker).Fixed(m.Action).Fixed(m.Signed).Sum()
	return h[:]
}
