// Package narrow computes the two sums of a batch of BLS signatures with limbs of 28 bits, because
// WebAssembly has neither a product of 128 bits nor a carry flag. It never sees a secret, and its running
// time depends on its inputs. Its results are those of gnark-crypto, which does all that is not slow.
package narrow

import (
	bls "github.com/consensys/gnark-crypto/ecc/bls12-381"
	"github.com/consensys/gnark-crypto/ecc/bls12-381/fp"
	"github.com/consensys/gnark-crypto/ecc/bls12-381/hash_to_curve"
)

// CoefficientBytes is the size of a coefficient, which is big-endian.
const CoefficientBytes = 16

// The first three bits of a compressed point that is not the identity, by which y it has.
const (
	flagBits = 0b111 << 5
	smallerY = 0b100 << 5
	largerY  = 0b101 << 5
)

// SumOfSignatures returns Σ rᵢ·sigᵢ. ok is false unless each signature is the one encoding of a point of
// the subgroup other than the identity.
func SumOfSignatures[S ~[fp.Bytes]byte](sigs []S, coefficients [][CoefficientBytes]byte) (_ bls.G1Affine, ok bool) {
	points := make([]point, len(sigs))
	for i := range sigs {
		if points[i], ok = decode(sigs[i]); !ok {
			return bls.G1Affine{}, false
		}
	}
	return combination(points, coefficients), true
}

func decode(raw [fp.Bytes]byte) (_ point, ok bool) {
	flags := raw[0] & flagBits
	raw[0] &^= flagBits
	x, err := fp.BigEndian.Element(&raw)
	if err != nil || flags != smallerY && flags != largerY {
		return point{}, false
	}
	yy := fp.NewElement(curveB)
	y, onCurve := root(yy.Add(&yy, cube(&x)))
	if y.LexicographicallyLargest() != (flags == largerY) {
		y.Neg(&y)
	}
	p := pointOf(&x, &y)
	return p, onCurve && p.inSubgroup()
}

func cube(x *fp.Element) *fp.Element {
	z := new(fp.Element).Square(x)
	return z.Mul(z, x)
}

// SumOfHashes returns Σ rᵢ·H(msgᵢ), where H is the library's HashToG1. H's last step multiplies by a
// constant, so that is done once for the sum.
func SumOfHashes(msgs [][]byte, dst []byte, coefficients [][CoefficientBytes]byte) (sum bls.G1Affine, err error) {
	points := make([]point, len(msgs))
	for i, msg := range msgs {
		us, err := fp.Hash(msg, dst, 2)
		if err != nil {
			return sum, err
		}
		points[i] = mapToCurve(&us[0])
		second := mapToCurve(&us[1])
		points[i].add(&second)
	}
	sum = combination(points, coefficients)
	return *sum.ClearCofactor(&sum), nil
}

// The constants A, B and Z of RFC 9380, section 8.8.1, and what mapToIsogenous derives from them.
var (
	isoA, isoB = hash_to_curve.G1SSWUIsogenyCurveCoefficients()
	isoZ       = hash_to_curve.G1SSWUIsogenyZ()
	isoRatio   = new(fp.Element).Div(new(fp.Element).Neg(&isoB), &isoA) // -B/A
	isoRoot    = new(fp.Element).Sqrt(new(fp.Element).Neg(cube(&isoZ))) // √(-Z³)
)

func mapToCurve(u *fp.Element) point {
	a := mapToIsogenous(u)
	if hash_to_curve.G1Isogeny(&a.X, &a.Y); a.IsInfinity() {
		return identity
	}
	return pointOf(&a.X, &a.Y)
}

// mapToIsogenous is the simplified SWU map of RFC 9380, section 6.6.2. If g(x) is not a square,
// g(Zu²x) = Z³u⁶·g(x) is one, and its root follows from that of -g(x).
func mapToIsogenous(u *fp.Element) bls.G1Affine {
	var zuu, t, x, g fp.Element
	zuu.Square(u).Mul(&zuu, &isoZ)
	if t.Square(&zuu).Add(&t, &zuu).IsZero() {
		return bls.MapToCurve1(u)
	}
	x.Inverse(&t).Mul(&x, isoRatio).Add(&x, isoRatio)
	y, square := root(g.Square(&x).Add(&g, &isoA).Mul(&g, &x).Add(&g, &isoB))
	if !square {
		x.Mul(&x, &zuu)
		y.Mul(&y, cube(u)).Mul(&y, isoRoot)
	}
	if hash_to_curve.G1Sgn0(u) != hash_to_curve.G1Sgn0(&y) {
		y.Neg(&y)
	}
	return bls.G1Affine{X: x, Y: y}
}
