package diskbudget

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/internal/base/hostos"
)

// world is a store in memory, on a disk that it shares with another file.
type world struct {
	*Evictor
	builds, evidence map[cas.Digest]bool
	behind           time.Duration // by how much Needs.Known is
	beforeEvict      func()
	listingTakes     time.Duration
	listings, tidied int // guarded by turn

	mu           sync.Mutex
	used         map[cas.Digest]time.Time
	total, other int64
	inodes       int64 // of the disk; 0 means no limit
	made         int
}

func fixed(lease time.Duration) func() time.Duration { return func() time.Duration { return lease } }

func newWorld(bytes, diskBytes int64, lease time.Duration) *world {
	w := &world{used: map[cas.Digest]time.Time{}, builds: map[cas.Digest]bool{}, evidence: map[cas.Digest]bool{}, total: diskBytes, beforeEvict: func() {}}
	b := New(Config{Bytes: bytes, Lease: fixed(lease)})
	b.files.measure = func(context.Context) (int64, error) { return w.costs().large, nil }
	b.engine.measure = func(context.Context) (int64, error) { return w.costs().small, nil }
	b.logs.measure = func(context.Context) (int64, error) { return 0, nil }
	b.disk = w.disk
	w.Evictor = &Evictor{
		Budget: b, Store: w, Log: slog.New(slog.DiscardHandler),
		Needs: func(context.Context) (Needs, error) {
			return Needs{Known: time.Now().Add(-w.behind), Builds: w.builds}, nil
		},
		Evidence: func(d cas.Digest) bool { return w.evidence[d] },
		Rooms:    func(context.Context) (int64, int64, error) { return 0, w.bytes(), nil },
		Tidy:     func(context.Context, time.Time) error { w.tidied++; return nil },
		Reclaim:  func(context.Context, bool) error { return nil },
	}
	return w
}

func (w *world) blobs() map[cas.Digest]time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.used)
}

func (w *world) disk() disk {
	d := disk{total: w.total, free: w.total - w.other - w.bytes(), inodes: hostos.Inodes{Total: w.inodes, Free: w.inodes}}
	if w.inodes == 0 {
		return d
	}
	for blob := range w.blobs() {
		if blob.Size > smallBytes {
			d.inodes.Free--
		}
	}
	return d
}

func (w *world) costs() costSplit { return w.Budget.costs(slices.Collect(maps.Keys(w.blobs()))) }

func (w *world) bytes() int64 { return w.Budget.Cost(slices.Collect(maps.Keys(w.blobs()))...) }

func (w *world) digest(size int64) cas.Digest {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.made++
	return cas.Digest{Hash: fmt.Sprintf("%064x", w.made), Size: size}
}

// add puts a blob there past the budget.
func (w *world) add(size int64, age time.Duration) cas.Digest {
	d := w.digest(size)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.used[d] = time.Now().Add(-age)
	return d
}

// upload stores a blob as a client does.
func (w *world) upload(ctx context.Context, size int64) error {
	if err := w.Budget.Check(ctx, Holder{}, w.digest(size), false); err != nil {
		return err
	}
	return w.deliver(ctx, size)
}

// deliver stores a blob as a worker does.
func (w *world) deliver(ctx context.Context, size int64) error {
	done, err := w.Budget.Admit(ctx, []cas.Digest{{Size: size}})
	if err == nil {
		w.add(size, 0)
		done()
	}
	return err
}

func (w *world) Each(_ context.Context, visit func(cas.Digest, time.Time) error) error {
	w.listings++
	time.Sleep(w.listingTakes)
	for d, used := range w.blobs() {
		if err := visit(d, used); err != nil {
			return err
		}
	}
	return nil
}

func (w *world) Evict(_ context.Context, blobs []cas.Digest, before time.Time) (gone []cas.Digest, _ error) {
	w.beforeEvict()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, d := range blobs {
		if used, ok := w.used[d]; ok && used.Before(before) {
			delete(w.used, d)
			gone = append(gone, d)
		}
	}
	return gone, nil
}

