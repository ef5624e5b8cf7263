package build

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Claim is a summary of a build's transcript that is short enough to be sent in a command. The transcript's digest
// covers the claim and the hash of the rest. So the claim and that hash are enough to prove that the coordinators
// certified the claim.
type Claim struct {
	Cluster   ID
	GroupKey  [96]byte // under which it was certified, compressed, in G2
	Build     ID
	Requester ID // the owner of the inputs
	Pool      string
	// The following fields describe the action, and are copied from Terms.
	ActionDigest  ID
	ActionBytes   uint64
	Platform      string
	TimeoutMillis int64 // in a spot pool that pays by time, the runs' time limit
	InputBytes    uint64
	Validators    uint32
	Stake         escrow.Credits // what each party staked
	Verdict       State
	Delivers      bool
	Result        ID       // the delivered result's digest
	Classes       []string // fingerprint classes of the machines that had the result, sorted
	Took          []string // domains that took part in the build, sorted
	LeftOut       RowPlan  // rows of a shift that the result leaves out, as a challenge's panel must too
	Kind          string   // of machines, as in Terms
	Size          Size     // as in Terms, but only in a pool that pays by time, where a challenge's panel is paid and stopped by it
	Profile       Profile  // as in Build
	Version       uint8    // of the transcript, which its digest covers; 0 for version 2

	beforeRows     bool  // as in Commit
	beforeProfiles bool  // as in Register
	newestVersion  uint8 // of transcripts, under the rules by which the claim is decoded; 0 means TranscriptVersion
}

// MaxClaimBytes is the maximum size of an encoded Claim, which must fit into a command.
const MaxClaimBytes = 48 << 10

// Code encodes or decodes the value in its canonical form.
func (m *Claim) Code(c *wire.Coder) {
	c.Bytes32(&m.Cluster)
	codeGroupKey(c, &m.GroupKey)
	c.Bytes32(&m.Build)
	c.Bytes32(&m.Requester)
	c.String(&m.Pool, MaxNameBytes)
	c.Bytes32(&m.ActionDigest)
	c.U64(&m.ActionBytes)
	c.String(&m.Platform, MaxPlatformBytes)
	c.I64(&m.TimeoutMillis)
	c.U64(&m.InputBytes)
	c.U32(&m.Validators)
	m.Stake.Code(c)
	c.U8((*uint8)(&m.Verdict))
	c.Bool(&m.Delivers)
	c.Bytes32(&m.Result)
	c.Strings(&m.Classes, MaxAttempts, MaxClassBytes)
	c.Strings(&m.Took, MaxAttempts, MaxNameBytes)
	if !m.beforeRows && c.More(m.LeftOut != "" || m.Kind != "" || m.Size.Declared() || m.Profile.Number > 0) {
		m.codeEnd(c)
	}
}

// codeEnd encodes or decodes the claim's optional fields: LeftOut, Kind, Size, Profile and Version. Empty fields at the
// end are omitted.
func (m *Claim) codeEnd(c *wire.Coder) {
	m.LeftOut.Code(c)
	if !c.More(m.Kind != "" || m.Size.Declared() || m.Profile.Number > 0) {
		if c.Err() == nil && m.LeftOut == "" {
			c.Refuse("an empty list of skipped rows must be omitted")
		}
	} else {
		c.String(&m.Kind, MaxNameBytes)
		if c.More(m.Size.Declared() || m.Profile.Number > 0) {
			m.Size.codeFields(c)
			if !m.beforeProfiles && c.More(m.Profile.Number > 0) {
				m.Profile.Code(c)
				m.codeVersion(c)
			} else {
				m.Size.refuseEmpty(c)
			}
		} else if c.Err() == nil && m.Kind == "" {
			c.Refuse("an empty machine kind must be omitted")
		}
	}
}

