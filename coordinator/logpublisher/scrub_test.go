//go:build linux

package logpublisher

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"gavel/internal/testkit/faults"
	"gavel/internal/testkit/longtest"
)

// gavel cluster status said "its transparency log is damaged" about a coordinator with too many open files.
func TestAScrubWithoutDescriptorsFindsNoDamage(t *testing.T) {
	longtest.Slow(t)
	n, _ := newFarm(t).finished(0)
	faults.WithoutDescriptors(t, func() {
		if mended, err := n.Scrub(t.Context(), unpaced); mended != 0 || !errors.Is(err, syscall.EMFILE) || strings.Contains(err.Error(), "damaged") {
			t.Errorf("it mended %d files: %v", mended, err)
		}
	})
	if mended, err := n.Scrub(t.Context(), unpaced); mended != 0 || err != nil {
		t.Errorf("afterwards it mended %d files: %v", mended, err)
	}
}
