package diff

import "slices"

// moves lists the memory regions that have equal content in two programs, with their address in each program.
type moves []move

// move is a region of n bytes that is equal in two programs, at address a in the first and at address b in the second.
type move struct{ a, b, n uint64 }

// same reports whether a in the first program and b in the second have the same offset within one of the regions. The
// end of a region counts too.
func (m moves) same(a, b uint64) bool {
	for _, x := range m {
		if a >= x.a && a-x.a <= x.n && b-x.b == a-x.a {
			return true
		}
	}
	return false
}

// equivalent reports whether a in the first program and b in the second refer to the same data. Either they have the same
// offset within one of the regions, or they are equal and lie outside all regions that moved.
func (m moves) equivalent(a, b uint64) bool {
	return m.same(a, b) || a == b && !slices.ContainsFunc(m, func(x move) bool { return x.a != x.b && a >= x.a && a-x.a < x.n })
}
