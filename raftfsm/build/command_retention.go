package build

import (
	"math"
	"slices"

	"gavel/raftfsm/wire"
)

// The coordinators agree on how long the farm keeps what it stores (RuleRetention).

// TypeRetain is the command in which a coordinator reports its retention settings. The coordinator signs it. It exists
// only under RuleRetention.
const TypeRetain Type = 97

// Periods holds four times, in milliseconds, for which a farm keeps stored data. In order, they are for unused blobs,
// for evidence, for logs, and for how long a blob is protected after its last use. 0 means not set, and math.MaxInt64
// means for ever.
type Periods [4]int64

// Code encodes or decodes the value in its canonical form.
func (p *Periods) Code(c *wire.Coder) {
	for i, least := range (Periods{3_600_000, 3_600_000, 3_600_000, 1000}) {
		c.I64(&p[i])
		if c.Decoding() && c.Err() == nil && p[i] != 0 && p[i] < least {
			c.Refuse("a period of %d ms is too short: want at least %d", p[i], least)
		}
	}
}

// Longer returns the element-wise maximum of p and q.
func (p Periods) Longer(q Periods) Periods {
	for i := range p {
		p[i] = max(p[i], q[i])
	}
	return p
}

// Retain is the payload of TypeRetain, in which a coordinator reports its retention settings.
type Retain struct {
	Keys Periods // of the sender's configuration
	// Kept says for how long the sending coordinator has kept each type of data until now. It counts only in that
	// coordinator's first report, which raises the farm's periods to at least these values.
	Kept Periods
}

// Code encodes or decodes the value in its canonical form.
func (m *Retain) Code(c *wire.Coder) { m.Keys.Code(c); m.Kept.Code(c) }

// Retention says how long a farm keeps stored data. It holds the periods in force, and the settings that each
// coordinator has reported. A copy of a Retention is safe to keep: later reports do not change it.
type Retention struct {
	Changes uint64 // counts the statements that have changed it
	InForce Periods
	stated  []statedKeys // by coordinator
}

// statedKeys holds the retention settings that one coordinator has last reported.
type statedKeys struct {
	member ID
	keys   Periods
}

// Code encodes or decodes the value in its canonical form.
func (r *Retention) Code(c *wire.Coder) {
	c.U64(&r.Changes)
	r.InForce.Code(c)
	wire.List(c, &r.stated, math.MaxUint8, func(c *wire.Coder, s *statedKeys) { c.Bytes32(&s.member); s.keys.Code(c) })
}

// KeysOf returns the retention settings that a coordinator has last reported.
func (r *Retention) KeysOf(member ID) (keys Periods, stated bool) {
	for _, s := range r.stated {
		if s.member == member {
			return s.keys, true
		}
	}
	return keys, false
}

// State records one coordinator's settings for how long stored data is kept, and updates the periods in force.
//
// A longer period takes effect at once. A period gets shorter only when a coordinator changes its own setting. Even
// then it is at least as long as the setting of every coordinator for which the callback `stays` returns true. So
// adding or removing a coordinator never shortens a period.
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
