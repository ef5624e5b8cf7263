package tlog

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"strings"

	"golang.org/x/mod/sumdb/note"
)

// Cosigner is a coordinator or a witness that signs checkpoints. Name is the key's name on notes.
// PKIX is its public key in DER: Ed25519, which signs cosignature/v1, or ECDSA P-256, which signs
// the text.
type Cosigner struct {
	Name string
	PKIX []byte
}

// Timestamped reports whether c's signatures include their time, as tlog-witness demands of
// witnesses. Signatures by P-256 keys do not.
func (c Cosigner) Timestamped() bool {
	_, ed25519 := rawEd25519(c.PKIX)
	return ed25519
}

// CosignerName returns the name with which a coordinator signs checkpoints of a log.
func CosignerName(origin, coordinator string) string { return origin + "/" + coordinator }

// Trust says who must sign a checkpoint: the log's key, at least Quorum of Cosigners and at least
// WitnessQuorum of Witnesses.
type Trust struct {
	Origin        string
	LogKey        []byte // PKIX DER, Ed25519
	Cosigners     []Cosigner
	Quorum        int
	Witnesses     []Cosigner
	WitnessQuorum int
}

// Majority returns the smallest number that is more than half of n.
func Majority(n int) int { return n/2 + 1 }

// Opened is a checkpoint whose required signatures have all been verified.
type Opened struct {
	Checkpoint
	Cosigners []string // names of the cosigners that signed, in Trust's order
	Witnesses []string
	// Times has the signing times in Unix seconds, by name. Signers with an ECDSA key have none.
	Times map[string]int64
}

// Check returns an error if t itself is wrong, for example if its quorum can never be met.
func (t *Trust) Check() error {
	if _, err := t.verifiers(); err != nil {
		return fmt.Errorf("trust settings for log %s: %w", t.Origin, err)
	}
	return nil
}

// verifiers returns all keys of t. It refuses two signers with the same name or key.
func (t *Trust) verifiers() (all []note.Verifier, err error) {
	if t.Quorum < 0 || t.Quorum > len(t.Cosigners) || t.WitnessQuorum < 0 || t.WitnessQuorum > len(t.Witnesses) {
		return nil, fmt.Errorf("the quorum can never be met: it requires %d of %d cosigners and %d of %d witnesses",
			t.Quorum, len(t.Cosigners), t.WitnessQuorum, len(t.Witnesses))
	}
	log, err := logKey(t.Origin, t.LogKey)
	if err != nil {
		return nil, err
	}
	all = append(all, log)
	names, keys := map[string]bool{t.Origin: true}, map[string]bool{string(t.LogKey): true}
	for _, group := range [][]Cosigner{t.Cosigners, t.Witnesses} {
		for _, c := range group {
			k, err := cosignerKey(c.Name, c.PKIX)
			if err != nil {
				return nil, err
			}
			if names[c.Name] || keys[string(c.PKIX)] {
				return nil, fmt.Errorf("cosigner %s: another signer has the same name or key", c.Name)
			}
			names[c.Name], keys[string(c.PKIX)] = true, true
			all = append(all, k)
		}
	}
	return all, nil
}

// Open checks a signed checkpoint: its form, its origin, the log's signature, and that enough
// cosigners and witnesses signed. It ignores signatures by unknown keys, but refuses a note with a
// wrong signature by a known key. The error wraps ErrMalformed or ErrSignature, or says what is
// wrong with t itself.
func (t *Trust) Open(signed []byte) (*Opened, error) {
	all, err := t.verifiers()
	if err != nil {
		return nil, fmt.Errorf("trust settings for log %s: %w", t.Origin, err)
	}
	unverified, err := readNote(signed)
	if err != nil {
		return nil, fmt.Errorf("opening checkpoint: %w", err)
	}
	c, extensions, err := parseText(unverified.Text)
	switch {
	case err != nil:
		return nil, fmt.Errorf("opening checkpoint: %w", err)
	case extensions != "":
		return nil, fmt.Errorf("opening checkpoint: %w: it has extra lines after the root hash", ErrMalformed)
	case c.Origin != t.Origin:
		return nil, fmt.Errorf("opening checkpoint: %w: it is for log %q, not %q", ErrSignature, c.Origin, t.Origin)
	}
	n, err := note.Open(signed, note.VerifierList(all...))
	if err != nil {
		return nil, fmt.Errorf("opening checkpoint of size %d: %w: %w", c.Size, ErrSignature, err)
	}
	return t.checkQuorum(c, n)
}

