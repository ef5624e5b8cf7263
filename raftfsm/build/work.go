package build

import "gavel/raftfsm/wire"

// flagWork is the bit of an opening's finding that says that its Work follows.
const flagWork = 0x20

// Work is what an opening says about the run itself. It is no part of the result.
type Work struct {
	// Millis is how long the command ran, by a monotonic clock and at least 1. Of a shift it is the sum over the rows.
	// Only under RuleDeclaredSize.
	Millis uint32
	// Salted, unless zero, shows that the worker had the bytes of the outputs. Only under RuleSaltedOutputs.
	Salted ID
}

// Code is the canonical encoding.
func (w *Work) Code(c *wire.Coder) {
	c.U32(&w.Millis)
	c.Bytes32(&w.Salted)
	if c.Err() == nil && *w == (Work{}) {
		c.Refuse("an empty record of work must be omitted")
	}
}

// blind is the nonce of a commitment that also covers the work: H("work" ‖ nonce ‖ milliseconds ‖ salted).
func (w *Work) blind(nonce ID) ID {
	if *w == (Work{}) {
		return nonce
	}
	return wire.NewHasher("work").Fixed(nonce).U64(uint64(w.Millis)).Fixed(w.Salted).Sum()
}
