package build

import (
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Round is the stage of a build to which an attempt belongs: the first runs, the recheck, or the panel.
type Round uint8

// These are the rounds in which workers run a build.
const (
	RoundFirst   Round = 0
	RoundRecheck Round = 1
	RoundPanel   Round = 2
)

func (r Round) String() string {
	switch r {
	case RoundFirst:
		return "first"
	case RoundRecheck:
		return "recheck"
	}
	return "panel"
}

// AttemptState is the state of one attempt.
type AttemptState uint8

// These are the states of an attempt. In AttemptOpened and all later states, the worker has nothing more to build.
const (
	AttemptAssigned   AttemptState = 1
	AttemptStarted    AttemptState = 2
	AttemptCommitted  AttemptState = 3
	AttemptOpened     AttemptState = 4
	AttemptMismatched AttemptState = 5 // its lodged opening did not match: its worker is slashed
	AttemptSilent     AttemptState = 6 // its worker fell silent or gave up
	AttemptReleased   AttemptState = 7 // no longer needed
	AttemptLimited    AttemptState = 8 // hit a limit where others did not: another worker took its seat
)

func (s AttemptState) String() string {
	return [...]string{"", "assigned", "started", "committed", "opened", "mismatched", "silent", "released", "limited"}[s]
}

// Attempt is one worker's assignment in a build, with its outcome. Times are in milliseconds of farm time.
type Attempt struct {
	Round       Round
	Seat        uint32 // 0 for the builder, 1..k for validators; on a panel 1..m
	Worker      ID
	Ordinal     uint32 // number of this worker's earlier attempts at the build
	Domain      string
	Class       string // the worker's fingerprint class when it committed
	State       AttemptState
	Hold        escrow.TransferID // the stake S that is locked for it; zero for none
	AssignedAt  int64
	StartedAt   int64
	CommittedAt int64
	LeaseUntil  int64
	BoundUntil  int64
	Commitment  ID
	Lodged      []byte // canonical Lodgement, removed when it is opened
	Opening     Opening
	Slashed     bool
	Stored      bool // its outputs are stored
	LackedBytes bool // its salted digest does not fit the delivered outputs. Only under RuleSaltedOutputs
	GaveUp      bool // it ended by abandon or at its bound, and not by silence. Only under RuleSilentTriedAgain
	UploadTried bool // was asked to upload
	Deferred    bool // waits for idle time; its build codes this
}

// Code encodes or decodes the value in its canonical form.
func (a *Attempt) Code(c *wire.Coder) {
	c.U8((*uint8)(&a.Round))
	c.U32(&a.Seat)
	c.Bytes32(&a.Worker)
	c.U32(&a.Ordinal)
	c.String(&a.Domain, MaxNameBytes)
	c.String(&a.Class, MaxClassBytes)
	c.U8((*uint8)(&a.State))
	c.Bytes32((*[32]byte)(&a.Hold))
	for _, v := range []*int64{&a.AssignedAt, &a.StartedAt, &a.CommittedAt, &a.LeaseUntil, &a.BoundUntil} {
		c.I64(v)
	}
	c.Bytes32(&a.Commitment)
	c.Blob(&a.Lodged, MaxShiftLodgedBytes)
	c.Bool(&a.Slashed)
	a.codeStored(c)
	c.Bool(&a.UploadTried)
	if a.State == AttemptOpened || a.State == AttemptLimited {
		a.Opening.Code(c)
	}
}

// Lease returns the id by which commands refer to the attempt's assignment.
func (a *Attempt) Lease(build ID) ID { return LeaseID(build, a.Worker, a.Ordinal) }

// Active reports whether the attempt is assigned or started, so that its worker may still be working on it.
func (a *Attempt) Active() bool { return a.State == AttemptAssigned || a.State == AttemptStarted }

// Result returns the digest of the attempt's result. The result must have been revealed.
func (a *Attempt) Result() ID { return a.Opening.Summary.Digest() }
