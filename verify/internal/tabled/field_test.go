package tabled

import (
	"encoding/binary"
	"math"
	"slices"
	"testing"

	"filippo.io/edwards25519/field"
)

// The limbs are as large as mul allows.
func FuzzField(f *testing.F) {
	edges := []int32{0, 1 << 3, -1 << 3, limbMask << 3, math.MaxInt32, math.MinInt32}
	for _, a := range edges {
		for _, b := range edges {
			raw, _ := binary.Append(nil, binary.BigEndian, append(slices.Repeat([]int32{a}, 10), slices.Repeat([]int32{b}, 10)...))
			f.Add(raw)
		}
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		var both [2]element
		if _, err := binary.Decode(raw, binary.BigEndian, &both); err != nil {
			return
		}
		x, y := &both[0], &both[1]
		for i := range x {
			x[i], y[i] = x[i]>>3, y[i]>>3
		}
		z := new(element).mul(x, y)
		if z.wide().Equal(new(field.Element).Multiply(x.wide(), y.wide())) == 0 || max(slices.Max(z[:]), -slices.Min(z[:])) >= 1<<27 {
			t.Errorf("%v times %v is %v", x, y, z)
		}
		if x.inverse().wide().Equal(new(field.Element).Invert(x.wide())) == 0 {
			t.Errorf("the inverse of %v is %v", x, x.inverse())
		}
		if again := narrowed(x.wide()); again.wide().Equal(x.wide()) == 0 {
			t.Errorf("%v becomes %v", x, again)
		}
	})
}
