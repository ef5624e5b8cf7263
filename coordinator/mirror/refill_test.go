package mirror_test

import (
	"bytes"
	"testing"

	"gavel/cas"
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
		if all, err := nodes[0].Refill(ctx); all || err != nil {
			t.Errorf("without node 2: %v, %v", all, err)
		}
		nodes[2].Stopped.Store(false)
		if all, err := nodes[0].Refill(ctx); !all || err != nil || !stores[0].here.Has(d) {
			t.Errorf("with node 2: %v, %v", all, err)
		}
	})
}
