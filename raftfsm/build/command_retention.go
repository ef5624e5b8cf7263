package build

import (
	"math"
	"slices"

	"gavel/raftfsm/wire"
)

// The coordinators agree on how long the farm keeps what it stores (RuleRetention).

// TypeRetain is signed by a coordinator, and states its keys. Only under RuleRetention.
const TypeRetain Type = 97

// Periods are four times in milliseconds: for unused blobs, for evidence, for logs, and the lease of a blob.
// 0 is not set, and math.MaxInt64 is for ever.
type Periods [4]int64

// Code is the canonical encoding.
func (p *Periods) Code(c *wire.Coder) {
	for i, least := range (Periods{3_600_000, 3_600_000, 3_600_000, 1000}) {
		c.I64(&p[i])
		if c.Decoding() && c.Err() == nil && p[i] != 0 && p[i] < least {
			c.Refuse("a period of %d ms is too short: want at least %d", p[i], least)
		}
	}
}

// Longer returns the longer of each pair of periods.
func (p Periods) Longer(q Periods) Periods {
	for i := range p {
		p[i] = max(p[i], q[i])
	}
	return p
}

// Retain is the payload of TypeRetain.
type Retain struct {
	Keys Periods // of the sender's configuration
	// Kept is what the sender has applied so far. It counts only in the sender's first statement.
	Kept Periods
}

// Code is the canonical encoding.
func (m *Retain) Code(c *wire.Coder) { m.Keys.Code(c); m.Kept.Code(c) }

// Retention is how long a farm keeps what it stores. A copy is not changed by later statements.
type Retention struct {
	Changes uint64 // counts the statements that have changed it
	InForce Periods
	stated  []statedKeys // by coordinator
}

// statedKeys is a coordinator's last statement.
type statedKeys struct {
	member ID
	keys   Periods
}

// Code is the canonical encoding.
func (r *Retention) Code(c *wire.Coder) {
	c.U64(&r.Changes)
	r.InForce.Code(c)
	wire.List(c, &r.stated, math.MaxUint8, func(c *wire.Coder, s *statedKeys) { c.Bytes32(&s.member); s.keys.Code(c) })
}

// KeysOf returns the keys that a coordinator has last stated.
func (r *Retention) KeysOf(member ID) (keys Periods, stated bool) {
	for _, s := range r.stated {
		if s.member == member {
			return s.keys, true
		}
	}
	return keys, false
}

// State takes a coordinator's statement. A longer key counts at once. A period gets shorter only when a coordinator
// changes its key to another value, and then only to the longest key of the coordinators that stay. So no join and no
// removal shortens anything.
func (r *Retention) State(member ID, m *Retain, stays func(ID) bool) {
	had, again := r.KeysOf(member)
	if again && had == m.Keys {
		return
	}
	stated := slices.DeleteFunc(slices.Clone(r.stated), func(s statedKeys) bool { return s.member == member || !stays(s.member) })
	r.stated, r.Changes = append(stated, statedKeys{member, m.Keys}), r.Changes+1
	slices.SortFunc(r.stated, func(a, b statedKeys) int { return wire.Compare32(a.member, b.member) })
	for i, key := range m.Keys {
		if !again {
			r.InForce[i] = max(r.InForce[i], m.Kept[i])
		} else if key != 0 && key != had[i] {
			r.InForce[i] = 0
		}
	}
	for _, s := range r.stated {
		r.InForce = r.InForce.Longer(s.keys)
	}
}
