package lineageindex

import (
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"gavel/raftfsm/build"
)

// keysOf returns all keys of an index, but the items of builds.
func keysOf(x *Index) map[string]bool {
	keys := map[string]bool{}
	return must(keys, x.db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
			return b.ForEach(func(k, _ []byte) error {
				if bucket(name) != bucketBuilds {
					keys[string(name)+" "+string(k)] = true
				}
				return nil
			})
		})
	}))
}

// The oracle is an index that has never had the old builds.
func TestOldStepsLeaveTheIndex(t *testing.T) {
	for seed := range uint64(4) {
		rng, f := rand.New(rand.NewPCG(seed, 47)), newFakeFarm(t)
		x := f.index()
		for day := range int64(60) {
			randomBuild(f, rng)
			f.builds[day].WallMillis = day * dayMillis
			if f.follow(x); day < 20 || day%10 != 9 {
				continue
			}
			first := day - 19
			if err := x.Expire(t.Context(), time.UnixMilli(first*dayMillis+5)); err != nil {
				t.Fatal(err)
			}
			young := f.open(t.TempDir() + "/young")
			if err := young.begin(f).commit(2 * uint64(first)); err != nil {
				t.Fatal(err)
			}
			if f.follow(young); !maps.Equal(keysOf(x), keysOf(young)) {
				t.Fatalf("seed %d, day %d: the index has %d keys, want %d", seed, day, len(keysOf(x)), len(keysOf(young)))
			}
			old := f.builds[first-1].Build.ID
			if !must(x.expired(old)) || must(x.expired(f.builds[day].Build.ID)) || must(x.since()) != first*dayMillis {
				t.Errorf("seed %d, day %d: the index does not know what has expired", seed, day)
			}
			if step := f.steps[0].Step; !must(New(Config{Index: x}).Refuted(t.Context(), build.ID{1}, step)) {
				t.Error("a cache may give out an unconfirmed result whose rivals are unknown")
			}
		}
	}
}
