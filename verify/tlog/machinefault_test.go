//go:build linux

package tlog

import (
	"errors"
	"syscall"
	"testing"

	"gavel/internal/testkit/faults"
)

// A coordinator without file descriptors called its log damaged, and tried to replace the tiles.
func TestALackOfDescriptorsIsNoDamage(t *testing.T) {
	l := must(openLog(t.TempDir(), unsynced{}))
	if err := l.AppendAt(0, make([][]byte, 2*tileWidth+3)); err != nil {
		t.Fatal(err)
	}
	sealed := must(l.readSealed())
	faults.WithoutDescriptors(t, func() {
		mended, scrubbed := l.Scrub(func(int64) bool { return true }, func(path string, _ int64, _ func([]byte) error) ([]byte, error) {
			t.Errorf("the scrub fetches %s", path)
			return nil, ErrProof
		})
		_, entry := l.Entry(0)
		_, root := l.RootAt(5)
		for name, err := range map[string]error{"scrub": scrubbed, "entry": entry, "root": root, "load": l.load(sealed)} {
			if !errors.Is(err, syscall.EMFILE) || errors.Is(err, ErrDamaged) || len(mended) > 0 {
				t.Errorf("%s: %v, and mended %q", name, err, mended)
			}
		}
	})
}
