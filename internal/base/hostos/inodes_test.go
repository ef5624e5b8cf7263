//go:build linux || darwin

package hostos

import (
	"math"
	"testing"
)

func TestWhenInodesAreShortOrFull(t *testing.T) {
	for name, c := range map[string]struct {
		total, free uint64
		short, full bool
	}{
		"btrfs":                {0, 0, false, false},
		"Ceph":                 {5000, math.MaxUint64, false, false},
		"small, with room":     {1200, 400, false, false},
		"small, nearly full":   {1200, 399, true, false},
		"small, full":          {1200, 149, true, true},
		"large, with 1 % free": {10_000_000, 100_000, false, false},
		"large, full":          {10_000_000, 4095, true, true},
	} {
		if i := countInodes(c.total, c.free); i.Short(100) != c.short || i.Full() != c.full {
			t.Errorf("%s: short %t, full %t", name, i.Short(100), i.Full())
		}
	}
}
