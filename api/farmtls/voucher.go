package farmtls

import (
	"encoding/asn1"
	"fmt"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// voucherID is the OID of the certificate extension that holds a voucher. Anybody may choose a number below the arc
// 2.25. The number is not a random UUID, as is usual there, because Go cannot parse numbers above 31 bits.
var voucherID = asn1.ObjectIdentifier{2, 25, 1735814193}

// voucher is a coordinator's signed statement that the TLS key in its certificate is its own.
type voucher struct {
	Cluster   [32]byte
	Key       []byte // the coordinator's identity key in PKIX DER
	Signature []byte
}

// Code encodes or decodes the voucher in the canonical wire format.
func (v *voucher) Code(c *wire.Coder) {
	c.Bytes32(&v.Cluster)
	c.Blob(&v.Key, maxKeyBytes)
	c.Blob(&v.Signature, build.MaxSignatureBytes)
}

// signingBytes returns the message that the coordinator signs: H("tls" ‖ cluster ‖ coordinator ‖ TLS key in PKIX
// DER).
func (v *voucher) signingBytes(tlsKey []byte) []byte {
	h := wire.NewHasher("tls").Fixed(v.Cluster).Fixed(build.AccountID(v.Key)).Var(tlsKey).Sum()
	return h[:]
}

// readVoucher decodes a certificate's voucher extension, and checks that it signs the certificate's TLS key.
func readVoucher(extension, tlsKey []byte) (Identity, error) {
	var v voucher
	if err := wire.Decode(extension, &v); err != nil {
		return Identity{}, fmt.Errorf("%w: the extension in its certificate is malformed: %w", ErrStranger, err)
	}
	if err := wire.VerifySignature(v.Key, v.signingBytes(tlsKey), v.Signature); err != nil {
		return Identity{}, fmt.Errorf("%w: no coordinator has signed its certificate: %w", ErrStranger, err)
	}
	return Identity{Cluster: v.Cluster, Coordinator: build.AccountID(v.Key)}, nil
}
