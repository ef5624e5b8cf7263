package mirror_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gavel/cas"
	"gavel/coordinator/mirror"
	"gavel/internal/testkit/mirrortest"
)

// callsDuring returns how many calls the nodes get because of a function.
func callsDuring(nodes []*mirrortest.Node, do func()) (calls int64) {
	synctest.Wait() // an earlier lookup has returned with its majority, and its last call may still be on the way
	for _, n := range nodes {
		calls -= n.Calls.Load()
	}
	do()
	synctest.Wait()
	for _, n := range nodes {
		calls += n.Calls.Load()
	}
	return calls
}

// A coordinator of an earlier release would refuse a grant among blobs, so under its rules each has its own call.
func TestAGrantTravelsWithItsBlob(t *testing.T) {
	for understood, want := range map[bool]int64{true: 2, false: 4} {
		play(t, 3, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
			stores[0].blobs.CarryGrants(func() bool { return understood })
			one, other := cas.Of([]byte("one")), cas.Content{Digest: cas.Of([]byte("other")), Data: []byte("other")}
			for name, upload := range map[string]func(){
				"Put":    func() { put(t, stores[0].as(1), "one") },
				"PutAll": func() { check(t, stores[0].as(1).PutAll(t.Context(), []cas.Content{other})[0]) },
			} {
				if got := callsDuring(nodes, upload); got != want {
					t.Errorf("understood is %v: %s makes %d calls, want %d", understood, name, got, want)
				}
			}
			for _, s := range stores[1:] {
				if got := callsDuring(nodes, func() {
					check(t, read(t, s.as(1), one))
					check(t, read(t, s.as(1), other.Digest))
				}); got != 0 {
					t.Errorf("understood is %v: a peer needs %d calls to read the uploads", understood, got)
				}
				if read(t, s.as(2), one) == nil {
					t.Error("another account reads the upload")
				}
			}
		})
	}
}

func TestAnUploadFailsIfNoPeerTakesIt(t *testing.T) {
	play(t, 3, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		nodes[1].Stopped.Store(true)
		nodes[2].Stopped.Store(true)
		d := cas.Of([]byte("one"))
		if err := stores[0].grants.Grant(t.Context(), [32]byte{1}, []cas.Digest{d}); !cas.StoreFailed(err) {
			t.Errorf("a grant without a majority: %v", err)
		}
		if _, err := stores[0].as(1).Missing(cas.OwnCopy(t.Context()), []cas.Digest{d}); !cas.StoreFailed(err) {
			t.Errorf("the failed grant counts as a copy: %v", err)
		}
	})
}

// A copy that is merely readable may not be synced yet, so only one that a peer's call has completed counts.
func TestOwnCopyCountsOnlyWhatWasTaken(t *testing.T) {
	play(t, 3, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		own := cas.OwnCopy(t.Context())
		calls := func(ctx context.Context, in cas.Store, d cas.Digest) int64 {
			return callsDuring(nodes, func() {
				if missing, err := in.Missing(ctx, []cas.Digest{d}); err != nil || len(missing) > 0 {
					t.Errorf("missing are %v, %v", missing, err)
				}
			})
		}
		taken := put(t, stores[0].as(1), "taken")
		if got := calls(own, stores[1].as(1), taken); got != 0 {
			t.Errorf("the check of its own copy costs a peer %d calls", got)
		}
		if calls(t.Context(), stores[1].as(1), taken) == 0 {
			t.Error("an ordinary lookup trusts one copy")
		}
		readable := put(t, stores[1].here, "readable")
		calls(own, stores[1].blobs, readable)
		if copies(stores, readable) < 2 {
			t.Error("a copy that no peer has sent counts, and stays the only one")
		}
		nodes[2].Stopped.Store(true)
		missed := put(t, stores[0].as(1), "missed")
		nodes[2].Stopped.Store(false)
		calls(own, stores[2].as(1), missed)
		if !stores[2].here.Has(missed) {
			t.Error("a peer that has missed an upload does not copy it")
		}
	})
}

func TestAnUploadThatHasArrivedAsksNoPeer(t *testing.T) {
	play(t, 3, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		held, fresh := put(t, stores[0].as(1), "held"), cas.Of([]byte("fresh"))
		for d, want := range map[cas.Digest]int{held: 0, fresh: 1} {
			if got := callsDuring(nodes, func() {
				if missing, err := stores[0].as(1).Missing(cas.Arrived(t.Context(), d), []cas.Digest{d}); err != nil || len(missing) != want {
					t.Errorf("missing are %v, %v; want %d", missing, err, want)
				}
			}); got != 0 {
				t.Errorf("the lookup makes %d calls", got)
			}
		}
		other := put(t, stores[1].here, "other")
		put(t, stores[2].here, "other") // a lookup finds for certain only what a majority has
		if missing, err := stores[0].blobs.Missing(cas.Arrived(t.Context(), fresh), []cas.Digest{other}); err != nil || len(missing) > 0 {
			t.Errorf("the hint hides another blob: %v, %v", missing, err)
		}
	})
}

// refusing takes a while to refuse any item, as a full store does.
type refusing struct{ mirror.Local }

func (refusing) Put(_ context.Context, items []mirror.Item) error {
	time.Sleep(time.Second)
	if len(items) > 0 {
		return errors.New("no room")
	}
	return nil
}

func TestAGrantWithoutAnUploadNeedsNoRoom(t *testing.T) {
	play(t, 2, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		nodes[1].Add("full", refusing{}, 0)
		blobs := nodes[0].Blobs("full", stores[0].here, 0, nil)
		blobs.CarryGrants(func() bool { return true })
		var uploads sync.WaitGroup
		for _, content := range []string{"in flight", "waiting"} {
			uploads.Go(func() {
				if blobs.Put(t.Context(), cas.Of([]byte(content)), strings.NewReader(content)) == nil {
					t.Error("a full peer takes a blob")
				}
			})
			synctest.Wait()
		}
		check(t, stores[0].grants.Grant(t.Context(), [32]byte{1}, []cas.Digest{cas.Of([]byte("output"))}))
		uploads.Wait()
	})
}
