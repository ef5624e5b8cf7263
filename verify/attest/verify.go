package attest

import (
	"bytes"
	"crypto"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"

	intoto "github.com/in-toto/attestation/go/v1"
	bundlepb "github.com/sigstore/protobuf-specs/gen/pb-go/bundle/v1"
	"google.golang.org/protobuf/encoding/protojson"

	"gavel/verify/keys"
)

// These are the errors of VerifyBundle. ErrBundle means that this package cannot read the file: fetch the
// file again, or verify it with the tool that created it. ErrSignature means that the key's owner did not
// sign this content, so none of the content can be trusted. ErrStatement means that the signed content is
// neither a provenance nor a verification summary. ErrSubject means that the statement is about other
// files.
var (
	ErrBundle    = errors.New("not a usable Sigstore bundle")
	ErrSignature = errors.New("the bundle is not signed by this key")
	ErrStatement = errors.New("the signed payload is neither a provenance statement nor a verification summary")
	ErrSubject   = errors.New("the bundle is not about this file")
)

// DigestOf returns the SHA-256 of an artifact, for VerifyBundle.
func DigestOf(artifact io.Reader) ([32]byte, error) {
	h := sha256.New()
	if _, err := io.Copy(h, artifact); err != nil {
		return [32]byte{}, fmt.Errorf("reading artifact: %w", err)
	}
	return [32]byte(h.Sum(nil)), nil
}

// VerifyBundle checks offline that pub's owner signed a provenance or a verification summary, and
// that the file with this SHA-256 is one of its subjects. It reads bundles v0.1 to v0.3 with one
// DSSE signature and a public key hint. Unknown fields in the bundle are refused. Unknown fields
// in the statement are ignored, as in-toto demands, except in a Gavel cluster's summary, which
// must be in canonical form. A log entry in the bundle must be about this statement. The caller
// must check separately that the log contains the entry. The Report lists the proven and the
// unproven facts.
func VerifyBundle(bundleJSON []byte, artifact [32]byte, pub crypto.PublicKey) (*Report, error) {
	return verifyBundle(bundleJSON, &artifact, pub)
}

// VerifyFirstSubject is like VerifyBundle, but needs no file digest: it reports on the statement's first subject.
func VerifyFirstSubject(bundleJSON []byte, pub crypto.PublicKey) (*Report, error) {
	return verifyBundle(bundleJSON, nil, pub)
}

func verifyBundle(bundleJSON []byte, artifact *[32]byte, pub crypto.PublicKey) (*Report, error) {
	pkix, err := keys.PKIX(pub)
	if err != nil {
		return nil, err
	}
	b, err := parseBundle(bundleJSON)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBundle, err)
	}
	if err := verifyEnvelope(b, pub, pkix); err != nil {
		return nil, err
	}
	envelope := b.GetDsseEnvelope()
	r, err := reportOn(envelope.Payload, envelope.Signatures[0].Sig, pkix, artifact)
	if err != nil {
		return nil, err
	}
	if r.Log, err = logEntry(b, pkix); err != nil {
		return nil, err
	}
	r.LogEntries = len(b.VerificationMaterial.TlogEntries)
	r.listNotProven()
	return r, nil
}

// Hint returns the id (keys.ID) of the key that a bundle claims to be signed with. The id is unverified, but tells the caller
// which of many keys to try. ok is false if the bundle names no key.
func Hint(bundleJSON []byte) (id [32]byte, ok bool) {
	b, _, err := parseFrame(bundleJSON)
	if err != nil {
		return id, false
	}
	hint, err := base64.StdEncoding.DecodeString(b.VerificationMaterial.GetPublicKey().Hint)
	if err != nil || len(hint) != len(id) {
		return id, false
	}
	return [32]byte(hint), true
}

