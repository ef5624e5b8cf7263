//go:build linux

package visibility

import (
	"errors"
	"testing"
	"time"

	"gavel/cas"
	"gavel/internal/testkit/kvtest"
)

func TestGrantsGoWithTheirBlobs(t *testing.T) {
	ctx, a, account := t.Context(), NewAccounts(kvtest.Open(t)), [32]byte{1}
	stays, evicted := cas.Of([]byte("stays")), cas.Of([]byte("evicted"))
	has := func(d cas.Digest) bool { return d == stays }
	if err := a.Grant(ctx, account, []cas.Digest{stays, evicted}); err != nil {
		t.Fatal(err)
	}
	for _, from := range []time.Duration{-time.Hour, time.Hour} { // the first is as during an upload
		var listed []cas.Digest
		err := errors.Join(a.SweepLost(ctx, time.Now().Add(from), has), a.Each(ctx, func(_ [32]byte, d cas.Digest) error {
			listed = append(listed, d)
			return nil
		}))
		granted, failed := a.MayRead(ctx, account, evicted)
		if err != nil || failed != nil || granted != (from < 0) || len(listed) != 1 || listed[0] != stays {
			t.Errorf("before %v from now: granted %v, listed %v (%v, %v)", from, granted, listed, err, failed)
		}
	}
}
