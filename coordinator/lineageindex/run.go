package lineageindex

import (
	"encoding/binary"
	"math"

	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// runKey identifies one run of an action in the index. It has three big-endian numbers, so keys sort in the order of
// the transparency log.
//
// The first 8 bytes are the build's item number in the log. The next 2 are the action's index in a shift (a build of
// many actions) plus 1, or 0 for a build of one action. The last 2 are 0 for the delivered result, and for any other
// result the index of the worker's attempt plus 1.
type runKey [12]byte

func keyOf(item uint64, row, variant int) (k runKey) {
	binary.BigEndian.PutUint64(k[:], item)
	binary.BigEndian.PutUint16(k[8:], uint16(row+1))
	binary.BigEndian.PutUint16(k[10:], uint16(variant))
	return k
}

func (k runKey) item() uint64 { return binary.BigEndian.Uint64(k[:]) }

// inverted flips all bits of a key, so that the newest run sorts first. A second call restores the key.
func (k runKey) inverted() runKey {
	for i := range k {
		k[i] = ^k[i]
	}
	return k
}

// owner identifies the requester of a build.
type owner struct {
	Account  build.ID
	Job      build.ID // the digest of the CI job's record; zero if the requester is not a CI job
	Isolated bool
}

// Code implements wire.Record.
func (o *owner) Code(c *wire.Coder) { c.Bytes32(&o.Account); c.Bytes32(&o.Job); c.Bool(&o.Isolated) }

// run is one result of a step: either the delivered result or a refuted answer.
type run struct {
	key runKey // not encoded
	lineage.Step
	owner
	Requester  string // the requester's account name
	WallMillis int64
	Assurance  assurance.Assurance
	Refuted    bool
	// Action is the digest of the step's action in the farm's format. It is zero if the action had left the store before the run was indexed.
	Action lineage.Digest
}

// Code implements wire.Record.
func (r *run) Code(c *wire.Coder) {
	c.Bytes32(&r.Build)
	r.owner.Code(c)
	c.String(&r.Requester, math.MaxUint16)
	c.I64(&r.WallMillis)
	c.Bool(&r.Refuted)
	c.Bytes32(&r.Action.SHA256)
	c.I64(&r.Action.SizeBytes)
	a := &r.Assurance
	for _, n := range []*int{&r.Row, &a.Validators, &a.Confirmations, &a.Contradictions} {
		short := uint32(*n)
		c.U32(&short)
		if c.Decoding() {
			*n = int(int32(short))
		}
	}
	c.U8((*uint8)(&a.Verdict))
	c.String(&a.Pool, math.MaxUint16)
	c.String(&a.Image, math.MaxUint16)
	c.Strings(&a.Tools, build.MaxAttempts, math.MaxUint16)
	c.Bool(&a.Failed)
	narrowed := a.Narrowed() // any other draw changes no verdict, and is not stored
	if !c.More(a.Warm || narrowed) {
		return
	}
	c.Bool(&a.Warm)
	if c.More(narrowed) {
		codeNarrowed(c, a)
	} else if !a.Warm {
		c.Refuse("the mark of a warm run must be omitted from a cold one")
	}
}

// codeNarrowed encodes or decodes the draw of a run whose draw was narrowed, that is, had so few workers that all of
// them may be the builder's accomplices.
func codeNarrowed(c *wire.Coder, a *assurance.Assurance) {
	d := &a.Draw
	for _, n := range []*int{&d.Parties, &d.Accomplices, &d.AllowedPPM, &d.Ordered, &d.Others, &d.Asked, &d.Answered} {
		short := uint32(*n)
		c.U32(&short)
		if c.Decoding() {
			*n = int(short)
		}
	}
	c.Bool(&d.Older)
	if max(d.Parties, d.Accomplices, d.Ordered, d.Others, d.Asked, d.Answered) > build.MaxAttempts || a.Confirmations < 0 || !a.Narrowed() {
		c.Refuse("a run's draw must be omitted unless it was narrowed")
	}
}

func (r *run) action() cas.Digest { return cas.OfSum(r.Action.SHA256, r.Action.SizeBytes) }

const rankRefuted = 255

// rank orders runs by how well they were checked. The best run has the lowest rank.
func (r *run) rank() byte {
	switch {
	case r.Refuted:
		return rankRefuted
	case r.Assurance.Meets(assurance.Strict()) == nil:
		return 250 - byte(min(r.Assurance.Confirmations, 250))
	case r.Assurance.Meets(assurance.Order{Succeeded: true}) == nil:
		return 251
	}
	return 252
}