// VerifyEnvelope is like VerifyBundle, but reads a raw DSSE envelope. An envelope has no log entry.
func VerifyEnvelope(dsseJSON []byte, artifact [32]byte, pub crypto.PublicKey) (*Report, error) {
	pkix, err := keys.PKIX(pub)
	if err != nil {
		return nil, err
	}
	statement, sig, err := ReadEnvelope(dsseJSON)
	if err != nil {
		return nil, err
	}
	if err := keys.Verify(pkix, Payload(statement), sig); err != nil {
		return nil, fmt.Errorf("%w: the payload or signature was changed, or a different key was used: %w", ErrSignature, err)
	}
	r, err := reportOn(statement, sig, pkix, &artifact)
	if err != nil {
		return nil, err
	}
	r.listNotProven()
	return r, nil
}

// reportOn builds the Report for a statement whose signature is verified. If artifact is nil, it uses the first subject.
func reportOn(payload, sig, pkix []byte, artifact *[32]byte) (*Report, error) {
	st, err := parseStatement(payload)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrStatement, err)
	}
	if artifact == nil {
		artifact = new([32]byte)
		if *artifact, err = st.firstSubject(); err != nil {
			return nil, err
		}
	}
	names, err := matchSubject(st, *artifact)
	if err != nil {
		return nil, err
	}
	r := newReport(st, names, *artifact, keys.ID(pkix))
	r.Statement, r.Signature, r.PKIX = payload, sig, pkix
	return r, nil
}

func parseBundle(raw []byte) (*bundlepb.Bundle, error) {
	b, payload, err := parseFrame(raw)
	if err == nil && payload != nil {
		b.GetDsseEnvelope().Payload, err = decodePayload(payload)
	}
	return b, err
}

// parseFrame is like parseBundle, but does not decode the payload of a large bundle: it returns the base64 text.
func parseFrame(raw []byte) (_ *bundlepb.Bundle, payload []byte, err error) {
	if len(raw) > MaxBundleBytes {
		return nil, nil, fmt.Errorf("it has %d bytes, but the limit is %d", len(raw), MaxBundleBytes)
	}
	if raw, payload, err = cutPayload(raw); err != nil {
		return nil, nil, err
	}
	b, err := parseSmall(raw)
	return b, payload, err
}

func parseSmall(raw []byte) (*bundlepb.Bundle, error) {
	b := new(bundlepb.Bundle)
	if err := protojson.Unmarshal(raw, b); err != nil {
		if bytes.HasPrefix(raw, []byte(`{"payload":"`)) {
			return nil, errors.New("it is a raw DSSE envelope, which does not carry the log's proof: use the " + bundleSuffix + " file in the same directory")
		}
		return nil, fmt.Errorf("reading its JSON: %w", err)
	}
	if b.MediaType != mediaType && !slices.Contains(olderMediaTypes, b.MediaType) {
		return nil, fmt.Errorf("its media type is %.200q, want %s or an older Sigstore bundle type (0.1 to 0.3)", b.MediaType, mediaType)
	}
	envelope := b.GetDsseEnvelope()
	if envelope == nil {
		return nil, errors.New("it holds no DSSE envelope")
	}
	if b.VerificationMaterial.GetPublicKey() == nil {
		return nil, errors.New("it was signed with a certificate, or names no key; only bundles signed with a plain public key are supported")
	}
	if n := len(envelope.Signatures); n != 1 || envelope.Signatures[0] == nil {
		return nil, fmt.Errorf("its envelope has %d signatures, want exactly one", n)
	}
	if envelope.PayloadType != payloadType {
		return nil, fmt.Errorf("its payload type is %.200q, want %s", envelope.PayloadType, payloadType)
	}
	return b, nil
}

// verifyEnvelope checks the bundle's signature with pub. The signature's key id and the bundle's public key hint are not
// signed, so they serve only to report that another key was used. The key id must be empty, equal the hint (as
// sigstore_bundle.proto demands), or be the key's SSH fingerprint (as the DSSE library writes it).
func verifyEnvelope(b *bundlepb.Bundle, pub crypto.PublicKey, pkix []byte) error {
	envelope := b.GetDsseEnvelope()
	sig := envelope.Signatures[0]
	if sig.Keyid != "" && sig.Keyid != b.VerificationMaterial.GetPublicKey().Hint {
		own, err := sshKeyID(pub)
		if err != nil {
			return fmt.Errorf("computing the id of the given key: %w", err)
		}
		if sig.Keyid != own {
			return fmt.Errorf("%w: the signature has the key id %s, but the given key has the id %s", ErrSignature, shownClaim(sig.Keyid), own)
		}
	}
	if err := keys.Verify(pkix, Payload(envelope.Payload), sig.Sig); err != nil {
		id := keys.ID(pkix)
		hint, decodeErr := base64.StdEncoding.DecodeString(b.VerificationMaterial.GetPublicKey().Hint)
		if decodeErr == nil && len(hint) == len(id) && [32]byte(hint) != id {
			return fmt.Errorf("%w: the bundle names the key %s, but the given key is %s", ErrSignature, keys.Fingerprint([32]byte(hint)), keys.Fingerprint(id))
		}
		return fmt.Errorf("%w: the payload or signature was changed, or a different key was used: %w", ErrSignature, err)
	}
	return nil
}

