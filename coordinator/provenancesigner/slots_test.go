package provenancesigner

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"gavel/raftfsm/build"
)

// One account with many calls once had all slots, and everybody else waited behind its queue.
func TestOneAccountLeavesSlotsForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlots()
		ctx, cancel := context.WithCancel(t.Context())
		var served [3]atomic.Int32
		for account := range served {
			for range 10 {
				go func() {
					if release, err := s.take(ctx, build.ID{byte(account)}); err == nil {
						served[account].Add(1)
						<-ctx.Done()
						release()
					}
				}()
			}
			synctest.Wait()
		}
		if a, b, c := served[0].Load(), served[1].Load(), served[2].Load(); a != ofOneAccount || b != atOnce-ofOneAccount || c != 0 {
			t.Errorf("three accounts have %d, %d and %d slots", a, b, c)
		}
		cancel()
		synctest.Wait()
		if len(s.shares) > 0 || !s.all.TryAcquire(atOnce) {
			t.Errorf("after all calls %d accounts are remembered, or a slot is not free", len(s.shares))
		}
	})
}