func (w *world) UsedAt(d cas.Digest, at time.Time) (bool, error) {
	if w.builds[d] {
		return true, syscall.ENOSPC // so only Needs protects it
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	used, there := w.used[d]
	if there && at.After(used) {
		w.used[d] = at
	}
	return there, nil
}

// run runs the evictor until the test ends.
func (w *world) run(t *testing.T) {
	var running sync.WaitGroup
	running.Go(func() { w.Run(t.Context()) })
	t.Cleanup(running.Wait)
	synctest.Wait()
}

// oracle returns what stays if the oldest blob that may go is removed, one by one, until store and disk are at their marks.
func (w *world) oracle(lease time.Duration) map[cas.Digest]time.Time {
	stay, used, b := w.blobs(), w.bytes(), w.Budget.config.Bytes
	var apart int64
	for d, last := range stay {
		if w.evidence[d] && time.Since(last) > lease+lease/8 {
			apart += w.Budget.Cost(d)
		}
	}
	for _, d := range slices.SortedFunc(maps.Keys(stay), func(a, b cas.Digest) int { return stay[a].Compare(stay[b]) }) {
		if (b == 0 || used-apart <= b*80/100) && w.total-w.other-used >= 3*(w.total/32) {
			break
		}
		if !w.builds[d] && !w.evidence[d] && time.Since(stay[d]) > lease+lease/8+w.behind {
			used -= w.Budget.Cost(d)
			delete(stay, d)
		}
	}
	return stay
}

func TestEvictionAgreesWithTheOracle(t *testing.T) {
	evicted, dry := 0, 0
	for seed := range uint64(300) {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 33))
			lease := time.Duration(1+r.IntN(200)) * time.Second
			w := newWorld(r.Int64N(4)*r.Int64N(50<<20), 256<<20, lease)
			w.other, w.behind = r.Int64N(150<<20), time.Duration(r.IntN(3)*r.IntN(60))*time.Second
			for _, seconds := range r.Perm(500)[:r.IntN(300)] { // ages that differ by more than a thousandth
				d := w.add(1+r.Int64N(1<<r.IntN(23)), time.Duration(seconds)*time.Second)
				w.builds[d], w.evidence[d] = r.IntN(10) == 0, r.IntN(10) == 0
			}
			maps.DeleteFunc(w.builds, func(_ cas.Digest, is bool) bool { return !is })
			had, want := w.blobs(), w.oracle(lease)
			freed, err := w.Collect(t.Context(), false)
			if got := w.blobs(); err != nil || !maps.Equal(got, want) || int(freed.Blobs) != len(had)-len(want) {
				t.Fatalf("seed %d: %d of %d blobs stay and %d are said to be gone (%v), want %d", seed, len(got), len(had), freed.Blobs, err, len(want))
			}
			c, err := w.Census(t.Context())
			if sum := c.Evidence.Bytes + c.Builds.Bytes + c.Leased.Bytes + c.Evictable.Bytes; err != nil || sum != w.bytes() || c.Used != sum {
				t.Fatalf("seed %d: the census is %+v (%v), of %d bytes", seed, c, err, w.bytes())
			}
			evicted += min(1, int(freed.Blobs))
			if freed.Blobs > 0 && c.Evictable.Blobs == 0 {
				dry++
			}
		})
	}
	if dry < 10 || evicted-dry < 10 {
		t.Errorf("%d seeds have evicted, %d of them all that may go: too few of one kind", evicted, dry)
	}
}

// Many clients upload ten times the size. The store never passes its bound, and no blob goes within its lease.
func TestUploadsPassThroughAShortLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, lease = 64 << 20, 2 * time.Second
		w := newWorld(size, 1<<30, lease)
		w.run(t)
		var clients sync.WaitGroup
		for seed := range uint64(4) {
			clients.Go(func() {
				r := rand.New(rand.NewPCG(seed, 33))
				for range 80 {
					before := w.blobs()
					if err := w.upload(t.Context(), r.Int64N(4<<20)); err != nil || w.bytes() > size*maxPercent/100 {
						t.Errorf("the store has %d bytes after an upload that says %v", w.bytes(), err)
						return
					}
					time.Sleep(time.Duration(r.IntN(400)) * time.Millisecond)
					now := w.blobs()
					for d, used := range before {
						if _, there := now[d]; !there && time.Since(used) < lease {
							t.Errorf("a blob is gone after %v", time.Since(used))
						}
					}
				}
			})
		}
		clients.Wait()
	})
}

func TestABlobThatIsUsedDuringAPassStays(t *testing.T) {
	w := newWorld(64<<20, 1<<30, time.Minute)
	asked, other := w.add(30<<20, 3*time.Hour), w.add(30<<20, 2*time.Hour)
	w.beforeEvict = func() { _, _ = w.UsedAt(asked, time.Now()) }
	if _, err := w.Collect(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	if left := w.blobs(); left[asked].IsZero() || !left[other].IsZero() {
		t.Errorf("left are %v", left)
	}
}

func TestAStoreInWhichAllMustStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, w := t.Context(), newWorld(100<<20, 1<<30, time.Hour)
		w.add(97<<20, 0)
		w.run(t)
		began := time.Now()
		if err := w.upload(ctx, 5<<20); status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "--store-size") || time.Since(began) > maxRest {
			t.Errorf("an upload says after %v: %v", time.Since(began), err)
		}
		if err := w.deliver(ctx, 5<<20); err != nil {
			t.Errorf("a running build cannot end: %v", err)
		}
		if err := w.deliver(ctx, 5<<20); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("results pass the bound: %v", err)
		}
		time.Sleep(2 * time.Hour)
		if err := w.upload(ctx, 90<<20); err != nil {
			t.Errorf("after the lease: %v", err)
		}
	})
}

