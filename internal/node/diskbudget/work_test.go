package diskbudget

import (
	"context"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
)

func keepNone(string) bool { return false }

// A full store whose leases ended one by one was listed twice for each of them, and measured every 5 s.
func TestSmallEvictionsAndRestNeedNoListing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(100<<20, 1<<30, time.Hour)
		w.listingTakes = 10 * time.Second
		for i := range 990 {
			w.add(100<<10, time.Duration(i)*4*time.Second)
		}
		w.run(t)
		time.Sleep(10 * time.Minute)
		synctest.Wait()
		// One survey at the start, and one to see whether the store is still too small.
		if gone := w.Evicted().Blobs; gone < 60 || w.listings > 2 || w.tidied > int(gone)/(990/changeParts) {
			t.Errorf("%d blobs are evicted with %d listings, and rows were tidied %d times", gone, w.listings, w.tidied)
		}
	})
}

func TestSweepsAgreeWithTheOracleAndSeldomList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const retain = 1000 * time.Hour
		w, r := newWorld(0, 1<<40, retain), rand.New(rand.NewPCG(1, 47))
		for range 3 * oldestLeast {
			d := w.add(1, time.Duration(r.Int64N(int64(retain+retain/2))))
			if r.IntN(10) == 0 {
				w.evidence[d] = true
			}
		}
		for hour := range 12 {
			if hour == 6 { // a copy that is older than all
				done, err := w.Budget.Admit(cas.Routine(t.Context(), nil), []cas.Digest{w.add(1, 2*retain)})
				if err != nil {
					t.Fatal(err)
				}
				done()
			}
			before, want := time.Now().Add(-retain), w.blobs()
			maps.DeleteFunc(want, func(d cas.Digest, used time.Time) bool { return used.Before(before) && !w.evidence[d] })
			if _, _, err := w.Sweep(t.Context(), before, keepNone); err != nil || !maps.Equal(w.used, want) {
				t.Fatalf("hour %d: %d blobs stay (%v), want %d with their uses", hour, len(w.used), err, len(want))
			}
			time.Sleep(time.Hour)
		}
		if w.listings > 3 {
			t.Errorf("12 sweeps have listed the store %d times", w.listings)
		}
	})
}

func TestAnEvictionGoesOnBehindTheRememberedBlobs(t *testing.T) {
	w := newWorld(0, 1<<40, time.Minute)
	for range 3 * oldestLeast {
		w.add(1, time.Hour)
	}
	if freed, err := w.Collect(t.Context(), true); err != nil || freed.Blobs != 3*oldestLeast {
		t.Errorf("%d blobs are evicted: %v", freed.Blobs, err)
	}
}

// offered returns which of some blobs of a peer the store chooses.
func (w *world) offered(blobs map[cas.Digest]time.Time) (chosen []time.Time) {
	wanted := w.ChooseBlobs(func(visit func(cas.Digest, time.Time)) {
		for d, used := range blobs {
			visit(d, used)
		}
	})
	for d, used := range blobs {
		if wanted != nil && wanted(d, used) {
			chosen = append(chosen, used)
		}
	}
	return chosen
}

func TestANewcomerTakesTheMostRecentlyUsed(t *testing.T) {
	for _, c := range []struct{ leased, want int }{{0, 89}, {50, 89}, {95, 95}, {200, 79}} {
		w, now, theirs := newWorld(100<<20, 1<<30, time.Duration(c.leased)*time.Minute+time.Second), time.Now(), map[cas.Digest]time.Time{}
		for i := range 200 {
			theirs[w.digest(1<<20)] = now.Add(-time.Duration(1+i) * time.Minute)
		}
		got := w.offered(theirs)
		if oldest := slices.MinFunc(got, time.Time.Compare); len(got) != c.want || now.Sub(oldest) != time.Duration(c.want)*time.Minute || !w.LeftOut() {
			t.Errorf("with %d leased it takes %d, up to an age of %v; want the newest %d", c.leased, len(got), now.Sub(oldest), c.want)
		}
	}
}

func TestWhatWasEvictedIsNotCopiedBack(t *testing.T) {
	w := newWorld(100<<20, 1<<30, time.Minute)
	for i := range 95 {
		w.add(1<<20, time.Duration(1+i)*time.Hour)
	}
	evicted := w.blobs()
	_, err := w.Collect(t.Context(), false)
	maps.DeleteFunc(evicted, func(d cas.Digest, _ time.Time) bool { return !w.used[d].IsZero() })
	if got := w.offered(evicted); err != nil || len(evicted) != 16 || len(got) > 0 {
		t.Errorf("%d of %d evicted blobs are copied back (%v)", len(got), len(evicted), err)
	}
}

// logFiles are the sizes of logs, by their last writes.
type logFiles map[time.Time]int64

