package invocation

import (
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/kv"
	"gavel/internal/testkit/kvtest"
	"gavel/internal/testkit/mirrortest"
)

// Invocations were once in memory, so the link that Bazel had printed broke at a restart.
func TestARunOutlastsARestart(t *testing.T) {
	dir := t.TempDir()
	for batch := range uint64(2) {
		db, err := kv.Open(dir, kv.Options{})
		if err != nil {
			t.Fatal(err)
		}
		s := Open(Config{Table: InEngine(db, nil, 0)})
		tell(t, s, 1, 0, "run", batch+1, &note{Kind: gavelv1.InvocationNote_KIND_BUILT})
		if r := load(t, s, "run"); r.Built != int(batch+1) || len(r.Actions) != r.Built {
			t.Errorf("after %d restarts the run is %+v", batch, r)
		}
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestCoordinatorsHaveTheSameRun(t *testing.T) {
	var stores []*Store
	for _, n := range mirrortest.New(t, 2) { // a majority is both
		stores = append(stores, Open(Config{Table: InEngine(kvtest.Open(t), n.Mirror, 0)}))
	}
	for i, s := range stores {
		tell(t, s, 1, byte(i), "run", 1, &note{Kind: gavelv1.InvocationNote_KIND_BUILT}) // as after a lost answer
		tell(t, s, 1, byte(i), "run", uint64(2+i), &note{Kind: gavelv1.InvocationNote_KIND_CACHED})
	}
	for i, s := range stores {
		if r := load(t, s, "run"); r.Built != 1 || r.Cached != 2 || len(r.Actions) != 3 {
			t.Errorf("coordinator %d has %+v", i, r)
		}
	}
}
