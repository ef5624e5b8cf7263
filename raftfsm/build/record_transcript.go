package build

import (
	"bytes"
	"fmt"
	"slices"

	"gavel/raftfsm/wire"
)

const (
	// TranscriptVersion is the newest version of Transcript's encoding. Builds under RuleFifthTranscript have it.
	TranscriptVersion = 5
	// oldTranscriptVersion is the version for builds before RuleThirdTranscript.
	oldTranscriptVersion = 2
)

// MaxTranscriptBytes is the maximum size of a transcript that is read. The largest build record gives a transcript of
// only a few megabytes.
const MaxTranscriptBytes = 16 << 20

// Party is an account that appears in a build's record, with its data at the time of the settlement.
type Party struct {
	ID      ID
	Key     []byte // PKIX DER
	Name    string
	Machine string // of a worker
	Class   string // of a worker
	// Operator is the operator that the account belongs to, or empty.
	Operator string
	// Host is the host that a worker has reported for itself. A transcript encodes it after the build, and only under
	// RuleHostsNamed.
	Host Host
}

// Code encodes or decodes the value in its canonical form.
func (p *Party) Code(c *wire.Coder) {
	c.Bytes32(&p.ID)
	c.Blob(&p.Key, 512)
	c.String(&p.Name, MaxNameBytes)
	c.String(&p.Machine, MaxNameBytes)
	c.String(&p.Class, MaxClassBytes)
	c.String(&p.Operator, MaxNameBytes)
}

// Transcript is the full record of a settled build, with everything needed to judge the build again and to check all
// its draws. The coordinators sign its digest with their group key.
type Transcript struct {
	Cluster      ID
	Simulated    bool
	GroupKey     [96]byte // compressed, in G2
	WallMillis   int64    // the leader's clock at the last tick before the settlement, for information only
	Params       Params
	Pool         Pool
	Coordinators []Coordinator
	Parties      []Party // sorted by id: the requester, bidders, builders, validators
	Build        Build
}

// Code encodes or decodes the value in its canonical form.
func (t *Transcript) Code(c *wire.Coder) {
	version := t.version()
	c.U8(&version)
	if c.Decoding() && c.Err() == nil && (version < oldTranscriptVersion || version > TranscriptVersion) {
		c.Refuse("the transcript has version %d, but this binary reads only versions %d to %d", version, oldTranscriptVersion, TranscriptVersion)
		return
	}
	var claim []byte
	if !c.Decoding() {
		m := t.Claim()
		claim = wire.Encode(&m)
	}
	c.Blob(&claim, MaxTranscriptBytes)
	t.codeRest(c)
	if c.Decoding() && c.Err() == nil {
		if m := t.Claim(); !bytes.Equal(wire.Encode(&m), claim) {
			c.Refuse("a transcript's claim does not match its content")
		} else if version != t.version() {
			c.Refuse("the transcript has version %d, but its rules have version %d", version, t.version())
		}
	}
}

// version returns the version of the encoding, which follows from the build's rules.
func (t *Transcript) version() uint8 { return t.Build.Rules.transcriptVersion() }

// transcriptVersion returns the version of the transcripts of builds under these rules.
func (r Rules) transcriptVersion() uint8 {
	switch {
	case r.Has(RuleFifthTranscript):
		return TranscriptVersion
	case r.Has(RuleFourthTranscript):
		return 4
	case r.Has(RuleThirdTranscript):
		return 3
	}
	return oldTranscriptVersion
}

// codeRest encodes or decodes all of the transcript except its version and its claim.
func (t *Transcript) codeRest(c *wire.Coder) {
	c.Bytes32(&t.Cluster)
	c.Bool(&t.Simulated)
	codeGroupKey(c, &t.GroupKey)
	c.I64(&t.WallMillis)
	t.Params.Code(c)
	t.Pool.Code(c)
	wire.Records(c, &t.Coordinators, 64)
	wire.Records(c, &t.Parties, MaxWorkers)
	t.Build.Code(c)
	if t.Build.Rules.Has(RuleHostsNamed) {
		for i := range t.Parties {
			t.Parties[i].Host.Code(c)
		}
	}
}

func codeGroupKey(c *wire.Coder, key *[96]byte) {
	half := [2][48]byte{[48]byte(key[:48]), [48]byte(key[48:])}
	wire.Fixed48(c, &half[0])
	wire.Fixed48(c, &half[1])
	copy(key[:48], half[0][:])
	copy(key[48:], half[1][:])
}

// Digest is the transcript's digest; see ClaimedTranscript.
func (t *Transcript) Digest() ID { return TranscriptDigest(wire.Encode(t)) }

// ReadTranscript decodes a transcript and checks its digest.
func ReadTranscript(raw []byte, digest ID) (*Transcript, error) {
	if len(raw) > MaxTranscriptBytes {
		return nil, fmt.Errorf("reading transcript: it has %d bytes, but at most %d are allowed", len(raw), MaxTranscriptBytes)
	}
	if got := TranscriptDigest(raw); got != digest {
		return nil, fmt.Errorf("reading transcript: its digest is %x, want %x", got, digest)
	}
	t := new(Transcript)
	if err := wire.Decode(raw, t); err != nil {
		return nil, fmt.Errorf("reading transcript: %w", err)
	}
	return t, nil
}

// Party finds a party by its account.
func (t *Transcript) Party(id ID) (*Party, bool) {
	i, ok := slices.BinarySearchFunc(t.Parties, id, func(p Party, id ID) int { return wire.Compare32(p.ID, id) })
	if !ok {
		return nil, false
	}
	return &t.Parties[i], true
}

// Named returns the ids of the requester and of all workers that bid for the build or ran it, sorted.
func (b *Build) Named() []ID {
	out := []ID{b.Requester}
	for i := range b.Bids {
		out = append(out, b.Bids[i].Worker)
	}
	for i := range b.Attempts {
		out = append(out, b.Attempts[i].Worker)
	}
	for i := range b.Penalties {
		out = append(out, b.Penalties[i].Worker)
	}
	slices.SortFunc(out, wire.Compare32)
	return slices.Compact(out)
}

// MaxCertified is the maximum number of transcripts in one certificate. The limit is needed because the certificate is
// repeated in the statement about each of its builds.
const MaxCertified = 64

// PurposeCertificate is the beacon purpose of the signature with which the coordinators certify transcripts.
const PurposeCertificate = "certificate"

// CertificateSubject returns the digest that a certificate's signature covers: H("certificate" ‖ count ‖
// transcripts).
func CertificateSubject(transcripts []ID) ID {
	h := wire.NewHasher("certificate").U64(uint64(len(transcripts)))
	for _, t := range transcripts {
		h = h.Fixed(t)
	}
	return h.Sum()
}

// Certificate is the coordinators' group signature over the digests of several build transcripts.
type Certificate struct {
	Transcripts []ID
	Signature   [48]byte
}

// Code encodes or decodes the value in its canonical form.
func (t *Certificate) Code(c *wire.Coder) {
	wire.List(c, &t.Transcripts, MaxCertified, (*wire.Coder).Bytes32)
	wire.Fixed48(c, &t.Signature)
}
