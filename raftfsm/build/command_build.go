package build

import (
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Submit is the command with which a requester asks for a build.
type Submit struct{ Terms Terms }

// Code encodes or decodes the value in its canonical form.
func (m *Submit) Code(c *wire.Coder) { m.Terms.Code(c) }

// Cancel withdraws a build (see Build.Cancel).
type Cancel struct{ Build ID }

// Code encodes or decodes the value in its canonical form.
func (m *Cancel) Code(c *wire.Coder) { c.Bytes32(&m.Build) }

// PlaceBid is a sealed bid.
type PlaceBid struct{ Build, Auction, Commitment ID }

// Code encodes or decodes the value in its canonical form.
func (m *PlaceBid) Code(c *wire.Coder) {
	c.Bytes32(&m.Build)
	c.Bytes32(&m.Auction)
	c.Bytes32(&m.Commitment)
}

// Reveal is the command with which a worker reveals its sealed bid.
type Reveal struct {
	Build, Auction ID
	Price          escrow.Credits
	FinishMillis   int64 // when it expects to commit, from the opening of the bidding; under RuleSpeedPromised a promise is negated
	Result         ID    // commitment to a finished result; zeros if the worker has yet to build
	Nonce          ID
}

// Code encodes or decodes the value in its canonical form.
func (m *Reveal) Code(c *wire.Coder) {
	c.Bytes32(&m.Build)
	c.Bytes32(&m.Auction)
	c.I64((*int64)(&m.Price))
	c.I64(&m.FinishMillis)
	c.Bytes32(&m.Result)
	c.Bytes32(&m.Nonce)
}

// TypeJoint is the command in which a worker sends its bids, passes and reveals for several auctions under one
// signature. It exists only under RuleJointAnswers.
const TypeJoint Type = 107

const (
	// MaxJoint is the maximum number of bids, passes and reveals in one Joint command. The limit exists because the
	// outcome's Subject has one byte for each of them.
	MaxJoint = len(ID{})
	// maxAnswerBytes is the maximum payload size of one answer in a Joint command. It is enough for a reveal, which is the
	// largest answer.
	maxAnswerBytes = 256
)

// Joint is a command that contains several bids, passes and reveals (answers) under one signature. The answers are
// applied in order, each as if it were a command of its own. The outcome is Done, and byte i of its Subject is the
// result code of answer i.
type Joint struct{ Answers []JointAnswer }

// JointAnswer is the type and payload of a bid, a pass or a reveal.
type JointAnswer struct {
	Type    Type
	Payload []byte
}

// answersAuction reports whether t is a bid, a pass or a reveal. Only these commands may be part of a Joint.
func (t Type) answersAuction() bool { return t == TypeBid || t == TypePass || t == TypeReveal }

// Code encodes or decodes the value in its canonical form.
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

// These are the steps that an auctioneer takes: it opens the bidding, closes it, and clears the auction.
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

// Auctioneer is the payload of TypeAuctioneer, in which the coordinator that runs an auction takes its next step.
type Auctioneer struct {
	Build, Auction ID
	Act            Act
}

// Code encodes or decodes the value in its canonical form.
func (m *Auctioneer) Code(c *wire.Coder) {
	c.Bytes32(&m.Build)
	c.Bytes32(&m.Auction)
	c.U8((*uint8)(&m.Act))
}

// Beacon is the command that delivers the coordinators' joint signature for a random draw. The draw's seed is derived
// from that signature. The signed message is H("draw" ‖ cluster ‖ purpose ‖ build ‖ round).
type Beacon struct {
	Purpose   string
	Build     ID
	Round     uint64
	Signature [48]byte
}

// Code encodes or decodes the value in its canonical form.
func (m *Beacon) Code(c *wire.Coder) {
	c.String(&m.Purpose, 32)
	c.Bytes32(&m.Build)
	c.U64(&m.Round)
	wire.Fixed48(c, &m.Signature)
}

// LeaseRef identifies a worker's assignment in a build. It is the payload of TypeStart, TypeHeartbeat and TypeAbandon.
type LeaseRef struct{ Build, Lease ID }

// Code encodes or decodes the value in its canonical form.
func (m *LeaseRef) Code(c *wire.Coder) { c.Bytes32(&m.Build); c.Bytes32(&m.Lease) }

// LeaseID returns the id of an assignment: H("lease" ‖ build ‖ worker ‖ ordinal). ordinal counts only this
// worker's attempts at the build, from 0. So the id does not reveal to the worker whether it is a validator or a member
// of a panel.
func LeaseID(build, worker ID, ordinal uint32) ID {
	return wire.NewHasher("lease").Fixed(build).Fixed(worker).U64(uint64(ordinal)).Sum()
}

// Commit is the command with which a worker finishes an assignment. It contains the commitment to the worker's result,
// and the result itself (the opening) encrypted to each coordinator.
type Commit struct {
	Build, Lease ID
	Commitment   ID
	Lodged       []byte // canonical Lodgement
	// LeftOut lists the actions (rows) that the builder has left out of a shift, which is a build of many short actions.
	// See Build.MayLeaveOut.
	LeftOut RowPlan

	beforeRows bool // decode as rules 1 to 8 do, whose refusals are in old logs word for word
}

// Code encodes or decodes the value in its canonical form.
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

// Lodgement is a worker's Opening (its result and nonce), encrypted to every coordinator. Entry i is for the i-th
// coordinator, in order of id. Each entry is one HPKE base-mode message (RFC 9180; DHKEM(X25519, HKDF-SHA256),
// HKDF-SHA256, ChaCha20Poly1305) with LodgeInfo as info.
type Lodgement struct {
	Sealed [][]byte

	beforeRows bool // as in Commit
}

// Code encodes or decodes the value in its canonical form.
func (m *Lodgement) Code(c *wire.Coder) {
	limit := 4096
	if !m.beforeRows {
		limit += MaxRows * len(ID{})
	}
	wire.List(c, &m.Sealed, 64, func(c *wire.Coder, b *[]byte) { c.Blob(b, limit) })
}

// LodgeInfo returns the HPKE info with which a worker encrypts its result to the coordinators. It binds the ciphertext
// to the cluster, the build, the assignment and the commitment.
func LodgeInfo(cluster, build, lease, commitment ID) []byte {
	return wire.NewHasher("lodge").Fixed(cluster).Fixed(build).Fixed(lease).Fixed(commitment).Preimage()
}

// OpeningOf is the payload of TypeOpening, in which a coordinator publishes a worker's decrypted result.
type OpeningOf struct {
	Build, Lease ID
	Opening      Opening
}

// Code encodes or decodes the value in its canonical form.
func (m *OpeningOf) Code(c *wire.Coder) {
	c.Bytes32(&m.Build)
	c.Bytes32(&m.Lease)
	m.Opening.Code(c)
}

// Hurry is the command that reports that somebody waits for the verdict of a provisional build. The build's rebuilds
// then no longer wait for idle time. A zero Build means all live builds of the sender.
type Hurry struct{ Build ID }

// Code encodes or decodes the value in its canonical form.
func (m *Hurry) Code(c *wire.Coder) { c.Bytes32(&m.Build) }

// Vouch is one coordinator's signature on a statement that needs several coordinators.
type Vouch struct {
	Coordinator ID
	Signature   []byte
}

// Code encodes or decodes the value in its canonical form.
func (m *Vouch) Code(c *wire.Coder) {
	c.Bytes32(&m.Coordinator)
	c.Blob(&m.Signature, MaxSignatureBytes)
}

// Vouched is the payload of TypeMismatch and TypeStored: a statement about a worker's attempt, signed by a threshold of
// coordinators. The signatures are sorted by coordinator id.
type Vouched struct {
	Build, Lease ID
	// Digest is the worker's commitment for TypeMismatch, and the result's digest for TypeStored.
	Digest  ID
	Vouches []Vouch
}

// Code encodes or decodes the value in its canonical form.
func (m *Vouched) Code(c *wire.Coder) {
	c.Bytes32(&m.Build)
	c.Bytes32(&m.Lease)
	c.Bytes32(&m.Digest)
	wire.Records(c, &m.Vouches, 64)
}

// VouchBytes returns the 32 bytes that a coordinator signs for a Vouched statement: H("mismatch" or "stored" ‖
// cluster ‖ build ‖ assignment ‖ digest).
func VouchBytes(t Type, cluster, build, assignment, digest ID) []byte {
	h := wire.NewHasher(t.String()).Fixed(cluster).Fixed(build).Fixed(assignment).Fixed(digest).Sum()
	return h[:]
}
