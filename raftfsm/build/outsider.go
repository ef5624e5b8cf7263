package build

import (
	"strings"

	"gavel/raftfsm/wire"
)

// outsidePrefix stands before the encoded name of an operator that is an outsider. No valid name has a colon.
const outsidePrefix = "outside:"

func (m *Admit) codeOperator(c *wire.Coder) {
	name := m.Operator
	if m.Outside {
		name = outsidePrefix + name
	}
	c.String(&name, MaxNameBytes)
	if c.Decoding() {
		m.Operator, m.Outside = strings.CutPrefix(name, outsidePrefix)
	}
}
