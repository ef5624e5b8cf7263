package mirror_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"gavel/cas"
	"gavel/coordinator/mirror"
	"gavel/internal/testkit/mirrortest"
)

// Nodes 0 and 2 confirmed a blob. Node 0 has lost it, and node 2 is away.
func TestAnEmptiedNodeCallsNothingAbsent(t *testing.T) {
	play(t, 3, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		content := []byte("only node 2 has it")
		d, ctx := cas.Of(content), t.Context()
		check(t, stores[2].here.Put(ctx, d, bytes.NewReader(content)))
		nodes[0].Emptied()
		nodes[2].Stopped.Store(true)
		for i := range 2 {
			if missing, err := stores[i].blobs.Missing(ctx, []cas.Digest{d}); err == nil {
				t.Errorf("node %d answers %v", i, missing)
			}
		}
		if all, err := nodes[0].Refill(ctx); all || err == nil {
			t.Errorf("without node 2: %v, %v", all, err)
		}
		for i := range 2 {
			if _, err := stores[i].blobs.Open(mirror.Certain(ctx), d); !cas.StoreFailed(err) {
				t.Errorf("node %d tells an index %v", i, err)
			}
			if missing, err := stores[i].as(1).Missing(ctx, []cas.Digest{d}); err != nil || len(missing) != 1 {
				t.Errorf("node %d tells a client %v, %v", i, missing, err)
			}
			check(t, read(t, stores[1-i].as(1), put(t, stores[i].as(1), fmt.Sprint("builds go on at ", i))))
		}
		nodes[2].Stopped.Store(false)
		if all, err := nodes[0].Refill(ctx); !all || err != nil || !stores[0].here.Has(d) {
			t.Errorf("with node 2: %v, %v", all, err)
		}
	})
}

func TestARefillEndsWithAWholeStoreOfEveryMajority(t *testing.T) {
	play(t, 5, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		ctx := t.Context()
		nodes[0].Emptied()
		nodes[1].Emptied()
		nodes[4].Stopped.Store(true)
		for i := range 2 { // node 1 copies three stores, but node 0 is not whole
			if _, err := nodes[i].Refill(ctx); err == nil {
				t.Errorf("node %d is whole, though only node 4 may have a blob", i)
			}
		}
		mirrortest.Stand(t, nodes, member, member, outside, outside, outside)
		for i := range 2 {
			if all, err := nodes[i].Refill(ctx); !all || err != nil {
				t.Errorf("node %d in a farm of two: %v, %v", i, all, err)
			}
		}
		if _, err := stores[0].blobs.Open(mirror.Certain(ctx), cas.Of([]byte("absent"))); !errors.Is(err, cas.ErrNotFound) {
			t.Error(err)
		}
	})
}
