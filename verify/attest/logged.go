package attest

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	bundlepb "github.com/sigstore/protobuf-specs/gen/pb-go/bundle/v1"
	commonpb "github.com/sigstore/protobuf-specs/gen/pb-go/common/v1"
	rekorpb "github.com/sigstore/protobuf-specs/gen/pb-go/rekor/v1"
	trustrootpb "github.com/sigstore/protobuf-specs/gen/pb-go/trustroot/v1"
	"google.golang.org/protobuf/types/known/timestamppb"

	"gavel/verify/keys"
)

// ErrLogEntry says that the log entry in a bundle cannot be used, or is not about the bundle's statement.
var ErrLogEntry = errors.New("the bundle's log entry does not match the bundle")

// LogEntry is the position of a signed statement in the log, with the data to check its inclusion offline.
type LogEntry struct {
	LogID [32]byte // the result of LogID for the log's origin and key
	Index uint64   // the leaf's index
	Body  []byte   // the leaf, as returned by Leaf
	// Size and Root are the size and root hash of the log's Merkle tree. Proof is the leaf's RFC 6962 inclusion proof in that
	// tree.
	Size  uint64
	Root  [32]byte
	Proof [][32]byte
	// Checkpoint is the log's signed note for the tree that Size and Root describe.
	Checkpoint []byte
}

func (e *LogEntry) validate() error {
	switch {
	case e.Index >= e.Size:
		return fmt.Errorf("leaf %d is outside a tree of size %d", e.Index, e.Size)
	case e.Size >= 1<<63:
		return fmt.Errorf("the tree size %d does not fit in 63 bits", e.Size) // a bundle stores the size as an int64
	case len(e.Proof) > maxProofHashes:
		return fmt.Errorf("the proof has %d hashes, but the limit is %d", len(e.Proof), maxProofHashes)
	case len(e.Checkpoint) == 0 || len(e.Checkpoint) > maxCheckpointBytes:
		return fmt.Errorf("the checkpoint has %d bytes, want 1 to %d", len(e.Checkpoint), maxCheckpointBytes)
	}
	return e.matchCheckpoint()
}

// matchCheckpoint compares e.Size and e.Root with the checkpoint, whose first three lines are the origin,
// the size, and the root in base64. Some readers use the fields and others use the checkpoint, so both
// must agree.
func (e *LogEntry) matchCheckpoint() error {
	lines := strings.SplitN(string(e.Checkpoint), "\n", 4)
	if len(lines) < 4 || lines[1] != strconv.FormatUint(e.Size, 10) || lines[2] != base64.StdEncoding.EncodeToString(e.Root[:]) {
		return errors.New("the entry's tree size or root does not match the checkpoint")
	}
	return nil
}

// LogID returns the id of a log in bundles and trusted roots: SHA-256(origin ‖ "\n" ‖ 0x01 ‖ key), where
// key is the log's Ed25519 key (C2SP signed-note). Checkpoints use the first four bytes as the key id.
func LogID(origin string, logKeyPKIX []byte) ([32]byte, error) {
	pub, err := keys.ParsePKIX(logKeyPKIX)
	if err != nil {
		return [32]byte{}, fmt.Errorf("computing the id of log %s: %w", origin, err)
	}
	raw, ok := pub.(ed25519.PublicKey)
	if !ok {
		return [32]byte{}, fmt.Errorf("computing the id of log %s: the key has type %T, but public verifiers need Ed25519", origin, pub)
	}
	const noteEd25519 = 0x01
	return sha256.Sum256(append(append([]byte(origin), '\n', noteEd25519), raw...)), nil
}

// AssembleLogged is like Assemble, but adds the statement's log entry to the bundle, so that
// cosign checks inclusion too. It refuses an entry about another statement, signature or key.
// The caller must check the entry's proof and checkpoint.
func AssembleLogged(statement, sig []byte, pub crypto.PublicKey, entry *LogEntry) ([]byte, error) {
	b, err := newBundle(statement, sig, pub)
	if err != nil {
		return nil, fmt.Errorf("assembling bundle: %w", err)
	}
	pkix, err := keys.PKIX(pub)
	if err != nil {
		return nil, fmt.Errorf("assembling bundle: %w", err)
	}
	if err := entry.validate(); err != nil {
		return nil, fmt.Errorf("assembling bundle: log entry: %w", err)
	}
	if leaf, err := Leaf(statement, sig, pkix); err != nil || !bytes.Equal(leaf, entry.Body) {
		return nil, errors.Join(errors.New("assembling bundle: the log entry is about another statement"), err)
	}
	b.VerificationMaterial.TlogEntries = []*rekorpb.TransparencyLogEntry{entry.message()}
	return canonicalProto(b)
}

