package build

import "gavel/raftfsm/wire"

// TypeJoint is signed by a worker, and has its answers to several auctions. Only under RuleJointAnswers.
const TypeJoint Type = 107

const (
	// MaxJoint is how many answers one command may have. The Subject of its outcome has one byte for each.
	MaxJoint = len(ID{})
	// maxAnswerBytes is enough for a reveal, which is the largest answer.
	maxAnswerBytes = 256
)

// Joint has bids, passes and reveals under one signature. Each is applied as if it were a command of its own, in their
// order. The outcome is Done, and byte i of its Subject is the code of answer i.
type Joint struct{ Answers []JointAnswer }

// JointAnswer is the type and payload of a bid, a pass or a reveal.
type JointAnswer struct {
	Type    Type
	Payload []byte
}

// answersAuction says that a command of this type may be part of a Joint.
func (t Type) answersAuction() bool { return t == TypeBid || t == TypePass || t == TypeReveal }

// Code is the canonical encoding.
func (m *Joint) Code(c *wire.Coder) {
	wire.List(c, &m.Answers, MaxJoint, func(c *wire.Coder, a *JointAnswer) {
		c.U16((*uint16)(&a.Type))
		c.Blob(&a.Payload, maxAnswerBytes)
		if c.Decoding() && c.Err() == nil && !a.Type.answersAuction() {
			c.Refuse("a joint command may have only bids, passes and reveals, but has %v", a.Type)
		}
	})
}
