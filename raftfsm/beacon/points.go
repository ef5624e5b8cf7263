package beacon

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/big"
	"sync/atomic"

	bls "github.com/consensys/gnark-crypto/ecc/bls12-381"
	"github.com/consensys/gnark-crypto/ecc/bls12-381/fr"
)

// ErrBadPoint means that bytes are not the compressed encoding of a point of the prime-order subgroup, or that they
// encode the identity. The sender is at fault.
var ErrBadPoint = errors.New("not a valid curve point")

// ErrBadScalar means that 32 bytes are not a scalar below the group order.
var ErrBadScalar = errors.New("not a canonical scalar")

const (
	signatureBytes = bls.SizeOfG1AffineCompressed
	keyBytes       = bls.SizeOfG2AffineCompressed
	scalarBytes    = fr.Bytes
)

// signatureDST is the domain separation tag of bls-unchained-g1-rfc9380.
var signatureDST = []byte("BLS_SIG_BLS12381G1_XMD:SHA-256_SSWU_RO_NUL_")

// possessionDST separates proofs of possession from signatures
// (draft-irtf-cfrg-bls-signature section 4.2.3). Without it a signature on a chosen
// message would pass for a proof of possession.
var possessionDST = []byte("BLS_POP_BLS12381G1_XMD:SHA-256_SSWU_RO_POP_")

// negatedG2 is the negated G2 generator, for checking the BLS equation as one product.
var negatedG2 = func() (neg bls.G2Affine) {
	_, _, _, g := bls.Generators()
	neg.Neg(&g)
	return neg
}()

// decodeG1 decodes a compressed G1 point. gnark-crypto checks the flags, field range, curve and subgroup. decodeG1 also
// refuses the identity, because as a signature it verifies under any keys that sum to the identity. Finally it
// re-encodes the point and compares the bytes, so that each point has only one encoding even if the library accepts
// more.
func decodeG1(b []byte) (p bls.G1Affine, err error) {
	if _, err := p.SetBytes(b); err != nil {
		return p, fmt.Errorf("%w: G1: %w", ErrBadPoint, err)
	}
	if p.IsInfinity() {
		return p, fmt.Errorf("%w: the G1 point is the identity", ErrBadPoint)
	}
	if again := p.Bytes(); !bytes.Equal(again[:], b) {
		return p, fmt.Errorf("%w: the G1 point's encoding is not canonical", ErrBadPoint)
	}
	return p, nil
}

// decodeG2 decodes a compressed G2 point. It refuses a point outside the subgroup, the identity, and an encoding that
// is not canonical.
func decodeG2(b []byte) (p bls.G2Affine, err error) {
	if _, err := p.SetBytes(b); err != nil {
		return p, fmt.Errorf("%w: G2: %w", ErrBadPoint, err)
	}
	if p.IsInfinity() {
		return p, fmt.Errorf("%w: the G2 point is the identity", ErrBadPoint)
	}
	if again := p.Bytes(); !bytes.Equal(again[:], b) {
		return p, fmt.Errorf("%w: the G2 point's encoding is not canonical", ErrBadPoint)
	}
	return p, nil
}

// lastKey caches the key that decodeKey decoded last. Nearly all signatures use the same key, and decoding it takes a
// tenth of the time of a verification.
var lastKey atomic.Pointer[decodedKey]

type decodedKey struct {
	raw   string
	point bls.G2Affine
}

// decodeKey decodes a public key like decodeG2, and caches the last result, because the same key is used repeatedly.
func decodeKey(b []byte) (bls.G2Affine, error) {
	if last := lastKey.Load(); last != nil && last.raw == string(b) {
		return last.point, nil
	}
	p, err := decodeG2(b)
	if err == nil {
		lastKey.Store(&decodedKey{string(b), p})
	}
	return p, err
}

// decodeScalar decodes a scalar from 32 big-endian bytes. The value must be below the group order.
func decodeScalar(b []byte) (*fr.Element, error) {
	var s fr.Element
	if len(b) != scalarBytes || s.SetBytesCanonical(b) != nil {
		return nil, fmt.Errorf("%w (%d bytes)", ErrBadScalar, len(b))
	}
	return &s, nil
}

// randomScalar returns a random scalar. It reads 48 bytes and reduces them modulo the group order, which is within
// 2⁻¹²⁸ of uniform (RFC 9380 section 5.1).
func randomScalar(random io.Reader) (fr.Element, error) {
	var wide [48]byte
	var s fr.Element
	if _, err := io.ReadFull(random, wide[:]); err != nil {
		return s, fmt.Errorf("reading randomness: %w", err)
	}
	s.SetBytes(wide[:])
	clear(wide[:])
	return s, nil
}

// hashToG1 is RFC 9380 hash_to_curve, suite BLS12381G1_XMD:SHA-256_SSWU_RO_.
func hashToG1(msg, dst []byte) bls.G1Affine {
	p, err := bls.HashToG1(msg, dst)
	if err != nil {
		// That happens only for a tag above 255 bytes, and both of ours are constants.
		panic(fmt.Sprintf("beacon: hashing to the curve: %v", err))
	}
	return p
}

// lastHashes caches the results of hashMessage. A coordinator verifies the group's signature
// on a message shortly after it has signed that message, and hashing takes a sixth of a verification.
var lastHashes [256]atomic.Pointer[hashedMessage]

type hashedMessage struct {
	msg   string
	point bls.G1Affine
}

// hashMessage returns the point that a signature on msg multiplies.
func hashMessage(msg []byte) bls.G1Affine {
	slot := &lastHashes[sha256.Sum256(msg)[0]]
	if last := slot.Load(); last != nil && last.msg == string(msg) {
		return last.point
	}
	p := hashToG1(msg, signatureDST)
	slot.Store(&hashedMessage{string(msg), p})
	return p
}

func mulG1(p *bls.G1Affine, s *fr.Element) (r bls.G1Affine) {
	var k big.Int
	r.ScalarMultiplication(p, s.BigInt(&k))
	return r
}

// mulBaseG2 returns s times the G2 generator, which is the public key for the secret s.
func mulBaseG2(s *fr.Element) (r bls.G2Affine) {
	var k big.Int
	r.ScalarMultiplicationBase(s.BigInt(&k))
	return r
}

// pairingHolds reports whether the BLS equation e(sig, generator) = e(hash, key) holds.
func pairingHolds(sig, hash *bls.G1Affine, key *bls.G2Affine) bool {
	ok, err := bls.PairingCheck([]bls.G1Affine{*sig, *hash}, []bls.G2Affine{negatedG2, *key})
	return ok && err == nil
}
