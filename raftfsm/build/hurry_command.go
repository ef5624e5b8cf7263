package build

import "gavel/raftfsm/wire"

// Hurry says that somebody waits for the verdict of a provisional build, so its rebuilds no longer wait for
// idle time. A zero Build stands for all live builds of the sender.
type Hurry struct{ Build ID }

// Code is the canonical encoding.
func (m *Hurry) Code(c *wire.Coder) { c.Bytes32(&m.Build) }