// Evidence once counted against the size, so an old farm would have refused every upload for ever.
func TestEvidenceComesOnTopOfTheSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(100<<20, 1<<30, time.Hour)
		w.evidence[w.add(150<<20, 5*time.Hour)] = true
		for range 1000 {
			w.evidence[w.add(smallBytes, 5*time.Hour)] = true
		}
		// The engine has halved the small blobs, and has 200 MiB of other evidence.
		half := 1000 * w.Budget.Cost(cas.Digest{Size: smallBytes}) / 2
		w.Rooms = func(context.Context) (int64, int64, error) { return 200 << 20, half, nil }
		w.Budget.engine.measure = func(context.Context) (int64, error) { return half + 200<<20, nil }
		w.run(t)
		if err := w.upload(t.Context(), 99<<20); err != nil {
			t.Error(err)
		}
		if err := w.upload(t.Context(), 2<<20); status.Code(err) != codes.ResourceExhausted {
			t.Errorf("an upload beyond the size says %v", err)
		}
		if c, err := w.Census(t.Context()); err != nil || c.Used != c.Evidence.Bytes+c.Leased.Bytes {
			t.Errorf("the census is %+v (%v)", c, err)
		}
	})
}

func TestALargeUploadEvictsOnlyIfItThenFits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(100<<20, 1<<30, time.Hour)
		w.add(40<<20, 0)
		old := w.add(20<<20, 5*time.Hour)
		w.run(t)
		w.listingTakes = time.Millisecond // so a refused upload wakes while the pass for it runs
		for _, size := range []int64{200 << 20, 70 << 20} {
			if err := w.upload(t.Context(), size); status.Code(err) != codes.ResourceExhausted || w.blobs()[old].IsZero() {
				t.Errorf("an upload of %d bytes says %v, and leaves %v", size, err, w.blobs())
			}
		}
		if err := w.upload(t.Context(), 50<<20); err != nil {
			t.Error(err)
		}
	})
}

func TestADiskThatAnotherFileHasFilledIsFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(0, 256<<20, time.Hour)
		w.add(30<<20, 0)
		w.other = w.total - w.bytes()
		w.run(t)
		if err := w.deliver(t.Context(), 1); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("a write to the full disk says %v", err)
		}
		time.Sleep(2 * time.Hour)
		if left := w.blobs(); len(left) != 0 {
			t.Errorf("nobody has asked, and left are %v", left)
		}
	})
}

func TestSizesAndLeases(t *testing.T) {
	for text, want := range map[string]Size{"": {}, " Unlimited": {}, "200MB": {bytes: 200e6}, "1.5g": {bytes: 3 << 29}, "25 %": {percent: 25}} {
		if got, err := ParseSize(text); err != nil || got != want {
			t.Errorf("%q is %v (%v)", text, got, err)
		}
	}
	for _, text := range []string{"0", "200", "-1GB", "0%", "101%", "2.5%", "%", "lots", "9000000TB"} {
		if got, err := ParseSize(text); err == nil {
			t.Errorf("%q is %v", text, got)
		}
	}
	for text, want := range map[string]time.Duration{"": DefaultLease, "2s": 2 * time.Second, "1d": 24 * time.Hour, "0s": 0, "-3h": 0, "long": 0} {
		if got, err := ParseLease(text); got != want || (err == nil) != (want > 0) {
			t.Errorf("%q is %v (%v)", text, got, err)
		}
	}
	dir := t.TempDir()
	d, err := diskOf(dir)
	if got, failed := (Size{percent: 50}).Bytes(dir + "/not/made"); cmp.Or(err, failed) != nil || got != d.total/100*50 || got == 0 {
		t.Errorf("half of %+v is %d (%v)", d, got, cmp.Or(err, failed))
	}
}

func FuzzParseSize(f *testing.F) {
	f.Add("200MB")
	f.Add("25%")
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := ParseSize(text); err == nil && (s.bytes*maxPercent < 0 || s.bytes != 0 && s.bytes < leastBytes || s.percent < 0 || s.percent > 100) {
			t.Errorf("%q is %+v", text, s)
		}
	})
}

func (w *world) SetBack(d cas.Digest) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.used[d] = time.Now()
	return nil
}

// Blobs that were used under a clock that was a year ahead stayed leased for that year.
func TestUsesInTheFutureDoNotFillTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(100<<20, 1<<40, time.Hour)
		for range 99 {
			w.add(1<<20, -400*24*time.Hour)
		}
		w.run(t)
		time.Sleep(2 * time.Hour)
		if err := w.upload(t.Context(), 10<<20); err != nil {
			t.Error(err)
		}
	})
}
