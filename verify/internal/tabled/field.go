package tabled

import (
	"math/big"
	"slices"

	"filippo.io/edwards25519/field"
)

const (
	limbBits = 26
	limbMask = 1<<limbBits - 1
	// wrap is 2²⁶⁰ modulo the field's prime, 2²⁵⁵ - 19.
	wrap = 19 << 5
)

// element is a number modulo the field's prime, with the lowest limb first. Limbs may be negative. They
// are narrow because WebAssembly has neither a product of 128 bits nor a carry flag.
type element [10]int32

// mul sets z to x·y, column by column. Limbs of x and y must be within ±2²⁸, and those of z are within
// ±2²⁷. So a sum of two products may be a factor. It calls nothing, because make checker turns
// inlining off in verify/.
func (z *element) mul(x, y *element) *element {
	x0, x1, x2, x3, x4 := int64(x[0]), int64(x[1]), int64(x[2]), int64(x[3]), int64(x[4])
	x5, x6, x7, x8, x9 := int64(x[5]), int64(x[6]), int64(x[7]), int64(x[8]), int64(x[9])
	y0, y1, y2, y3, y4 := int64(y[0]), int64(y[1]), int64(y[2]), int64(y[3]), int64(y[4])
	y5, y6, y7, y8, y9 := int64(y[5]), int64(y[6]), int64(y[7]), int64(y[8]), int64(y[9])
	c10 := x1*y9 + x2*y8 + x3*y7 + x4*y6 + x5*y5 + x6*y4 + x7*y3 + x8*y2 + x9*y1
	c11 := c10>>limbBits + x2*y9 + x3*y8 + x4*y7 + x5*y6 + x6*y5 + x7*y4 + x8*y3 + x9*y2
	c12 := c11>>limbBits + x3*y9 + x4*y8 + x5*y7 + x6*y6 + x7*y5 + x8*y4 + x9*y3
	c13 := c12>>limbBits + x4*y9 + x5*y8 + x6*y7 + x7*y6 + x8*y5 + x9*y4
	c14 := c13>>limbBits + x5*y9 + x6*y8 + x7*y7 + x8*y6 + x9*y5
	c15 := c14>>limbBits + x6*y9 + x7*y8 + x8*y7 + x9*y6
	c16 := c15>>limbBits + x7*y9 + x8*y8 + x9*y7
	c17 := c16>>limbBits + x8*y9 + x9*y8
	c18 := c17>>limbBits + x9*y9
	c0 := wrap*(c10&limbMask) + x0*y0
	c1 := c0>>limbBits + wrap*(c11&limbMask) + x0*y1 + x1*y0
	c2 := c1>>limbBits + wrap*(c12&limbMask) + x0*y2 + x1*y1 + x2*y0
	c3 := c2>>limbBits + wrap*(c13&limbMask) + x0*y3 + x1*y2 + x2*y1 + x3*y0
	c4 := c3>>limbBits + wrap*(c14&limbMask) + x0*y4 + x1*y3 + x2*y2 + x3*y1 + x4*y0
	c5 := c4>>limbBits + wrap*(c15&limbMask) + x0*y5 + x1*y4 + x2*y3 + x3*y2 + x4*y1 + x5*y0
	c6 := c5>>limbBits + wrap*(c16&limbMask) + x0*y6 + x1*y5 + x2*y4 + x3*y3 + x4*y2 + x5*y1 + x6*y0
	c7 := c6>>limbBits + wrap*(c17&limbMask) + x0*y7 + x1*y6 + x2*y5 + x3*y4 + x4*y3 + x5*y2 + x6*y1 + x7*y0
	c8 := c7>>limbBits + wrap*(c18&limbMask) + x0*y8 + x1*y7 + x2*y6 + x3*y5 + x4*y4 + x5*y3 + x6*y2 + x7*y1 + x8*y0
	c9 := c8>>limbBits + wrap*(c18>>limbBits) + x0*y9 + x1*y8 + x2*y7 + x3*y6 + x4*y5 + x5*y4 + x6*y3 + x7*y2 + x8*y1 + x9*y0
	c0 = c0&limbMask + wrap*(c9>>limbBits)
	z[0], z[1] = int32(c0&limbMask), int32(c1&limbMask+c0>>limbBits)
	z[2], z[3], z[4], z[5] = int32(c2&limbMask), int32(c3&limbMask), int32(c4&limbMask), int32(c5&limbMask)
	z[6], z[7], z[8], z[9] = int32(c6&limbMask), int32(c7&limbMask), int32(c8&limbMask), int32(c9&limbMask)
	return z
}

// sumAndDifference returns x+y and x-y, without carrying.
func sumAndDifference(x, y *element) (sum, difference element) {
	return element{x[0] + y[0], x[1] + y[1], x[2] + y[2], x[3] + y[3], x[4] + y[4], x[5] + y[5], x[6] + y[6], x[7] + y[7], x[8] + y[8], x[9] + y[9]},
		element{x[0] - y[0], x[1] - y[1], x[2] - y[2], x[3] - y[3], x[4] - y[4], x[5] - y[5], x[6] - y[6], x[7] - y[7], x[8] - y[8], x[9] - y[9]}
}

// inverse returns z to the power of the prime minus 2, which is 32·(2²⁵⁰ - 1) + 11.
func (z *element) inverse() *element {
	r := *z // z to the power of 2ⁿ - 1
	for n, bit := 1, 6; bit >= 0; bit-- {
		half := r
		for range n {
			r.mul(&r, &r)
		}
		r.mul(&r, &half)
		if n *= 2; 250>>bit&1 != 0 {
			r.mul(&r, &r).mul(&r, z)
			n++
		}
	}
	for bit := 4; bit >= 0; bit-- {
		if r.mul(&r, &r); 11>>bit&1 != 0 {
			r.mul(&r, z)
		}
	}
	return &r
}

func narrowed(a *field.Element) (z element) {
	raw := a.Bytes()
	slices.Reverse(raw)
	n := new(big.Int).SetBytes(raw)
	for i := range z {
		z[i] = int32(new(big.Int).And(n, big.NewInt(limbMask)).Int64())
		n.Rsh(n, limbBits)
	}
	return z
}

// wide returns z as the library's element.
func (z *element) wide() *field.Element {
	var a, limb field.Element
	for _, v := range slices.Backward(z[:]) {
		if limb.Mult32(limb.One(), uint32(max(v, -v))); v < 0 {
			limb.Negate(&limb)
		}
		a.Mult32(&a, 1<<limbBits).Add(&a, &limb)
	}
	return &a
}
