package client

import (
	"errors"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"gavel/api"
	"gavel/raftfsm/escrow"
)

func TestTotalIsNeverPassedByBuildsSideBySide(t *testing.T) {
	const limit = 100
	for seed := range uint64(50) {
		total, random := NewTotal(limit), rand.New(rand.NewPCG(seed, 0))
		var atRisk atomic.Int64 // the costs of ended builds, and the escrow of the others
		var builds sync.WaitGroup
		for range 30 {
			held := 1 + random.Int64N(40)
			cost := random.Int64N(held + 1)
			builds.Go(func() {
				reserved, err := total.reserve(t.Context(), escrow.Credits(held))
				if err != nil {
					if !errors.Is(err, ErrOverTotal) {
						t.Errorf("seed %d: %v", seed, err)
					}
					return
				}
				if now := atRisk.Add(held); now > limit {
					t.Errorf("seed %d: %d credits are at risk", seed, now)
				}
				runtime.Gosched()
				atRisk.Add(cost - held)
				reserved.end(escrow.Credits(cost))
			})
		}
		builds.Wait()
		if int64(total.unspent) != limit-atRisk.Load() || total.reserved != 0 {
			t.Errorf("seed %d: %d are left and %d reserved after a cost of %d", seed, total.unspent, total.reserved, atRisk.Load())
		}
	}
}

func TestTotalCountsASubmissionWhoseOutcomeIsUnknown(t *testing.T) {
	for failure, left := range map[error]escrow.Credits{&api.RefusedError{}: 10, api.ErrOutcomeUnknown: 4} {
		total := NewTotal(10)
		reserved, _ := total.reserve(t.Context(), 6)
		reserved.endUnsent(failure)
		if total.unspent != left {
			t.Errorf("%d are left after %T, want %d", total.unspent, failure, left)
		}
	}
}
