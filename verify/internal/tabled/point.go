package tabled

import (
	"filippo.io/edwards25519"
)

// point has extended coordinates: it is (x/z, y/z), and t·z = x·y.
type point struct{ x, y, z, t element }

// addend is a point that is ready to be added: y+x, y-x, 2z and 2d·t.
type addend struct{ plus, minus, z2, t2d element }

var identity = point{y: element{1}, z: element{1}}

// twiceD is twice the curve's constant, -121665/121666.
var twiceD = new(element).mul(&element{-2 * 121665}, (&element{121666}).inverse())

func pointOf(p *edwards25519.Point) point {
	x, y, z, t := p.ExtendedCoordinates()
	return point{narrowed(x), narrowed(y), narrowed(z), narrowed(t)}
}

func (p *point) addend() (a addend) {
	a.plus, a.minus = sumAndDifference(&p.y, &p.x)
	a.z2, _ = sumAndDifference(&p.z, &p.z)
	a.t2d.mul(&p.t, twiceD)
	return a
}

// add adds q to p, or subtracts it. The formulas are those of RFC 8032, section 5.1.4, and have no
// exceptions.
func (p *point) add(q *addend, subtract bool) {
	plus, minus := &q.plus, &q.minus
	if subtract {
		plus, minus = minus, plus
	}
	var c, d element
	b, a := sumAndDifference(&p.y, &p.x)
	h, e := sumAndDifference(b.mul(&b, plus), a.mul(&a, minus))
	g, f := sumAndDifference(d.mul(&p.z, &q.z2), c.mul(&p.t, &q.t2d))
	if subtract {
		f, g = g, f
	}
	p.x.mul(&e, &f)
	p.y.mul(&g, &h)
	p.z.mul(&f, &g)
	p.t.mul(&e, &h)
}

// bytes returns the encoding of RFC 8032, section 5.1.2.
func (p *point) bytes() []byte {
	var x, y element
	inverse := p.z.inverse()
	raw := y.mul(&p.y, inverse).wide().Bytes()
	raw[31] |= byte(x.mul(&p.x, inverse).wide().IsNegative()) << 7
	return raw
}
