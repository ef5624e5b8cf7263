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

// Periods holds four retention times in milliseconds: for unused blobs, for evidence, for logs, and for the lease of a
// blob. 0 means not set, and math.MaxInt64 means for ever.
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
	// Kept are the retention periods that the sender has applied so far. They count only in the sender's first report.
	Kept Periods
}

// Code encodes or decodes the value in its canonical form.
func (m *Retain) Code(c *wire.Coder) { m.Keys.Code(c); m.Kept.Code(c) }

// Retention holds the periods for which a farm keeps stored data, and each coordinator's settings for them. Later
// reports do not change a copy of the value.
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

// State records the retention settings that a coordinator has reported. A longer period takes effect at once. A period
// gets shorter only when a coordinator changes its own setting, and then only to the longest setting among the
// coordinators that stay. So adding or removing a coordinator never shortens a period.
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