// checkQuorum determines who signed a checkpoint. It returns an error if the log's signature is missing or a quorum is not
// met.
func (t *Trust) checkQuorum(c Checkpoint, n *note.Note) (*Opened, error) {
	o := &Opened{Checkpoint: c, Times: map[string]int64{}}
	logSigned := false
	signed := map[string]note.Signature{}
	for _, sig := range n.Sigs {
		if sig.Name == t.Origin {
			logSigned = true
			continue
		}
		signed[sig.Name] = sig
	}
	if !logSigned {
		return nil, fmt.Errorf("opening checkpoint of size %d: %w: the log's signature is missing", c.Size, ErrSignature)
	}
	o.Cosigners = o.signersIn(t.Cosigners, signed)
	o.Witnesses = o.signersIn(t.Witnesses, signed)
	if len(o.Cosigners) < t.Quorum || len(o.Witnesses) < t.WitnessQuorum {
		return nil, fmt.Errorf("opening checkpoint of size %d: %w: %d of %d cosigners signed (%s) and the cosigner quorum is %d; %d of %d witnesses signed and the witness quorum is %d", c.Size, ErrSignature,
			len(o.Cosigners), len(t.Cosigners), strings.Join(o.Cosigners, ", "), t.Quorum, len(o.Witnesses), len(t.Witnesses), t.WitnessQuorum)
	}
	return o, nil
}

// signersIn returns the names of the members of group that signed, and records their signing times in o.Times.
func (o *Opened) signersIn(group []Cosigner, signed map[string]note.Signature) []string {
	var names []string
	for _, c := range group {
		sig, ok := signed[c.Name]
		if !ok {
			continue
		}
		names = append(names, c.Name)
		if !c.Timestamped() {
			continue
		}
		if raw, err := base64.StdEncoding.DecodeString(sig.Base64); err == nil && len(raw) > 4+timestampBytes {
			o.Times[c.Name] = int64(binary.BigEndian.Uint64(raw[4:]))
		}
	}
	return names
}

// SignedBy returns the first of a log's keys (PKIX DER) whose valid signature is on a note, or
// nil. It tries only the keys whose hash is on the note, so keys may be a long list.
func SignedBy(signed []byte, origin string, keys [][]byte) []byte {
	n, err := readNote(signed)
	if err != nil {
		return nil
	}
	named := map[uint32]bool{}
	for _, sig := range n.UnverifiedSigs {
		named[sig.Hash] = named[sig.Hash] || sig.Name == origin
	}
	tried := map[string]bool{}
	for _, pkix := range keys {
		k, err := logKey(origin, pkix)
		if err != nil || !named[k.hash] || tried[string(pkix)] {
			continue
		}
		tried[string(pkix)] = true
		if k.signed(signed) == nil {
			return pkix
		}
	}
	return nil
}

// Verify checks that line is a valid signature by the cosigner over a note's text.
func (c Cosigner) Verify(signed, line []byte) error {
	k, err := cosignerKey(c.Name, c.PKIX)
	if err != nil {
		return err
	}
	n, err := readNote(signed)
	if err != nil {
		return err
	}
	return k.signed(append([]byte(n.Text+"\n"), line...))
}

// signed checks that a note has a valid signature by k.
func (k *key) signed(signed []byte) error {
	if _, err := readNote(signed); err != nil {
		return err
	}
	if _, err := note.Open(signed, note.VerifierList(k)); err != nil {
		return fmt.Errorf("signature of %s: %w: %w", k.name, ErrSignature, err)
	}
	return nil
}
