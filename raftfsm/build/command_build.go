package build

import (
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Submit asks for a build.
type Submit struct{ Terms Terms }

// Code is the canonical encoding.
func (m *Submit) Code(c *wire.Coder) { m.Terms.Code(c) }

// Cancel withdraws a build (see Build.Cancel).
type Cancel struct{ Build ID }

// Code is the canonical encoding.
func (m *Cancel) Code(c *wire.Coder) { c.Bytes32(&m.Build) }

// PlaceBid is a sealed bid.
type PlaceBid struct{ Build, Auction, Commitment ID }

// Code is the canonical encoding.
func (m *PlaceBid) Code(c *wire.Coder) {
	c.Bytes32(&m.Build)
	c.Bytes32(&m.Auction)
	c.Bytes32(&m.Commitment)
}

// Reveal opens a sealed bid.
type Reveal struct {
	Build, Auction ID
	Price          escrow.Credits
	FinishMillis   int64 // when it expects to commit, from the opening of the bidding; under RuleSpeedPromised a promise is negated
	Result         ID    // commitment to a finished result; zeros if the worker has yet to build
	Nonce          ID
}

// Code is the canonical encoding.
func (m *Reveal) Code(c *wire.Coder) {
	c.Bytes32(&m.Build)
	c.Bytes32(&m.Auction)
	c.I64((*int64)(&m.Price))
	c.I64(&m.FinishMillis)
	c.Bytes32(&m.Result)
	c.Bytes32(&m.Nonce)
}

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

// Act is a step of an auction that the auctioneer takes.
type Act uint8

// The acts of an auctioneer.
const (
	ActOpen  Act = 1
	ActClose Act = 2
	ActClear Act = 3
)

func (a Act) String() string {
	switch a {
	case ActOpen:
		return "open"
	case ActClose:
		return "close"
	}
	return "clear"
}

// Auctioneer is the payload of TypeAuctioneer.
type Auctioneer struct {
	Build, Auction ID
	Act            Act
}

// Code is the canonical encoding.
func (m *Auctioneer) Code(c *wire.Coder) {
	c.Bytes32(&m.Build)
	c.Bytes32(&m.Auction)
	c.U8((*uint8)(&m.Act))
}

// Beacon is a threshold signature on H("draw" ‖ cluster ‖ purpose ‖ build ‖ round).
type Beacon struct {
	Purpose   string
	Build     ID
	Round     uint64
	Signature [48]byte
}

// Code is the canonical encoding.
func (m *Beacon) Code(c *wire.Coder) {
	c.String(&m.Purpose, 32)
	c.Bytes32(&m.Build)
	c.U64(&m.Round)
	wire.Fixed48(c, &m.Signature)
}

// LeaseRef is the payload of TypeStart, TypeHeartbeat and TypeAbandon.
type LeaseRef struct{ Build, Lease ID }

// Code is the canonical encoding.
func (m *LeaseRef) Code(c *wire.Coder) { c.Bytes32(&m.Build); c.Bytes32(&m.Lease) }

// LeaseID names an assignment: H("lease" ‖ build ‖ worker ‖ ordinal). Ordinal counts
// the worker's own attempts at the build from 0. So the id does not tell the worker
// whether it is a validator or sits on a panel.
func LeaseID(build, worker ID, ordinal uint32) ID {
	return wire.NewHasher("lease").Fixed(build).Fixed(worker).U64(uint64(ordinal)).Sum()
}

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

// Hurry says that somebody waits for the verdict of a provisional build, so its rebuilds no longer wait for
// idle time. A zero Build stands for all live builds of the sender.
type Hurry struct{ Build ID }

// Code is the canonical encoding.
func (m *Hurry) Code(c *wire.Coder) { c.Bytes32(&m.Build) }

// Vouch is one coordinator's signature.
type Vouch struct {
	Coordinator ID
	Signature   []byte
}

// Code is the canonical encoding.
func (m *Vouch) Code(c *wire.Coder) {
	c.Bytes32(&m.Coordinator)
	c.Blob(&m.Signature, MaxSignatureBytes)
}

// Vouched is the payload of TypeMismatch and TypeStored: a statement about an attempt,
// signed by at least t coordinators. The signatures are sorted by coordinator id.
type Vouched struct {
	Build, Lease ID
	// Digest is the commitment (mismatch) or the result digest (stored).
	Digest  ID
	Vouches []Vouch
}

// Code is the canonical encoding.
func (m *Vouched) Code(c *wire.Coder) {
	c.Bytes32(&m.Build)
	c.Bytes32(&m.Lease)
	c.Bytes32(&m.Digest)
	wire.Records(c, &m.Vouches, 64)
}

// VouchBytes is what a coordinator signs: the 32 bytes of
// H("mismatch" or "stored" ‖ cluster ‖ build ‖ assignment ‖ digest).
func VouchBytes(t Type, cluster, build, assignment, digest ID) []byte {
	h := wire.NewHasher(t.String()).Fixed(cluster).Fixed(build).Fixed(assignment).Fixed(digest).Sum()
	return h[:]
}
