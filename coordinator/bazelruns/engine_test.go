package bazelruns

import (
	"fmt"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/store/kv"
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
		s := Open(Config{DB: db})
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
		stores = append(stores, Open(Config{DB: kvtest.Open(t), Mirror: n.Mirror}))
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

// One account sends twenty times what fits, in small runs and then in one large run, all to one coordinator.
func TestEveryCoordinatorStaysWithinItsBudget(t *testing.T) {
	const limit = 32 * minRunBytes
	var stores []*Store
	for _, n := range mirrortest.New(t, 2) {
		stores = append(stores, Open(Config{DB: kvtest.Open(t), Mirror: n.Mirror, BudgetBytes: limit * budgetShare}))
	}
	tell(t, stores[0], 1, 0, "of another account", 1, &note{Kind: gavelv1.InvocationNote_KIND_BUILT})
	for i := range uint64(320) {
		tell(t, stores[0], 2, 0, fmt.Sprint(min(i, 160)), i+2, &note{Kind: gavelv1.InvocationNote_KIND_BUILT, Output: strings.Repeat("x", 2*minRunBytes)})
		for at, s := range stores {
			if _, bytes := stored(t, s); bytes > limit {
				t.Fatalf("after %d batches coordinator %d has %d bytes, want at most %d", i, at, bytes, limit)
			}
		}
	}
	for at, s := range stores {
		load(t, s, "of another account")
		if r := load(t, s, "160"); r.Built != 160 {
			t.Errorf("coordinator %d counts %d actions of the large run, want 160", at, r.Built)
		}
	}
}
