// Package sideoutputs holds the side outputs of a run: standard output, standard error, gavel's remarks, and files that are
// not compared. The protocol calls them the annex (docs/spec/PROTOCOL.md, 7.10). The package uploads and fetches
// nothing. Only one worker vouches for an annex, so it never decides a verdict, and its files never count as verified.
package sideoutputs

import (
	"fmt"
	"time"

	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// MaxStreamBytes limits the size of one run's stdout, and of its stderr. The limit is needed because a client holds the
	// whole stream in memory to decrypt it.
	MaxStreamBytes = 256 << 20
	// Grace is the time between SIGTERM and SIGKILL for a command at its time limit.
	Grace = 5 * time.Second
	// MaxBytes limits the size of an encoded Annex, the list of a build's side outputs. It is slightly more than the limit
	// for a manifest (the list of a result's files), because an Annex may list just as many files.
	MaxBytes = build.MaxManifestBytes + 1024
	// sealBytes is the overhead of encrypting a stream: an X25519 public key and an authentication tag.
	sealBytes = 32 + 16
)

// These flags say whether an action's stdout and its stderr were compared between workers. They are bits in the
// protocol's field streams_compared, which has one byte for each action of a build.
const (
	StdoutCompared = 1 << iota
	StderrCompared
)

// Annex lists the side outputs of a build, such as its standard output. The worker that uploads a result stores the
// annex as a blob beside the manifest.
type Annex struct {
	Runs []Run // one for each row of a shift, or one
}

// Run describes the side outputs of one command.
type Run struct {
	Stdout, Stderr Stream
	// Remarks are gavel's own lines about the run, for people.
	Remarks Stream
	// Files are the reports, and the outputs of a command that was stopped at its time limit. They are
	// sorted as in a manifest.
	Files []build.Output
	// TookMillis is the command's duration, at least 1. It is 0 for an action of a shift that did not run.
	TookMillis uint64
	// EndedShift says that this action hit a limit, and so ended the whole shift (the build that ran it in a batch of
	// actions).
	EndedShift bool
}

// Streams returns standard output, standard error and the remarks.
func (r *Run) Streams() [3]*Stream { return [3]*Stream{&r.Stdout, &r.Stderr, &r.Remarks} }

// Stream refers to the stored text of one output stream, such as standard error. The zero value is an empty stream.
type Stream struct {
	Plain Blob
	// Sealed is the text encrypted to the LogKey of the build's terms. If it is not zero, the store has only this blob and
	// not Plain.
	Sealed Blob
	// Cut says that the command printed more than MaxStreamBytes bytes, and that the stream was truncated to that size.
	Cut bool
}

// Blob identifies a blob by its SHA-256 and size. The zero value stands for empty content.
type Blob struct {
	Sum  build.ID
	Size uint64
}

// BlobOf converts a digest to a Blob.
func BlobOf(d cas.Digest) Blob {
	if d.Size == 0 {
		return Blob{}
	}
	return Blob{d.Sum(), uint64(d.Size)}
}

// Digest returns the digest of the bytes.
func (b Blob) Digest() cas.Digest {
	if b.Size == 0 {
		return cas.Of(nil)
	}
	return cas.OfSum(b.Sum, int64(b.Size))
}

// Stored returns the blob under which the farm's store keeps the stream. That is the encrypted blob if there is one,
// and otherwise the plain text.
func (s Stream) Stored() Blob {
	if s.Sealed.Size > 0 {
		return s.Sealed
	}
	return s.Plain
}

// Blobs returns the digests of the streams and files that the annex refers to, without empty blobs. The store must have
// all of them.
func (a *Annex) Blobs() (out []cas.Digest) {
	add := func(b Blob) {
		if b.Size > 0 {
			out = append(out, b.Digest())
		}
	}
	for i := range a.Runs {
		r := &a.Runs[i]
		for _, s := range r.Streams() {
			add(s.Stored())
		}
		for _, f := range r.Files {
			add(Blob{f.Digest, f.Size})
		}
	}
	return cas.Unique(out)
}

// Decode reads an annex.
func Decode(raw []byte) (*Annex, error) {
	a := new(Annex)
	if err := wire.Decode(raw, a); err != nil {
		return nil, fmt.Errorf("reading side outputs: %w", err)
	}
	return a, nil
}

// Code encodes or decodes the Annex in the canonical wire format.
func (a *Annex) Code(c *wire.Coder) { wire.Records(c, &a.Runs, build.MaxRows) }

// Code encodes or decodes the Run in the canonical wire format.
func (r *Run) Code(c *wire.Coder) {
	for _, s := range r.Streams() {
		s.code(c)
	}
	wire.Records(c, &r.Files, build.MaxOutputs)
	c.U64(&r.TookMillis)
	c.Bool(&r.EndedShift)
	if c.Decoding() && c.Err() == nil {
		if err := (&build.Manifest{Status: build.StatusExited, Outputs: r.Files}).Validate(); err != nil {
			c.Refuse("%v", err)
		}
	}
}

func (s *Stream) code(c *wire.Coder) {
	s.Plain.code(c, MaxStreamBytes)
	s.Sealed.code(c, 2*MaxStreamBytes)
	c.Bool(&s.Cut)
}

func (b *Blob) code(c *wire.Coder, maximum uint64) {
	c.U64(&b.Size)
	if b.Size > maximum {
		c.Refuse("a stream has %d bytes, but at most %d are allowed", b.Size, maximum)
	} else if b.Size > 0 {
		c.Bytes32(&b.Sum)
	}
}
