package attest

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/json"
	"errors"
	"fmt"

	"gavel/verify/keys"
)

// ErrLeaf says that an entry of the log is not a hashedrekord leaf.
var ErrLeaf = errors.New("not a hashedrekord 0.0.2 entry")

// These constants are the kind and version of a log entry, and the algorithm names that an entry uses.
const (
	leafKind    = "hashedrekord"
	leafVersion = "0.0.2"

	hashSHA256 = "SHA2_256"
	hashSHA512 = "SHA2_512"
	// A log entry holds the digest of the signed payload, but pure Ed25519 cannot sign a digest. So the entry names the
	// pre-hashed variant, Ed25519ph, and uses that variant's hash function. The signature is still pure Ed25519 over the
	// DSSE payload. cosign 2.6 and 3 expect this combination.
	detailsEd25519 = "PKIX_ED25519_PH"
	detailsP256    = "PKIX_ECDSA_P256_SHA_256"
)

type leafEntry struct {
	APIVersion string   `json:"apiVersion"`
	Kind       string   `json:"kind"`
	Spec       leafSpec `json:"spec"`
}

type leafSpec struct {
	Record leafRecord `json:"hashedRekordV002"`
}

type leafRecord struct {
	Data      leafData      `json:"data"`
	Signature leafSignature `json:"signature"`
}

type leafData struct {
	Algorithm string `json:"algorithm"`
	Digest    []byte `json:"digest"` // base64 in JSON, like all byte fields here
}

type leafSignature struct {
	Content  []byte       `json:"content"`
	Verifier leafVerifier `json:"verifier"`
}

type leafVerifier struct {
	KeyDetails string        `json:"keyDetails"`
	PublicKey  leafPublicKey `json:"publicKey"`
}

type leafPublicKey struct {
	RawBytes []byte `json:"rawBytes"`
}

// Record is the content of a hashedrekord leaf: a payload's digest, its signature and the signer's key.
type Record struct {
	Digest    []byte // SHA-256 of the payload for P-256, SHA-512 for Ed25519
	Signature []byte
	PKIX      []byte // the key in PKIX DER
}

// Leaf returns the log entry for a signed statement: a canonical hashedrekord 0.0.2 body, as in Rekor 2. It does not check
// the signature.
func Leaf(statement, sig, pkix []byte) ([]byte, error) {
	details, algorithm, digest, err := payloadDigest(statement, pkix)
	if err != nil {
		return nil, fmt.Errorf("creating log entry: %w", err)
	}
	return leafBody(details, algorithm, &Record{Digest: digest, Signature: sig, PKIX: pkix})
}

// payloadDigest hashes the statement's Payload with the algorithm for the key's type. details and algorithm name that type and hash.
func payloadDigest(statement, pkix []byte) (details, algorithm string, digest []byte, err error) {
	details, algorithm, _, err = recordedBy(pkix)
	if err != nil {
		return "", "", nil, err
	}
	if algorithm == hashSHA512 {
		sum := sha512.Sum512(Payload(statement))
		return details, algorithm, sum[:], nil
	}
	sum := sha256.Sum256(Payload(statement))
	return details, algorithm, sum[:], nil
}

func recordedBy(pkix []byte) (details, algorithm string, digestBytes int, err error) {
	pub, err := keys.ParsePKIX(pkix)
	if err != nil {
		return "", "", 0, err
	}
	if _, ok := pub.(ed25519.PublicKey); ok {
		return detailsEd25519, hashSHA512, sha512.Size, nil
	}
	return detailsP256, hashSHA256, sha256.Size, nil
}

func leafBody(details, algorithm string, r *Record) ([]byte, error) {
	return canonicalJSON(leafEntry{
		APIVersion: leafVersion, Kind: leafKind,
		Spec: leafSpec{leafRecord{
			Data:      leafData{algorithm, r.Digest},
			Signature: leafSignature{r.Signature, leafVerifier{details, leafPublicKey{r.PKIX}}},
		}},
	}, true)
}

// ReadLeaf reads a log entry in exactly the form that Leaf writes. Errors wrap ErrLeaf. The signature cannot be checked
// without the statement; use Record.Check for that.
func ReadLeaf(body []byte) (*Record, error) {
	r, err := readLeaf(body)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrLeaf, err)
	}
	return r, nil
}

func readLeaf(body []byte) (*Record, error) {
	if len(body) > MaxLeafBytes {
		return nil, fmt.Errorf("it has %d bytes, but the limit is %d", len(body), MaxLeafBytes)
	}
	var e leafEntry
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&e); err != nil {
		return nil, fmt.Errorf("reading its JSON: %w", err)
	}
	spec := &e.Spec.Record
	r := &Record{Digest: spec.Data.Digest, Signature: spec.Signature.Content, PKIX: spec.Signature.Verifier.PublicKey.RawBytes}
	details, algorithm, size, err := recordedBy(r.PKIX)
	if err != nil {
		return nil, err
	}
	if len(r.Digest) != size || len(r.Signature) == 0 {
		return nil, fmt.Errorf("it has a %d-byte digest and a %d-byte signature, want a %d-byte digest and a non-empty signature", len(r.Digest), len(r.Signature), size)
	}
	again, err := leafBody(details, algorithm, r)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(body, again) {
		return nil, errors.New("it is not in canonical form")
	}
	return r, nil
}

// Check returns an error unless the record is about this statement and has a valid signature.
func (r *Record) Check(statement []byte) error {
	_, _, digest, err := payloadDigest(statement, r.PKIX)
	if err != nil {
		return fmt.Errorf("checking log entry: %w", err)
	}
	if !bytes.Equal(digest, r.Digest) {
		return errors.New("the log entry is about another statement")
	}
	if err := keys.Verify(r.PKIX, Payload(statement), r.Signature); err != nil {
		return fmt.Errorf("the log entry's signature: %w", err)
	}
	return nil
}