func parseStatement(payload []byte) (*parsedStatement, error) {
	if st := parseOwnSummary(payload); st != nil {
		return st, nil
	}
	return parseAnyStatement(payload)
}

func parseAnyStatement(payload []byte) (*parsedStatement, error) {
	st := new(intoto.Statement)
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(payload, st); err != nil {
		return nil, fmt.Errorf("reading its JSON: %w", err)
	}
	if st.Type != intoto.StatementTypeUri {
		return nil, fmt.Errorf("its type is %s, want %s", shownClaim(st.Type), intoto.StatementTypeUri)
	}
	if err := st.Validate(); err != nil {
		return nil, fmt.Errorf("in-toto: %w", err)
	}
	switch st.PredicateType {
	case PredicateSLSA:
		return parseProvenance(st)
	case PredicateVSA:
		return parseVerification(st, payload)
	}
	return nil, fmt.Errorf("its predicate type is %s, want %s or %s", shownClaim(st.PredicateType), PredicateSLSA, PredicateVSA)
}

// FirstSubject returns the SHA-256 of the first file that a bundle is about. It checks no signature.
func FirstSubject(bundleJSON []byte) (digest [32]byte, err error) {
	st, err := unverifiedStatement(bundleJSON)
	if err != nil {
		return digest, err
	}
	return st.firstSubject()
}

// SubjectNames returns the names of the files that a bundle is about, by their SHA-256 in hex. For each file they are
// the Report.Subjects of VerifyBundle. It checks no signature.
func SubjectNames(bundleJSON []byte) (map[string][]string, error) {
	st, err := unverifiedStatement(bundleJSON)
	if err != nil {
		return nil, err
	}
	names := map[string][]string{}
	for _, s := range st.statement.Subject {
		sum := s.GetDigest()["sha256"]
		names[sum] = append(names[sum], s.GetName())
	}
	return names, nil
}

func unverifiedStatement(bundleJSON []byte) (*parsedStatement, error) {
	b, err := parseBundle(bundleJSON)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBundle, err)
	}
	st, err := parseStatement(b.GetDsseEnvelope().Payload)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrStatement, err)
	}
	return st, nil
}

func (st *parsedStatement) firstSubject() (digest [32]byte, _ error) {
	for _, s := range st.statement.Subject {
		if raw, err := hex.DecodeString(s.GetDigest()["sha256"]); err == nil && len(raw) == len(digest) {
			return [32]byte(raw), nil
		}
	}
	return digest, fmt.Errorf("%w: no subject has a SHA-256 digest", ErrStatement)
}

// matchSubject returns the names of the statement's subjects that have the artifact's digest.
func matchSubject(st *parsedStatement, artifact [32]byte) ([]string, error) {
	want := hex.EncodeToString(artifact[:])
	var names []string
	for _, s := range st.statement.Subject {
		if s.GetDigest()["sha256"] == want {
			names = append(names, s.GetName())
		}
	}
	if len(names) > 0 {
		return names, nil
	}
	all := st.statement.Subject
	more := ""
	if len(all) > 1 {
		more = fmt.Sprintf(" and %d more", len(all)-1)
	}
	return nil, fmt.Errorf("%w: no subject has SHA-256 %s; the statement is about %s (sha256 %s)%s",
		ErrSubject, want, shownClaim(all[0].GetName()), shownClaim(all[0].GetDigest()["sha256"]), more)
}
