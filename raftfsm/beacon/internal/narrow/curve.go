package narrow

import (
	bls "github.com/consensys/gnark-crypto/ecc/bls12-381"
	"github.com/consensys/gnark-crypto/ecc/bls12-381/fp"
)

// point is (x/z, y/z) on y² = x³ + 4. Its formulas have no exceptions, because the curve's order is odd
// (Renes, Costello and Batina, "Complete addition formulas for prime order elliptic curves", EUROCRYPT
// 2016). Coordinates stay below 18p, and no product in them exceeds what element.mul allows.
type point struct{ x, y, z element }

const (
	curveB = 4
	// seed is the absolute value of the curve's parameter.
	seed = 0xd201000000010000
)

var identity = point{y: one}

func pointOf(x, y *fp.Element) point { return point{narrowed(x), narrowed(y), one} }

func (p *point) wide() (a bls.G1Affine) {
	x, y, z := p.x.wide(), p.y.wide(), p.z.wide()
	z.Inverse(&z) // of 0 it is 0, and the library's identity is (0, 0)
	a.X.Mul(&x, &z)
	a.Y.Mul(&y, &z)
	return a
}

// cross sets z to a1·b2 + a2·b1, given a1·a2 and b1·b2.
func (z *element) cross(a1, b1, a2, b2, aa, bb *element) {
	var s element
	z.mul(z.add(a1, 1, b1), s.add(a2, 1, b2)).add(z, -1, aa).add(z, -1, bb)
}

// add adds q to p.
func (p *point) add(q *point) {
	var xx, yy, zz, xy, yz, xz, plus, minus, t element
	xx.mul(&p.x, &q.x)
	yy.mul(&p.y, &q.y)
	zz.mul(&p.z, &q.z)
	xy.cross(&p.x, &p.y, &q.x, &q.y, &xx, &yy)
	yz.cross(&p.y, &p.z, &q.y, &q.z, &yy, &zz)
	xz.cross(&p.x, &p.z, &q.x, &q.z, &xx, &zz)
	plus.add(&yy, 3*curveB, &zz)
	minus.add(&yy, -3*curveB, &zz)
	xz.add(&zero, 3*curveB, &xz)
	p.x.mul(&xy, &minus).add(&p.x, -1, t.mul(&yz, &xz))
	p.y.mul(&plus, &minus).add(&p.y, 3, t.mul(&xx, &xz))
	p.z.mul(&yz, &plus).add(&p.z, 3, t.mul(&xx, &xy))
}

func (p *point) double() {
	var yy, bzz, xy, yz, minus, t element
	yy.square(&p.y)
	bzz.add(&zero, 3*curveB, t.square(&p.z))
	xy.mul(&p.x, &p.y)
	yz.mul(&p.y, &p.z)
	minus.add(&yy, -3, &bzz)
	p.x.add(&zero, 2, t.mul(&xy, &minus))
	p.y.mul(&minus, t.add(&yy, 1, &bzz)).add(&p.y, 8, t.mul(&yy, &bzz))
	p.z.add(&zero, 8, t.mul(&yy, &yz))
}

func (p *point) mulBySeed() {
	q := *p
	for bit := 62; bit >= 0; bit-- {
		if p.double(); uint64(seed)>>bit&1 != 0 {
			p.add(&q)
		}
	}
}

// cubeRoot is the root of unity ω for which (ωx, y) times seed² is -(x, y) in the subgroup.
var cubeRoot = func() element {
	w, _ := new(fp.Element).SetString("0x1a0111ea397fe699ec02408663d4de85aa0d857d89759ad4897d29650fb85f9b409427eb4f49fffd8bfd00000000aaac") // it is a number
	return narrowed(w)
}()

// inSubgroup makes the test of the library's IsInSubGroup.
func (p *point) inSubgroup() bool {
	q := *p
	q.x.mul(&q.x, &cubeRoot)
	q.mulBySeed()
	q.mulBySeed()
	q.add(p)
	z := q.z.wide()
	return z.IsZero()
}

// combination returns Σ rᵢ·Pᵢ by the bucket method, with digits of 4 bits.
func combination(points []point, coefficients [][CoefficientBytes]byte) bls.G1Affine {
	sum := identity
	for digit := range 2 * CoefficientBytes {
		var buckets [16]point
		for d := range buckets {
			buckets[d] = identity
		}
		for i := range points {
			if d := coefficients[i][digit/2] >> (4 * (1 - digit%2)) & 15; d != 0 {
				buckets[d].add(&points[i])
			}
		}
		for range 4 {
			sum.double()
		}
		for d := len(buckets) - 1; d > 0; d-- {
			sum.add(&buckets[d])
			buckets[d-1].add(&buckets[d])
		}
	}
	return sum.wide()
}