// codeVersion encodes or decodes the transcript's version, which follows the profile.
func (m *Claim) codeVersion(c *wire.Coder) {
	newest := cmp.Or(m.newestVersion, TranscriptVersion)
	if newest == oldTranscriptVersion || !c.More(m.Version > 0) {
		return
	}
	c.U8(&m.Version)
	if c.Err() == nil && (m.Version <= oldTranscriptVersion || m.Version > newest) {
		c.Refuse("the claim names version %d of transcripts, want %d or none", m.Version, newest)
	}
}

// DecodeClaim decodes a Claim in the format of the given rules.
func DecodeClaim(raw []byte, r Rules) (*Claim, error) {
	m := &Claim{beforeRows: !r.Has(RuleRowsCompared), beforeProfiles: !r.Has(RuleOneProfile), newestVersion: r.transcriptVersion()}
	return m, wire.Decode(raw, m)
}

// Claim derives the transcript's short summary from its other fields.
func (t *Transcript) Claim() Claim {
	b := &t.Build
	m := Claim{
		Cluster: t.Cluster, GroupKey: t.GroupKey, Build: b.ID, Requester: b.Inputs(), Pool: b.Terms.Pool, ActionDigest: b.Terms.ActionDigest, ActionBytes: b.Terms.ActionBytes,
		Platform: b.Terms.Platform, TimeoutMillis: b.Terms.TimeoutMillis, InputBytes: b.Terms.InputBytes, Validators: b.Terms.Validators,
		Stake: b.Stake, Verdict: b.Verdict, Delivers: b.Delivers, Result: b.Delivered, LeftOut: b.LeftOut, Kind: b.Terms.Kind, Profile: b.Profile,
	}
	if t.Pool.PaysByTime() {
		m.Size = b.Terms.Size
	}
	if t.Pool.timedAuctions() { // the maximum price may have shortened the runs, and a challenge has none
		m.TimeoutMillis = t.Pool.LimitMillis(&b.Terms)
	}
	if t.version() != oldTranscriptVersion {
		m.Version = t.version()
	}
	for i := range b.Attempts {
		a := &b.Attempts[i]
		m.Took = append(m.Took, a.Domain)
		if b.Delivers && b.Confirms(a) {
			m.Classes = append(m.Classes, a.Class)
		}
	}
	slices.Sort(m.Took)
	slices.Sort(m.Classes)
	m.Took, m.Classes = slices.Compact(m.Took), slices.Compact(m.Classes)
	return m
}

// claimHead is the number of bytes before the claim in an encoded transcript: the version and the claim's length.
const claimHead = 5

// SplitTranscript returns the claim in a transcript's canonical bytes and the hash of
// what follows it. ok is false if the bytes are too short for a transcript.
func SplitTranscript(raw []byte) (claim []byte, rest ID, ok bool) {
	if len(raw) < claimHead {
		return nil, ID{}, false
	}
	n := uint64(binary.BigEndian.Uint32(raw[1:]))
	if n > uint64(len(raw)-claimHead) {
		return nil, ID{}, false
	}
	return raw[claimHead : claimHead+n], sha256.Sum256(raw[claimHead+n:]), true
}

// ClaimedTranscript computes a transcript's digest from its claim and the hash of its remaining bytes: H("transcript"
// ‖ version ‖ claim ‖ SHA-256(rest)). The version is the one that the claim names, or else 2.
func ClaimedTranscript(claim []byte, rest ID) ID {
	version := uint64(oldTranscriptVersion)
	if m, err := DecodeClaim(claim, NewestRules); err == nil && m.Version > 0 {
		version = uint64(m.Version)
	}
	return wire.NewHasher("transcript").U64(version).Var(claim).Fixed(rest).Sum()
}

// TranscriptDigest returns the digest of an encoded transcript. If raw is too short to be a transcript, the result is a
// digest that no transcript can have.
func TranscriptDigest(raw []byte) ID {
	claim, rest, ok := SplitTranscript(raw)
	if !ok {
		return wire.NewHasher("no-transcript").Var(raw).Sum()
	}
	return wire.NewHasher("transcript").U64(uint64(raw[0])).Var(claim).Fixed(rest).Sum()
}
