package build

import "gavel/raftfsm/wire"

// Commit ends the work on an assignment. It carries the commitment, and the opening
// sealed to each coordinator.
type Commit struct {
	Build, Lease ID
	Commitment   ID
	Lodged       []byte // canonical Lodgement
	// LeftOut names the rows of a shift that the builder has left out. See Build.MayLeaveOut.
	LeftOut RowPlan

	beforeRows bool // decode as rules 1 to 8 do, whose refusals are in old logs word for word
}

// Code is the canonical encoding.
func (m *Commit) Code(c *wire.Coder) {
	c.Bytes32(&m.Build)
	c.Bytes32(&m.Lease)
	c.Bytes32(&m.Commitment)
	if m.beforeRows {
		c.Blob(&m.Lodged, MaxLodgedBytes)
		return
	}
	c.Blob(&m.Lodged, MaxShiftLodgedBytes)
	m.LeftOut.codeLast(c)
}

// Lodgement holds an Opening sealed to every coordinator. Entry i is for the i-th
// coordinator by id. Each is one HPKE base-mode message (RFC 9180; DHKEM(X25519,
// HKDF-SHA256), HKDF-SHA256, ChaCha20Poly1305) with LodgeInfo as info.
type Lodgement struct {
	Sealed [][]byte

	beforeRows bool // as in Commit
}

// Code is the canonical encoding.
func (m *Lodgement) Code(c *wire.Coder) {
	limit := 4096
	if !m.beforeRows {
		limit += MaxRows * len(ID{})
	}
	wire.List(c, &m.Sealed, 64, func(c *wire.Coder, b *[]byte) { c.Blob(b, limit) })
}

// LodgeInfo binds a sealed opening to its commitment.
func LodgeInfo(cluster, build, lease, commitment ID) []byte {
	return wire.NewHasher("lodge").Fixed(cluster).Fixed(build).Fixed(lease).Fixed(commitment).Preimage()
}

// OpeningOf is the payload of TypeOpening.
type OpeningOf struct {
	Build, Lease ID
	Opening      Opening
}

// Code is the canonical encoding.
func (m *OpeningOf) Code(c *wire.Coder) {
	c.Bytes32(&m.Build)
	c.Bytes32(&m.Lease)
	m.Opening.Code(c)
}
