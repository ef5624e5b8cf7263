package diskbudget

import (
	"context"
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"gavel/internal/base/hostos"
)

func TestTheStoreEvictsAndRefusesForInodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(0, 1<<40, time.Hour)
		w.inodes = 320 // a margin and the reserve are 10 each
		for range 280 {
			w.add(1<<20, 0)
		}
		w.add(smallBytes, 3*time.Hour) // it has no inode, so it stays
		for i := range 25 {
			w.add(1<<20, 2*time.Hour+time.Duration(i)*time.Second)
		}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go w.Run(ctx)
		synctest.Wait()
		if free := w.disk().inodes.Free; free != 30 {
			t.Errorf("%d inodes are free after the eviction, want three margins", free)
		}
		var err error
		for n := 0; err == nil && n < 100; n++ {
			err = w.deliver(ctx, 1<<20)
		}
		if !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), "inodes") {
			t.Errorf("with leased blobs only, a write ends with %v", err)
		}
		if free, evicted := w.disk().inodes.Free, w.Evicted().Blobs; free != 9 || evicted != 25 {
			t.Errorf("%d inodes are free, and %d blobs were evicted", free, evicted)
		}
		if first, next := w.Budget.AdmitLog(0, 100), w.Budget.AdmitLog(100, 200); first == nil || next != nil {
			t.Errorf("without inodes a new log gets %v, and one that has its file %v", first, next)
		}
	})
}

// emptyLogs are logs that take only an inode each, by their last write.
type emptyLogs []time.Time

func (l *emptyLogs) Each(_ context.Context, visit func(int64, time.Time)) error {
	for _, written := range *l {
		visit(0, written)
	}
	return nil
}

func (l *emptyLogs) RemoveBefore(_ context.Context, before time.Time) (int, error) {
	had := len(*l)
	*l = slices.DeleteFunc(*l, func(written time.Time) bool { return written.Before(before) })
	return had - len(*l), nil
}

func TestOldLogsMakeWayForInodes(t *testing.T) {
	for inodes, stay := range map[int64]int{400: 100, 800: 390} {
		synctest.Test(t, func(t *testing.T) {
			var logs emptyLogs
			for i := range 390 {
				logs = append(logs, time.Now().Add(-time.Duration(i+1)*time.Hour))
			}
			w := newWorld(1<<30, 0, time.Hour)
			w.Logs = &logs
			w.Budget.disk = func() disk { return disk{inodes: hostos.Inodes{Total: inodes, Free: inodes - int64(len(logs))}} }
			if _, err := w.Collect(t.Context(), false); err != nil || len(logs) != stay {
				t.Errorf("with %d inodes %d logs stay, want %d: %v", inodes, len(logs), stay, err)
			}
		})
	}
}
