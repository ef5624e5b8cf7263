package health

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gavel/cas"
	"gavel/internal/base/httpretry"
)

var errSlowDown = fmt.Errorf("%w: 503", httpretry.ErrBusy)

// throttled has every blob, and refuses calls while it is busy.
type throttled struct {
	cas.Store
	busy atomic.Bool
}

func (s *throttled) Put(context.Context, cas.Digest, io.Reader) error { return nil }

func (s *throttled) Missing(context.Context, []cas.Digest) ([]cas.Digest, error) {
	if s.busy.Load() {
		return nil, errSlowDown
	}
	return nil, nil
}

func TestABusyStoreWorksForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, store := New("s3", slog.New(slog.DiscardHandler)), new(throttled)
		go w.Run(t.Context(), store)
		time.Sleep(time.Millisecond)
		if err := w.Failed(errSlowDown); !cas.StoreFailed(err) || w.Trouble() != nil {
			t.Errorf("a call fails with %v, and the trouble is %v", err, w.Trouble())
		}
		for i, step := range []struct {
			busy, works bool
			lasts       time.Duration
		}{{true, true, busyLasts}, {false, true, probeEvery}, {true, true, busyLasts}, {true, false, probeEvery}, {false, true, probeEvery}} {
			store.busy.Store(step.busy)
			time.Sleep(step.lasts)
			if (w.Trouble() == nil) != step.works {
				t.Errorf("step %d: the trouble is %v", i, w.Trouble())
			}
		}
	})
}