func (e *LogEntry) message() *rekorpb.TransparencyLogEntry {
	proof := &rekorpb.InclusionProof{
		LogIndex: int64(e.Index), TreeSize: int64(e.Size), RootHash: e.Root[:],
		Checkpoint: &rekorpb.Checkpoint{Envelope: string(e.Checkpoint)},
	}
	for i := range e.Proof {
		proof.Hashes = append(proof.Hashes, e.Proof[i][:])
	}
	return &rekorpb.TransparencyLogEntry{
		LogIndex: int64(e.Index), LogId: &commonpb.LogId{KeyId: e.LogID[:]},
		KindVersion:    &rekorpb.KindVersion{Kind: leafKind, Version: leafVersion},
		InclusionProof: proof, CanonicalizedBody: e.Body,
	}
}

// logEntry returns a bundle's log entry, or nil if the bundle has none that this package can read. The entry must match
// the bundle's statement and signature. Its proof and checkpoint are not checked.
func logEntry(b *bundlepb.Bundle, pkix []byte) (*LogEntry, error) {
	list := b.VerificationMaterial.TlogEntries
	if len(list) != 1 || list[0].GetKindVersion().GetKind() != leafKind || list[0].GetKindVersion().GetVersion() != leafVersion {
		return nil, nil
	}
	e, err := readEntry(list[0])
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrLogEntry, err)
	}
	envelope := b.GetDsseEnvelope()
	leaf, err := Leaf(envelope.Payload, envelope.Signatures[0].Sig, pkix)
	if err != nil || !bytes.Equal(leaf, e.Body) {
		return nil, errors.Join(fmt.Errorf("%w: the entry is about another statement, signature or key", ErrLogEntry), err)
	}
	return e, nil
}

func readEntry(m *rekorpb.TransparencyLogEntry) (*LogEntry, error) {
	proof := m.GetInclusionProof()
	if proof == nil {
		return nil, errors.New("the entry has no inclusion proof")
	}
	if m.LogIndex < 0 || proof.LogIndex != m.LogIndex || proof.TreeSize < 0 {
		return nil, fmt.Errorf("the entry is for leaf %d, but its proof is for leaf %d in a tree of size %d", m.LogIndex, proof.LogIndex, proof.TreeSize)
	}
	e := &LogEntry{
		Index: uint64(m.LogIndex), Body: m.CanonicalizedBody, Size: uint64(proof.TreeSize),
		Checkpoint: []byte(proof.GetCheckpoint().GetEnvelope()),
	}
	if len(m.GetLogId().GetKeyId()) != len(e.LogID) || len(proof.RootHash) != len(e.Root) {
		return nil, errors.New("the entry's log id or root hash is not 32 bytes long")
	}
	e.LogID, e.Root = [32]byte(m.LogId.KeyId), [32]byte(proof.RootHash)
	for _, h := range proof.Hashes {
		if len(h) != 32 {
			return nil, fmt.Errorf("a hash in the inclusion proof has %d bytes, want 32", len(h))
		}
		e.Proof = append(e.Proof, [32]byte(h))
	}
	return e, e.validate()
}

// LogKey is a present or former key of a log. Times are wall times in milliseconds since 1970.
type LogKey struct {
	PKIX        []byte
	FromMillis  int64 // when the key came into use
	UntilMillis int64 // when the key was revoked or replaced; 0 while it is in use
}

// TrustedRoot returns the trusted_root.json from which cosign learns a log's present and former keys. origin is both
// the host name in the log's base URL and the key name in checkpoints. cosign 3 accepts Gavel's log entries even if the key has
// expired. It checks a key's validity period only against a signed entry timestamp (Sigstore's "inclusion promise"), and
// Gavel's entries have no such timestamp.
func TrustedRoot(origin string, logKeys []LogKey) ([]byte, error) {
	root := &trustrootpb.TrustedRoot{MediaType: "application/vnd.dev.sigstore.trustedroot+json;version=0.1"}
	for _, k := range logKeys {
		id, err := LogID(origin, k.PKIX)
		if err != nil {
			return nil, err
		}
		valid := &commonpb.TimeRange{Start: timestamppb.New(time.UnixMilli(k.FromMillis))}
		if k.UntilMillis != 0 {
			valid.End = timestamppb.New(time.UnixMilli(k.UntilMillis))
		}
		root.Tlogs = append(root.Tlogs, &trustrootpb.TransparencyLogInstance{
			BaseUrl: "https://" + origin, HashAlgorithm: commonpb.HashAlgorithm_SHA2_256,
			PublicKey: &commonpb.PublicKey{RawBytes: k.PKIX, KeyDetails: commonpb.PublicKeyDetails_PKIX_ED25519, ValidFor: valid},
			LogId:     &commonpb.LogId{KeyId: id[:]},
		})
	}
	return canonicalProto(root)
}
