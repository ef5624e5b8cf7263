package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/remote"
	"gavel/cas/remote/s3"
	"gavel/internal/store/rows"
	"gavel/internal/testkit/httpfakes"
	"gavel/internal/testkit/kvtest"
	"gavel/raftfsm/build"
)

const day = 24 * time.Hour

// farm is coordinators with one bucket. The first leads.
type farm struct {
	*testing.T
	*httpfakes.S3
	periods Periods
	stores  []*BucketStore
	apart   bool // they cannot ask each other
}

// peer answers as the mirror does.
type peer struct {
	gavelv1.MirrorClient
	of *BucketStore
}

func (p peer) Get(ctx context.Context, q *gavelv1.MirrorKeys, _ ...grpc.CallOption) (*gavelv1.MirrorItems, error) {
	a := &gavelv1.MirrorItems{}
	for _, key := range q.Keys[:min(len(q.Keys), 7)] {
		item := &gavelv1.MirrorItem{Key: key}
		if r, _, err := p.of.Mirrored().Open(ctx, key, 0); err == nil {
			item.Content, _ = io.ReadAll(r)
		}
		a.Items = append(a.Items, item)
	}
	return a, nil
}

func newFarm(t *testing.T, coordinators int) *farm {
	for _, variable := range httpfakes.S3Env {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	f := &farm{t, httpfakes.StartS3(t), Periods{Known: true, Blobs: 30 * day}, make([]*BucketStore, coordinators), false}
	for i := range f.stores {
		f.replace(i)
	}
	_, err := f.stores[0].Owner.Check(t.Context())
	f.check(err)
	f.Requests()
	return f
}

func (f *farm) check(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *farm) open(recordUse time.Duration) Bucket {
	at, err := remote.Parse(f.Store)
	f.check(err)
	b, err := s3.Open(at, recordUse)
	f.check(err)
	f.Cleanup(func() { b.Close() })
	return b.(Bucket)
}

// replace gives a coordinator an empty engine.
func (f *farm) replace(i int) {
	f.stores[i] = NewBucketStore(BucketConfig{Bucket: f.open(NoUses), Owner: f.prefix(1, 0, "here"), Place: "here", DB: kvtest.Open(f), Retained: func() Periods { return f.periods }, Leads: func() bool { return i == 0 },
		Peers: func() map[build.ID]gavelv1.MirrorClient {
			peers := map[build.ID]gavelv1.MirrorClient{}
			for j, s := range f.stores {
				if j != i && !f.apart {
					peers[build.ID{byte(j)}] = peer{of: s}
				}
			}
			return peers
		}})
}

// pass makes everything older.
func (f *farm) pass(d time.Duration) {
	f.Age(d)
	f.periods.Shortened = f.periods.Shortened.Add(-d)
	for _, s := range f.stores {
		f.check(s.known.Scan(f.Context(), nil, func(r rows.Row) error {
			r.Time = r.Time.Add(-d)
			return s.known.Put(r)
		}))
	}
}

func (f *farm) put(s cas.Store, content string) cas.Digest {
	d := cas.Of([]byte(content))
	f.check(s.Put(f.Context(), d, strings.NewReader(content)))
	return d
}

func (f *farm) missing(s cas.Store, ds ...cas.Digest) []cas.Digest {
	missing, err := s.Missing(f.Context(), ds)
	f.check(err)
	return missing
}

func (f *farm) sweep(keep ...cas.Digest) {
	for _, s := range f.stores {
		s.ListNext()
		_, _, err := s.Sweep(f.Context(), time.Now().Add(-f.periods.Blobs), func(hash string) bool {
			return slices.ContainsFunc(keep, func(d cas.Digest) bool { return d.Hash == hash })
		})
		f.check(err)
	}
}

func (f *farm) costs(what string, want map[string]int) {
	f.Helper()
	if got, _ := f.Requests(); !maps.Equal(got, want) {
		f.Errorf("%s: the requests are %v, want %v", what, got, want)
	}
}

func TestWhatRequestsCost(t *testing.T) {
	f := newFarm(t, 2)
	var ds []cas.Digest
	for i := range 20 {
		ds = append(ds, f.put(f.stores[0], fmt.Sprint(i)))
	}
	use := func(s *BucketStore) {
		if missing := f.missing(s, ds...); len(missing) > 0 {
			t.Fatalf("missing are %v", missing)
		}
		for _, d := range ds {
			_, err := cas.ReadAll(t.Context(), s, d)
			f.check(err)
		}
	}
	use(f.stores[0])
	f.costs("uploads and uses", map[string]int{"PUT blobs": 20})
	use(f.stores[1])
	f.costs("another coordinator", map[string]int{})
	f.replace(1)
	f.apart = true
	use(f.stores[1])
	use(f.stores[1])
	f.apart = false
	f.costs("a coordinator without peers", map[string]int{"HEAD blobs": 20, "GET blobs": 20})
	f.pass(4 * day)
	use(f.stores[0])
	use(f.stores[0])
	use(f.stores[1])
	f.costs("four days later", map[string]int{"HEAD blobs": 20, "PUT used": 20})
	f.pass(100 * day)
	_, err := cas.ReadAll(cas.Routine(t.Context(), nil), f.stores[0], ds[0])
	f.check(err)
	f.sweep(ds...)
	f.costs("a sweep that keeps evidence", map[string]int{"GET list": 3, "GET farm": 2})
	_, _, err = f.stores[0].Sweep(t.Context(), time.Now(), nil)
	f.check(err)
	f.costs("the next hourly sweep", map[string]int{})
}

func TestAVanishedBlobIsMissing(t *testing.T) {
	large := strings.Repeat("large", 20_000)
	probe := cas.Of([]byte("probe"))
	for name, notice := range map[string]func(*farm, *BucketStore){
		"after a read of any vanished blob": func(f *farm, s *BucketStore) {
			if _, err := s.Open(f.Context(), cas.Of([]byte(large))); !errors.Is(err, cas.ErrNotFound) {
				f.Errorf("the read says %v", err)
			}
		},
		"after a sweep":                func(f *farm, _ *BucketStore) { f.sweep() },
		"after a probe":                func(f *farm, s *BucketStore) { f.missing(s.Probed(), probe) },
		"when its row is old":          func(f *farm, _ *BucketStore) { f.pass(longestTrust) },
		"after the change of a bucket": func(_ *farm, s *BucketStore) { s.Place = "elsewhere" },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFarm(t, 2)
			s := f.stores[1]
			gone, stays := []cas.Digest{f.put(s, "small"), f.put(s, large)}, f.put(s, "stays")
			f.missing(f.stores[0], gone...) // the peer's rows must not bring the blobs back
			for _, d := range gone {
				f.Remove(d.Hash)
			}
			notice(f, s)
			if !slices.Equal(f.missing(s, gone[0], stays, gone[1]), gone) {
				t.Fatal("the vanished blobs are not found missing")
			}
			f.put(s, "small")
			if !f.Has(gone[0].Hash) || len(f.missing(s, gone[0])) > 0 {
				t.Error("the upload has not brought the blob back")
			}
			f.sweep()
			if !s.Lacked(gone[1], time.Time{}) || s.Lacked(gone[0], time.Time{}) || s.Lacked(gone[1], time.Now()) {
				t.Error("the listing is wrong about what the bucket lacks")
			}
		})
	}
}

