package build

import (
	"slices"

	"gavel/raftfsm/wire"
)

// An annex holds a run's side outputs (RuleAnnex). What an opening says of its annex is its worker's own claim, and no
// verdict depends on it. Coordinators compare the claim with the annex before they sign that a result is stored.
// docs/spec/PROTOCOL.md, 7.10, has the reasons.

// Annexed is the summary of a worker's annex in its Opening. An annex holds a run's side outputs, such as reports and
// printed text. The zero value means that there is no annex.
type Annexed struct {
	Sum ID // SHA-256 of the annex
	// Bytes is the size of the annex (the run's side outputs). BlobBytes is the total size of the blobs that the annex
	// refers to.
	Bytes, BlobBytes uint64
	// Tests and Skipped are bitmaps with one bit for each run, lowest bit first. A bit in Tests is set if the run is a
	// test. A bit in Skipped is set if the run's standard output and error must not be compared.
	Tests, Skipped []byte
	// Width is how many consecutive runs share one digest in Streams. It is 1 unless too many runs have printed something.
	Width uint8
	// Streams holds the digests of the text that the build's actions printed, sorted by their field Place. Standard output
	// and standard error have separate digests, and an empty one has none. One digest covers Width consecutive actions.
	Streams []StreamDigest
}

// StreamDigest is the digest of the standard output or standard error of a group of runs.
type StreamDigest struct {
	Place  uint16 // twice the number of the group, plus 1 for standard error
	Digest ID
}

// Code encodes or decodes the value in its canonical form.
func (d *StreamDigest) Code(c *wire.Coder) {
	c.U16(&d.Place)
	c.Bytes32(&d.Digest)
}

// MaxStreamDigests returns how many digests of printed text fit into a worker's revealed result (an Opening), for a
// build with the given number of actions. Each action also has a digest of its own there, so more actions leave less
// room.
func MaxStreamDigests(runs int) int { return 5 + (MaxRows-runs)*32/34 }

// Present reports whether the run has an annex, which holds its side outputs.
func (x *Annexed) Present() bool { return x.Bytes > 0 }

// timedBytes returns how many bytes of side outputs count towards the time allowed for an upload. No other worker
// confirms these sizes, so the result is capped far below the limit for outputs. A false size then delays a build by
// minutes at most.
func (x *Annexed) timedBytes() uint64 {
	const maximum = 256 << 20
	return min(maximum, min(x.Bytes, maximum)+min(x.BlobBytes, maximum))
}

// Code encodes or decodes x in its canonical form. x must describe an annex that is present.
func (x *Annexed) Code(c *wire.Coder) {
	c.Bytes32(&x.Sum)
	c.U64(&x.Bytes)
	c.U64(&x.BlobBytes)
	c.Blob(&x.Tests, MaxRows/8)
	c.Blob(&x.Skipped, MaxRows/8)
	c.U8(&x.Width)
	wire.Records(c, &x.Streams, MaxStreamDigests(1))
	if !c.Decoding() || c.Err() != nil {
		return
	}
	if !x.Present() || x.Width == 0 {
		c.Refuse("the annex is invalid: it has %d bytes and groups of %d runs", x.Bytes, x.Width)
	}
	for i, d := range x.Streams {
		if d.Digest == (ID{}) || i > 0 && x.Streams[i-1].Place >= d.Place {
			c.Refuse("the stream digests are out of order, or one is all zeros")
		}
	}
}

// blind mixes x into a commitment's nonce, so that the commitment covers the side outputs too: H("annex" ‖ nonce ‖
// the encoding). Without side outputs, it returns nonce unchanged.
func (x *Annexed) blind(nonce ID) ID {
	if !x.Present() {
		return nonce
	}
	return wire.NewHasher("annex").Fixed(nonce).Var(wire.Encode(x)).Sum()
}

// Skips reports whether a run's standard output and standard error are excluded from the comparison between workers.
func (x *Annexed) Skips(run int) bool {
	return run/8 >= len(x.Skipped) || x.Skipped[run/8]>>(run%8)&1 != 0
}

// TestRuns returns the indexes of the runs that are tests.
func (x *Annexed) TestRuns() (out []uint32) {
	for run := range uint32(8 * len(x.Tests)) {
		if x.Tests[run/8]>>(run%8)&1 != 0 {
			out = append(out, run)
		}
	}
	return out
}

// digest returns the digest of the text that the action with index `run` printed. The argument `stream` is 0 for
// standard output and 1 for standard error. One digest covers x.Width consecutive actions. The result is zero if none
// of them printed to that stream.
func (x *Annexed) digest(run, stream int) ID {
	at, found := slices.BinarySearchFunc(x.Streams, run/int(x.Width)*2+stream, func(d StreamDigest, place int) int { return int(d.Place) - place })
	if !found {
		return ID{}
	}
	return x.Streams[at].Digest
}

// DeliveredAnnex returns the summary of the side outputs that were uploaded with the delivered result. It is nil until
// the result is stored, and for a result without side outputs.
func (b *Build) DeliveredAnnex() *Annexed {
	if !b.Delivers || int(b.Uploader) >= len(b.Attempts) {
		return nil
	}
	if a := &b.Attempts[b.Uploader]; a.Stored && a.Opening.Annex.Present() {
		return &a.Opening.Annex
	}
	return nil
}

// StreamsCompared reports which printed text of the delivered result other machines have confirmed. It returns one byte
// for each action (row), or a single byte for an ordinary build. Bit 0 is set if the standard output is confirmed, and
// bit 1 if the standard error is. The result is nil if DeliveredAnnex returns nil.
func (b *Build) StreamsCompared() []byte {
	if b.DeliveredAnnex() == nil {
		return nil
	}
	own := &b.Attempts[b.Uploader]
	out := make([]byte, max(1, len(own.Opening.Rows)))
	for row := range out {
		for stream := range 2 {
			if b.streamConfirmed(own, row, stream) {
				out[row] |= 1 << stream
			}
		}
	}
	return out
}

// streamConfirmed reports whether other workers confirm the text that one action printed in the attempt `own`. The
// argument `row` is the action's index in the build. The argument `stream` is 0 for standard output and 1 for standard
// error.
//
// Every run that got the same result for that action must have printed the same text. And the number of other workers
// with such a run must be at least b.Terms.Validators.
func (b *Build) streamConfirmed(own *Attempt, row, stream int) bool {
	x := &own.Opening.Annex
	if x.Skips(row) || own.limited() {
		return false
	}
	digest, others := x.digest(row, stream), 0
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if a.State != AttemptOpened || a.LackedBytes || a.row(row) != own.row(row) || len(own.Opening.Rows) == 0 && !b.Has(a) {
			continue
		}
		if y := &a.Opening.Annex; y.Skips(row) || y.digest(row, stream) != digest {
			return false
		}
		if a.Worker != own.Worker && a.Round != RoundRecheck && !a.Slashed {
			others++
		}
	}
	return others >= int(b.Terms.Validators)
}

// confirmedFirst reorders the attempts that can upload the result, so that the requester gets standard output and error
// that a second worker confirms. The argument lists indexes in b.Attempts. If its second and third attempts printed the
// same text and its first printed something else, the first moves to the end.
func (b *Build) confirmedFirst(holders []int) []int {
	streams := func(i int) []StreamDigest { return b.Attempts[holders[i]].Opening.Annex.Streams }
	if len(holders) < 3 || slices.Equal(streams(0), streams(1)) || !slices.Equal(streams(1), streams(2)) {
		return holders
	}
	return append(holders[1:], holders[0])
}
