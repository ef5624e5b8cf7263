package build

import (
	"slices"

	"gavel/raftfsm/wire"
)

// An annex holds a run's side outputs (RuleAnnex). What an opening says of its annex is its worker's own claim, and no
// verdict depends on it. Coordinators compare the claim with the annex before they sign that a result is stored.
// docs/spec/PROTOCOL.md, 7.10, has the reasons.

// Annexed is what an opening says of its worker's annex. The zero value says that there is none.
type Annexed struct {
	Sum ID // SHA-256 of the annex
	// Bytes is the size of the annex, and BlobBytes that of the blobs that it names.
	Bytes, BlobBytes uint64
	// Tests and Skipped have a bit for each run, the lowest first. It is set where the run is that of a test, and where
	// its streams are not to be compared.
	Tests, Skipped []byte
	// Width is how many neighbouring runs form a group. It is 1 unless too many runs have printed something.
	Width uint8
	// Streams has a digest for each stream of a group that is not empty, in ascending order of Place.
	Streams []StreamDigest
}

// StreamDigest is the digest of one stream of a group of runs.
type StreamDigest struct {
	Place  uint16 // twice the number of the group, plus 1 for standard error
	Digest ID
}

// Code is the canonical encoding.
func (d *StreamDigest) Code(c *wire.Coder) {
	c.U16(&d.Place)
	c.Bytes32(&d.Digest)
}

// MaxStreamDigests is how many digests of streams an opening for so many runs has room for. They share that room
// with the digests of rows.
func MaxStreamDigests(runs int) int { return 5 + (MaxRows-runs)*32/34 }

// Present reports whether there is an annex.
func (x *Annexed) Present() bool { return x.Bytes > 0 }

// timedBytes returns the size for which an annex extends the time of an upload. No other worker confirms its sizes, so
// the limit is far below that of a result: a false size holds a build up for minutes at most.
func (x *Annexed) timedBytes() uint64 {
	const most = 256 << 20
	return min(most, min(x.Bytes, most)+min(x.BlobBytes, most))
}

// Code is the canonical encoding of an annex that is present.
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

// blind is the nonce of a commitment that also covers an annex: H("annex" ‖ nonce ‖ the encoding).
func (x *Annexed) blind(nonce ID) ID {
	if !x.Present() {
		return nonce
	}
	return wire.NewHasher("annex").Fixed(nonce).Var(wire.Encode(x)).Sum()
}

// Skips reports whether the streams of a run are not to be compared.
func (x *Annexed) Skips(run int) bool {
	return run/8 >= len(x.Skipped) || x.Skipped[run/8]>>(run%8)&1 != 0
}

// TestRuns lists the runs that are those of tests.
func (x *Annexed) TestRuns() (out []uint32) {
	for run := range uint32(8 * len(x.Tests)) {
		if x.Tests[run/8]>>(run%8)&1 != 0 {
			out = append(out, run)
		}
	}
	return out
}

// digest returns the digest that covers a stream of a run, or zeros if the stream is empty in the whole group.
func (x *Annexed) digest(run, stream int) ID {
	at, found := slices.BinarySearchFunc(x.Streams, run/int(x.Width)*2+stream, func(d StreamDigest, place int) int { return int(d.Place) - place })
	if !found {
		return ID{}
	}
	return x.Streams[at].Digest
}

// DeliveredAnnex returns the annex beside the delivered result. It is nil until the result is stored, and for a result
// without one.
func (b *Build) DeliveredAnnex() *Annexed {
	if !b.Delivers || int(b.Uploader) >= len(b.Attempts) {
		return nil
	}
	if a := &b.Attempts[b.Uploader]; a.Stored && a.Opening.Annex.Present() {
		return &a.Opening.Annex
	}
	return nil
}

// StreamsCompared has a byte for each row of the delivered result, or one. Bit 0 says that other machines confirm the
// standard output in the delivered annex, and bit 1 the standard error. It is nil if DeliveredAnnex is.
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

// streamConfirmed says that every run with the same result of a row has the same stream, and that as many other
// workers made such a run as the terms ask for validators.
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

// confirmedFirst moves the first of the holders to the end if the next two have the same streams and it has others.
func (b *Build) confirmedFirst(holders []int) []int {
	streams := func(i int) []StreamDigest { return b.Attempts[holders[i]].Opening.Annex.Streams }
	if len(holders) < 3 || slices.Equal(streams(0), streams(1)) || !slices.Equal(streams(1), streams(2)) {
		return holders
	}
	return append(holders[1:], holders[0])
}