// Coordinators lose their engines, one runs an earlier release, and the retention changes. The oracle knows each last use.
func TestNoBlobGoesWithinTheRetention(t *testing.T) {
	swept := 0
	for seed := range uint64(2) {
		f, r := newFarm(t, 3), rand.New(rand.NewPCG(seed, 47))
		earlier, unused := f.open(time.Nanosecond), map[cas.Digest]time.Duration{}
		for step := range 250 {
			content := fmt.Sprint(r.IntN(8))
			d, s := cas.Of([]byte(content)), []cas.Store{f.stores[0], f.stores[1], f.stores[2], earlier}[r.IntN(4)]
			_, there := unused[d]
			switch what := r.IntN(40); {
			case what == 0:
				f.replace(r.IntN(3))
			case what < 3:
				was := f.periods.Blobs
				if f.periods.Blobs = []time.Duration{day, 8 * day, 30 * day}[r.IntN(3)]; f.periods.Blobs < was {
					f.periods.Shortened = time.Now()
				}
			case what < 15:
				by := time.Duration(r.Int64N(int64(f.periods.Blobs) >> r.IntN(5)))
				f.pass(by)
				f.sweep()
				for d := range unused {
					switch unused[d] += by; {
					case f.Has(d.Hash) && unused[d] > f.periods.Blobs+longestTrust+time.Minute:
						t.Fatalf("seed %d, step %d: a blob stays after %v", seed, step, unused[d])
					case !f.Has(d.Hash) && unused[d] < f.periods.Blobs-time.Minute:
						t.Fatalf("seed %d, step %d: a blob is gone after %v of %v", seed, step, unused[d], f.periods.Blobs)
					case !f.Has(d.Hash):
						delete(unused, d)
						swept++
					}
				}
			case !there:
				if len(f.missing(s, d)) == 0 {
					t.Fatalf("seed %d, step %d: a swept blob is present", seed, step)
				}
				unused[f.put(s, content)] = 0
			case what%2 == 0:
				_, err := cas.ReadAll(t.Context(), s, d)
				f.check(err)
				unused[d] = 0
			default:
				unused[d] = 0
				if len(f.missing(s, d)) > 0 {
					t.Fatalf("seed %d, step %d: a blob is missing", seed, step)
				}
			}
		}
	}
	if swept < 20 {
		t.Errorf("only %d blobs were swept", swept)
	}
}

