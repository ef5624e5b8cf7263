package keys

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/sigstore/sigstore/pkg/cryptoutils"

	"gavel/internal/base/userinput"
	"gavel/raftfsm/wire"
)

// ErrUnsupported says that a key is of a kind that the farm does not use: make a new one with
// `gavel keys`.
var ErrUnsupported = errors.New("key is neither Ed25519 nor ECDSA P-256")

// ErrBadSignature says that a signature does not match.
var ErrBadSignature = wire.ErrBadSignature

// PKIX returns a public key in PKIX DER, the form in which keys are stored, hashed and replicated.
func PKIX(pub crypto.PublicKey) ([]byte, error) {
	if err := supported(pub); err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKIXPublicKey(pub)
	if err != nil {
		return nil, fmt.Errorf("encoding public key: %w", err)
	}
	return der, nil
}

// ParsePublic reads a public key in PEM ("PUBLIC KEY"). It accepts the changes that editors make
// to text files.
func ParsePublic(text []byte) (crypto.PublicKey, error) {
	if len(text) > maxKeyFileBytes {
		return nil, fmt.Errorf("reading public key: the file has %d bytes, but the limit is %d", len(text), maxKeyFileBytes)
	}
	block, err := userinput.PEM(text)
	if err != nil {
		return nil, fmt.Errorf("reading public key: %w; want a PEM block of type PUBLIC KEY", err)
	}
	pub, err := cryptoutils.UnmarshalPEMToPublicKey(pem.EncodeToMemory(block))
	if err != nil && block.Type == "PUBLIC KEY" {
		err = userinput.DamagedPEM(block, err)
		return nil, fmt.Errorf("reading public key: %w; copy the file again, or print the public key from the private key with `gavel keys show`", err)
	}
	if err != nil {
		return nil, fmt.Errorf("reading public key: %w; want a PEM block of type PUBLIC KEY", err)
	}
	if err := supported(pub); err != nil {
		return nil, err
	}
	return pub, nil
}

// ParsePKIX reads a public key in PKIX DER. It accepts only the encoding that PKIX writes.
func ParsePKIX(der []byte) (crypto.PublicKey, error) {
	pub, err := x509.ParsePKIXPublicKey(der)
	if err != nil {
		return nil, fmt.Errorf("reading public key: %w; want PKIX DER", err)
	}
	again, err := PKIX(pub)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(again, der) {
		return nil, errors.New("reading public key: not in the canonical encoding; write it again with `gavel keys`")
	}
	return pub, nil
}

// PEM returns a public key, given in PKIX DER, in PEM.
func PEM(pkixDER []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: pkixDER})
}

func supported(pub crypto.PublicKey) error {
	switch k := pub.(type) {
	case ed25519.PublicKey:
		if len(k) == ed25519.PublicKeySize {
			return nil
		}
	case *ecdsa.PublicKey:
		if k != nil && k.Curve == elliptic.P256() {
			return nil
		}
	}
	return fmt.Errorf("%w (%T); create a key with `gavel keys`", ErrUnsupported, pub)
}

// ID returns a key's id: the SHA-256 of its PKIX DER.
func ID(pkixDER []byte) [32]byte { return sha256.Sum256(pkixDER) }

// Fingerprint returns an id in the form that people compare: "SHA256:" and base64.
func Fingerprint(id [32]byte) string {
	return "SHA256:" + base64.StdEncoding.EncodeToString(id[:])
}

// Verify checks sig over msg with a public key in PKIX DER: strict Ed25519, or ECDSA P-256 in
// ASN.1 over SHA-256. The replicated state checks every request in the same way.
func Verify(pkixDER, msg, sig []byte) error { return wire.VerifySignature(pkixDER, msg, sig) }
