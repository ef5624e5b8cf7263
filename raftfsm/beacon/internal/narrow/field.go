package narrow

import (
	"encoding/binary"
	"math/big"

	"github.com/consensys/gnark-crypto/ecc/bls12-381/fp"
)

const (
	limbs    = 14
	limbBits = 28
	limbMask = 1<<limbBits - 1

	// The limbs of the field's prime p.
	p0, p1, p2, p3, p4, p5, p6     = 0xfffaaab, 0xfefffff, 0x3ffffb9, 0xfffeb15, 0x6241eab, 0xa0f6b0f, 0xf6730d2
	p7, p8, p9, p10, p11, p12, p13 = 0xf38512b, 0x4774b84, 0x4bacd76, 0xba7b643, 0xe69a4b1, 0x1ea397f, 0x001a011
	// negatedInverse is -1/p modulo 2²⁸.
	negatedInverse = 0xffcfffd
)

// element is a·2³⁹² modulo p (Montgomery's form), with the lowest limb first. All limbs but the last are
// from 0 to limbMask. The last has the sign, because a value is any small multiple of p away from the
// remainder.
type element [limbs]int32

var (
	zero  element
	prime = element{p0, p1, p2, p3, p4, p5, p6, p7, p8, p9, p10, p11, p12, p13}
)

func split(v int64) (limb int32, carry int64) { return int32(v & limbMask), v >> limbBits }

// add sets z to x + k·y, for a small k.
func (z *element) add(x *element, k int64, y *element) *element {
	var c int64
	z[0], c = split(int64(x[0]) + k*int64(y[0]))
	z[1], c = split(c + int64(x[1]) + k*int64(y[1]))
	z[2], c = split(c + int64(x[2]) + k*int64(y[2]))
	z[3], c = split(c + int64(x[3]) + k*int64(y[3]))
	z[4], c = split(c + int64(x[4]) + k*int64(y[4]))
	z[5], c = split(c + int64(x[5]) + k*int64(y[5]))
	z[6], c = split(c + int64(x[6]) + k*int64(y[6]))
	z[7], c = split(c + int64(x[7]) + k*int64(y[7]))
	z[8], c = split(c + int64(x[8]) + k*int64(y[8]))
	z[9], c = split(c + int64(x[9]) + k*int64(y[9]))
	z[10], c = split(c + int64(x[10]) + k*int64(y[10]))
	z[11], c = split(c + int64(x[11]) + k*int64(y[11]))
	z[12], c = split(c + int64(x[12]) + k*int64(y[12]))
	z[13] = int32(c + int64(x[13]) + k*int64(y[13]))
	return z
}

// radixSquared is 2⁷⁸⁴ modulo p. A product with it is in Montgomery's form.
var radixSquared = limbsOf(new(fp.Element).SetBigInt(new(big.Int).Lsh(big.NewInt(1), 2*limbs*limbBits)))

// limbsOf cuts a remainder into limbs. Two limbs are seven bytes.
func limbsOf(a *fp.Element) (z element) {
	var raw [2 + fp.Bytes]byte
	fp.BigEndian.PutElement((*[fp.Bytes]byte)(raw[2:]), *a)
	for i := range limbs / 2 {
		two := binary.BigEndian.Uint64(raw[len(raw)-8-7*i:])
		z[2*i], z[2*i+1] = int32(two&limbMask), int32(two>>limbBits&limbMask)
	}
	return z
}

func narrowed(a *fp.Element) element {
	z := limbsOf(a)
	return *z.mul(&z, &radixSquared)
}

// wide returns z as the library's element.
func (z *element) wide() (a fp.Element) {
	var plain element
	if plain.mul(z, &element{1}); plain[limbs-1] < 0 {
		plain.add(&plain, 1, &prime)
	}
	var raw [2 + fp.Bytes]byte
	for i := range limbs / 2 {
		binary.BigEndian.PutUint64(raw[len(raw)-8-7*i:], uint64(plain[2*i])|uint64(plain[2*i+1])<<limbBits)
	}
	return *a.SetBytes(raw[2:])
}

// rootExponent is (p+1)/4, big-endian.
var rootExponent = new(big.Int).Rsh(new(big.Int).Add(fp.Modulus(), big.NewInt(1)), 2).Bytes()

// root returns a square root of a. If a is not a square, it returns one of -a and false.
func root(a *fp.Element) (_ fp.Element, square bool) {
	powers := [16]element{one, narrowed(a)}
	for i := 2; i < len(powers); i++ {
		powers[i].mul(&powers[i-1], &powers[1])
	}
	z := one
	for _, b := range rootExponent {
		for _, digit := range [2]byte{b >> 4, b & 15} {
			z.square(&z).square(&z).square(&z).square(&z).mul(&z, &powers[digit])
		}
	}
	r := z.wide()
	return r, new(fp.Element).Square(&r).Equal(a)
}

var one = narrowed(new(fp.Element).SetOne())