func FuzzAPeersAnswer(f *testing.F) {
	d := cas.Of([]byte("blob"))
	f.Add([]byte("\x00\x00\x00\x00\x00\x00\x00\x014 hereblob"))
	f.Add([]byte("\x00\x00\x00\x00\x00\x00\x00\x014 hereblub"))
	f.Fuzz(func(t *testing.T, answer []byte) {
		s := NewBucketStore(BucketConfig{Place: "here", DB: kvtest.Open(t), Retained: func() Periods { return Periods{} }})
		s.acceptPeerAnswer(d, answer, time.Now(), askContent)
		if content, ok := s.small.get(d); ok && cas.Of(content) != d {
			t.Errorf("the memory has %q", content)
		}
	})
}

// Eight jobs with the same 21 files once made 817 writes that R2 would refuse.
func TestEqualWritesWithinAMinuteAreOne(t *testing.T) {
	f := newFarm(t, 2)
	f.OneWrite, f.apart = true, true
	s, d := f.stores[0], cas.Of([]byte("same"))
	eight := func(do func() error) {
		var jobs sync.WaitGroup
		for range 8 {
			jobs.Go(func() {
				if err := do(); err != nil {
					t.Error(err)
				}
			})
		}
		jobs.Wait()
	}
	eight(func() error { return s.Put(t.Context(), d, strings.NewReader("same")) })
	f.put(s, "same")
	f.costs("nine uploads", map[string]int{"PUT blobs": 1})
	f.put(f.stores[1], "same")
	if kinds, _ := f.Requests(); kinds["PUT blobs"] != 1 || kinds["PUT again"] > 1 {
		t.Errorf("another coordinator's upload has made the requests %v", kinds)
	}
	f.pass(sameWrite)
	f.Remove(d.Hash)
	f.put(s, "same")
	if !f.Has(d.Hash) {
		t.Error("a later upload has not mended the bucket")
	}
	f.pass(4 * day)
	eight(func() error { _, err := s.Missing(t.Context(), []cas.Digest{d}); return err })
	if kinds, _ := f.Requests(); kinds["PUT used"] != 1 || kinds["PUT again"] > 0 {
		t.Errorf("eight uses have made the requests %v", kinds)
	}
	f.Remove(d.Hash) // as another coordinator does with a damaged blob
	f.put(s, "same")
	if !f.Has(d.Hash) {
		t.Error("an upload right after a use has not mended the bucket")
	}
}

func TestAnAbandonedWriteFailsNoOther(t *testing.T) {
	s, d := newFarm(t, 1).stores[0], cas.Of([]byte("same"))
	synctest.Test(t, func(t *testing.T) {
		first, giveUp := context.WithCancel(t.Context())
		go func() { _ = s.writeOnce(first, d, d, func() error { <-first.Done(); return first.Err() }) }()
		synctest.Wait()
		go func() { synctest.Wait(); giveUp() }()
		own := errors.New("its own write")
		if err := s.writeOnce(t.Context(), d, d, func() error { return own }); err != own {
			t.Errorf("the second write says %v", err)
		}
	})
}
