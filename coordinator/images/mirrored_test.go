package images

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"gavel/internal/testkit/mirrortest"
)

// Each step is made at a node that has missed the step before.
func TestMirroredRegistriesAreOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want := func(err, want error) {
			t.Helper()
			if !errors.Is(err, want) {
				t.Fatalf("%v, want %v", err, want)
			}
		}
		all, ctx := []*Registry{open(t), open(t), open(t)}, t.Context()
		nodes, step := mirrortest.New(t, 3), 0
		for i, r := range all {
			want(r.Mirror(ctx, nodes[i].Mirror), nil)
		}
		next := func() *Registry {
			synctest.Wait()
			step++
			mirrortest.Without(nodes, (step+1)%3)
			return all[step%3]
		}
		collected := func() int {
			gone, err := next().Collect(ctx, Collection{
				Unwanted: func() (func(*Image) bool, error) { return func(*Image) bool { return true }, nil },
				Sweep:    func(_, _ map[string]bool) error { return nil },
			})
			want(err, nil)
			return len(gone)
		}
		img := sampleImage(alice, "config", "layer")
		put(t, next(), "debian", img, alice)
		want(next().Put(ctx, "debian", sampleImage(bob, "other"), bob, false, isStored), ErrTaken)
		_, err := next().Unname(ctx, "debian", alice, false)
		want(err, nil)
		_, err = next().Use(ctx, img.Root())
		want(err, nil)
		if collected() != 0 {
			t.Fatal("an image is collected that is being used elsewhere")
		}
		time.Sleep(admission)
		if collected() != 1 {
			t.Fatal("the unused image stays")
		}
		_, err = next().Use(ctx, img.Root())
		want(err, ErrNotFound)

		r := next()
		put(t, r, "debian", sampleImage(bob, "other"), bob)
		want(os.Remove(r.nameFile("debian")), nil) // as after a crash that left only the revision
		r, err = Open(r.dir)
		want(errors.Join(err, r.Mirror(ctx, mirrortest.New(t, 1)[0].Mirror)), nil)
		_, err = r.Find("debian")
		want(err, nil)
	})
}

// Coordinators of one machine link their layers, so the disk gets the room only when all have removed them.
func TestCollectedLayersLeaveEveryCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there, nodes, ctx := open(t), open(t), mirrortest.New(t, 2), t.Context()
		var freed func(string, time.Time) bool
		there.Collected = func(_ context.Context, f func(string, time.Time) bool) error { freed = f; return nil }
		if err := errors.Join(here.Mirror(ctx, nodes[0].Mirror), there.Mirror(ctx, nodes[1].Mirror)); err != nil {
			t.Fatal(err)
		}
		gone, added := sampleImage(alice, "gone", "layer"), time.Now()
		put(t, here, "gone", gone, alice)
		put(t, here, "stays", sampleImage(alice, "stays", "layer"), alice)
		_, unnamed := here.Unname(ctx, "gone", alice, false)
		time.Sleep(admission)
		_, err := here.Collect(ctx, Collection{
			Unwanted: func() (func(*Image) bool, error) { return func(*Image) bool { return true }, nil },
			Sweep:    func(_, _ map[string]bool) error { return nil },
		})
		if err := errors.Join(unnamed, err); err != nil || freed == nil {
			t.Fatalf("the other coordinator is not told (%v)", err)
		}
		for _, d := range gone.Blobs() {
			if freed(d.Hash, added) != (d == gone.Config) || freed(d.Hash, time.Now().Add(time.Second)) {
				t.Errorf("blob %s: only the config may go, and only if it was not used since", d)
			}
		}
	})
}

func FuzzRevision(f *testing.F) {
	img := sampleImage(alice, "config", "layer")
	record, _ := json.Marshal(img)
	f.Add("records/"+img.Config.Hash+".json", `{"version":2,"content":`+string(record)+`}`)
	f.Add("names/61.json", `{"version":2,"content":{"name":"a"}}`)
	f.Add("names/../../x.json", `{"version":2}`)
	f.Fuzz(func(t *testing.T, key, raw string) {
		v, ok := decodeRevision(key, []byte(raw))
		if _, err := json.Marshal(v); ok && (err != nil || !filepath.IsLocal(key) || keyOf(key) != key) {
			t.Errorf("%q is taken: %v", key, err)
		}
	})
}
