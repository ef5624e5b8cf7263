package audit

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/tlog"
)

// resumeVersion is the version of the state's encoding.
const resumeVersion = 2

// resumeState is the state of an audit that has reached the end of an epoch and has found no violation.
type resumeState struct {
	Cluster raftfsm.ID
	Seen    seenCheckpoint
	Terms   auditTerms
	// Leaves is the number of leaves checked so far. The last of them ends an epoch. If Leaves is 0, only Cluster and Seen are valid.
	Leaves   uint64
	Position tlog.Position
	Epochs   uint64
	Index    uint64
	Counts   [8]uint64
	Keys     [][]byte // the cluster's keys, newest last
	Waiting  []raftfsm.TranscriptOf
	Recent   [][32]byte
	Events   []event
	Files    map[string][32]byte // SHA-256 of the files that were read, by path
	Ledger   ledger
	Snapshot []byte
}

// Code encodes or decodes the state in its canonical form.
func (r *resumeState) Code(c *wire.Coder) {
	version := uint8(resumeVersion)
	c.U8(&version)
	if c.Decoding() && version != resumeVersion {
		c.Refuse("resume state has version %d, but this binary reads version %d", version, resumeVersion)
	}
	c.Bytes32(&r.Cluster)
	c.Blob(&r.Seen.Note, tlog.MaxNoteBytes)
	codeSigners(c, &r.Seen.Keys, &r.Seen.Events)
	wire.List(c, &r.Seen.Recoveries, 1<<16, (*wire.Coder).Bytes32)
	c.Bytes32(&r.Terms.Rules)
	c.Bytes32(&r.Terms.Options)
	c.U64(&r.Leaves)
	c.U64(&r.Position.Size)
	wire.List(c, &r.Position.Hashes, 8, func(c *wire.Coder, level *[][32]byte) {
		wire.List(c, level, 256, (*wire.Coder).Bytes32)
	})
	c.U64(&r.Epochs)
	c.U64(&r.Index)
	for i := range r.Counts {
		c.U64(&r.Counts[i])
	}
	codeSigners(c, &r.Keys, &r.Events)
	wire.List(c, &r.Waiting, raftfsm.MaxUnderWay+raftfsm.MaxSettled, func(c *wire.Coder, t *raftfsm.TranscriptOf) {
		c.Bytes32(&t.Build)
		c.Bytes32(&t.Digest)
		c.Blob(&t.Bytes, tlog.MaxFileBytes)
	})
	wire.List(c, &r.Recent, maxSegmentLeaves, (*wire.Coder).Bytes32)
	wire.SortedMap(c, &r.Files, 1<<28, strings.Compare, func(c *wire.Coder, p *string) { c.String(p, 256) }, (*wire.Coder).Bytes32)
	r.Ledger.Code(c)
	c.Blob(&r.Snapshot, MaxResumeBytes)
}

// codeSigners encodes the data needed to verify a checkpoint: the cluster's keys, and the event leaves, which
// include the coordinator rosters.
func codeSigners(c *wire.Coder, keys *[][]byte, events *[]event) {
	wire.List(c, keys, 1<<16, func(c *wire.Coder, k *[]byte) { c.Blob(k, 512) })
	wire.List(c, events, 1<<24, func(c *wire.Coder, e *event) {
		c.U64(&e.index)
		c.Blob(&e.raw, tlog.MaxEntryBytes)
	})
}

// seenCheckpoint is a signed checkpoint with the keys and rosters needed to verify its signatures. The keys and rosters are
// saved too, because a truncated log may no longer have them. Without them the checkpoint would look forged, and could not
// prove the truncation.
type seenCheckpoint struct {
	Note       []byte
	Keys       [][]byte
	Events     []event
	Recoveries []raftfsm.ID
}

// open verifies the checkpoint's signatures and returns the parsed checkpoint.
func (s *seenCheckpoint) open(g *raftfsm.Genesis) (*tlog.Opened, error) {
	if len(s.Keys) == 0 || !equal(s.Keys[0], g.ClusterKey) {
		return nil, errors.New("the first cluster key in the saved state differs from the one in the genesis")
	}
	then := auditor{genesis: g, o: Options{Recoveries: s.Recoveries}, clusterKeys: s.Keys, events: s.Events}
	return then.verifySignatures(s.Note)
}

// auditTerms holds digests of the rules and options that affect an audit's findings.
type auditTerms struct{ Rules, Options [32]byte }

func termsOf(o *Options) auditTerms {
	options := wire.NewHasher("audit-options")
	if o.List != nil {
		options = options.Var([]byte("copy"))
	}
	for _, id := range slices.Compact(slices.SortedFunc(slices.Values(o.Recoveries), wire.Compare32)) {
		if id != (raftfsm.ID{}) { // a zero id means that the farm was never recovered
			options = options.Fixed(id)
		}
	}
	return auditTerms{wire.NewHasher("audit-rules").U64(uint64(build.NewestRules)).U64(uint64(build.NewestRules.Draft())).Sum(), options.Sum()}
}

// counts returns pointers to the report's counters, in the order used by the resume state.
func (r *Report) counts() []*uint64 {
	return []*uint64{&r.Leaves, &r.Builds, &r.Undelivered, &r.Epochs, &r.Entries, &r.Commands, &r.Auctions, &r.Draws, &r.Transfers}
}

// readResume decodes a state and checks the digest at its end.
func readResume(raw []byte) (*resumeState, error) {
	n := len(raw) - sha256.Size
	if n < 0 || len(raw) > MaxResumeBytes {
		return nil, fmt.Errorf("resume state has %d bytes, want %d to %d", len(raw), sha256.Size, MaxResumeBytes)
	}
	if resumeDigest(raw[:n]) != [32]byte(raw[n:]) {
		return nil, errors.New("resume state is damaged or was changed: its checksum does not match its content")
	}
	r := new(resumeState)
	if err := wire.Decode(raw[:n], r); err != nil {
		return nil, fmt.Errorf("resume state: %w", err)
	}
	return r, nil
}

func resumeDigest(raw []byte) [32]byte { return wire.NewHasher("audit-resume").Var(raw).Sum() }