func (l logFiles) Each(_ context.Context, visit func(int64, time.Time)) error {
	for written, bytes := range l {
		visit(bytes, written)
	}
	return nil
}

func (l logFiles) RemoveBefore(_ context.Context, before time.Time) (int, error) {
	had := len(l)
	maps.DeleteFunc(l, func(written time.Time, _ int64) bool { return written.Before(before) })
	return had - len(l), nil
}

// Logs were not admitted and never evicted, so three noisy builds kept everybody from building for 30 days.
func TestNoisyLogsLeaveRoomForBuilds(t *testing.T) {
	for _, forever := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			const size = 64 << 20
			w, logs := newWorld(size, 1<<30, time.Hour), logFiles{}
			b := w.Budget
			w.Logs, b.config.KeepsLogs = logs, func() bool { return forever }
			b.logs.measure = func(context.Context) (int64, error) { return int64(len(logs)) * b.LogBytes(), nil }
			w.run(t)
			written, last := logFiles{}, time.Now()
			for range 40 {
				time.Sleep(2 * logLease)
				synctest.Wait()
				err := b.AdmitLog(0, b.LogBytes())
				if status.Code(err) == codes.ResourceExhausted {
					time.Sleep(2 * maxRest)
					synctest.Wait()
					err = b.AdmitLog(0, b.LogBytes())
				}
				last = time.Now()
				if err == nil {
					logs[last], written[last] = b.LogBytes(), b.LogBytes()
				} else if !forever || status.Code(err) != codes.FailedPrecondition {
					t.Fatal(err)
				}
				if b.Used() > size/2 {
					t.Fatalf("logs take %d bytes", b.Used())
				}
			}
			if forever != maps.Equal(logs, written) || !forever && logs[last] == 0 {
				t.Errorf("kept for ever: %v; %d of %d logs stay", forever, len(logs), len(written))
			}
			if err := w.upload(t.Context(), map[bool]int64{true: 31 << 20, false: 47 << 20}[forever]); err != nil {
				t.Error(err)
			}
			synctest.Wait()
			maps.DeleteFunc(written, func(at time.Time, _ int64) bool { return logs[at] > 0 })
			for _, restarted := range []bool{false, true} {
				if restarted {
					w.logHorizon.Store(0)
				}
				b.update(func() { b.evictable = size })
				if w.ChooseLogs(t.Context(), func(visit func(int64, time.Time)) { _ = written.Each(t.Context(), visit) }) != nil {
					t.Errorf("removed logs are copied back; restarted: %v", restarted)
				}
			}
		})
	}
}

func TestWhatMustStayIsKnownBeforeUploadsAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(100<<20, 1<<30, time.Hour)
		for range 85 {
			w.add(1<<20, 5*time.Hour)
		}
		w.run(t)
		for uploaded := range int64(90) {
			if got := w.Budget.Staying() >> 20; got != uploaded {
				t.Fatalf("%d MiB must stay of %d that are leased", got, uploaded)
			}
			if err := w.upload(t.Context(), 1<<20); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			synctest.Wait()
		}
		time.Sleep(80 * time.Minute)
		if w.Budget.Staying() > 0 {
			t.Errorf("%d bytes must stay after the lease", w.Budget.Staying())
		}
	})
}

// A backup's links of the engine counted a second time, so a backup of a full store evicted the rest.
func TestEachFileCountsOnceAndABackupNotAtAll(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"files/blobs/a", "files/blobs/incoming/b", "engine/1.sst", "logs/a", BackupDir + "/all/1.sst"} {
		if path := filepath.Join(dir, name); os.MkdirAll(filepath.Dir(path), 0o755) != nil || os.WriteFile(path, random(1<<20), 0o644) != nil {
			t.Fatal("cannot write", path)
		}
	}
	b := New(Config{Dir: dir, Bytes: 1 << 30, Sharers: 3})
	if err := b.remeasure(t.Context(), &b.files, &b.engine, &b.logs); err != nil || b.Used()>>20 != 1+3+3 {
		t.Errorf("%d bytes count: %v", b.Used(), err)
	}
}

func random(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{47}).Read(data)
	return data
}

// A newcomer learns the farm's lease after its start.
func TestTheLeaseChangesWhileTheEvictorRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lease atomic.Int64
		w := newWorld(0, 256<<20, 0)
		w.Budget.config.Lease = func() time.Duration { return time.Duration(lease.Load()) }
		w.add(250<<20, 2*time.Hour)
		w.run(t)
		for _, c := range []struct {
			lease time.Duration
			stay  int
		}{{0, 1}, {5 * time.Hour, 1}, {time.Hour, 0}} {
			lease.Store(int64(c.lease))
			time.Sleep(time.Minute)
			if len(w.blobs()) != c.stay {
				t.Errorf("with a lease of %v, %d blobs stay", c.lease, len(w.blobs()))
			}
		}
	})
}
