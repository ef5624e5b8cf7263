package farmtls

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"time"

	"gavel/raftfsm/wire"
)

// Signer signs with a coordinator's identity key, as an api.Signer does.
type Signer interface {
	PublicPKIX() []byte
	Sign(msg []byte) ([]byte, error)
}

// validFrom and validUntil are the validity period of certificates. It is so long that even a wrong clock is inside it.
// validUntil is the value by which RFC 5280 means no expiry.
var (
	validFrom  = time.Date(1970, 1, 1, 0, 0, 0, 0, time.UTC)
	validUntil = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)
)

// NewCertificate creates a coordinator's certificate with a new TLS key. It uses the identity key for only one
// signature, because that key may be in a KMS. The TLS key uses P-256, because the TLS libraries of browsers and of
// Bazel refuse Ed25519.
func NewCertificate(cluster [32]byte, identity Signer) (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generating a TLS key: %w", err)
	}
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return nil, fmt.Errorf("encoding a TLS key: %w", err)
	}
	v := &voucher{Cluster: cluster, Key: identity.PublicPKIX()}
	if v.Signature, err = identity.Sign(v.signingBytes(public)); err != nil {
		return nil, fmt.Errorf("signing a TLS certificate: %w", err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "gavel coordinator"}, NotBefore: validFrom, NotAfter: validUntil,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		ExtraExtensions: []pkix.Extension{{Id: voucherID, Value: wire.Encode(v)}},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("creating a TLS certificate: %w", err)
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}
