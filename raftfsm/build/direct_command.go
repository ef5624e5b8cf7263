package build

import "gavel/raftfsm/wire"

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
