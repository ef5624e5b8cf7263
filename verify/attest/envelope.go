package attest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
)

// rawEnvelope is a raw DSSE envelope in the specification's format: JSON with base64 fields.
type rawEnvelope struct {
	Payload     []byte         `json:"payload"`
	PayloadType string         `json:"payloadType"`
	Signatures  []rawSignature `json:"signatures"`
}

type rawSignature struct {
	// KeyID is always written, because some readers require the field. It is empty, which means "no hint"
	// to slsa-verifier and cosign.
	KeyID string `json:"keyid"`
	Sig   []byte `json:"sig"`
}

// Envelope returns a signed statement as a raw DSSE envelope in RFC 8785 JSON, which `slsa-verifier verify-vsa` reads. A
// verification summary refers to each input attestation by the SHA-256 of this envelope. The signature is not checked.
func Envelope(statement, sig []byte) ([]byte, error) {
	if len(statement) == 0 || len(sig) == 0 {
		return nil, errors.New("creating envelope: the statement or signature is missing")
	}
	return canonicalJSON(rawEnvelope{statement, payloadType, []rawSignature{{Sig: sig}}}, true)
}

// ReadEnvelope parses a raw DSSE envelope. The bytes must be exactly those that the function Envelope produces. Errors
// wrap ErrBundle.
func ReadEnvelope(raw []byte) (statement, sig []byte, err error) {
	if len(raw) > MaxBundleBytes {
		return nil, nil, fmt.Errorf("%w: it has %d bytes, but the limit is %d", ErrBundle, len(raw), MaxBundleBytes)
	}
	var e rawEnvelope
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&e); err != nil {
		return nil, nil, fmt.Errorf("%w: reading its JSON: %w", ErrBundle, err)
	}
	if n := len(e.Signatures); n != 1 {
		return nil, nil, fmt.Errorf("%w: its envelope has %d signatures, want exactly one", ErrBundle, n)
	}
	again, err := Envelope(e.Payload, e.Signatures[0].Sig)
	if err != nil || !bytes.Equal(raw, again) {
		return nil, nil, errors.Join(fmt.Errorf("%w: it is not a DSSE envelope in canonical form", ErrBundle), err)
	}
	return e.Payload, e.Signatures[0].Sig, nil
}

// Unbundled converts a bundle to a raw DSSE envelope. It checks neither the statement nor the signature. A verification
// summary refers to each input attestation by the SHA-256 of this envelope.
func Unbundled(bundleJSON []byte) ([]byte, error) {
	b, err := parseBundle(bundleJSON)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBundle, err)
	}
	envelope := b.GetDsseEnvelope()
	return Envelope(envelope.Payload, envelope.Signatures[0].Sig)
}
