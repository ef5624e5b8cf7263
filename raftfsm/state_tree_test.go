package raftfsm

import (
	"math/rand/v2"
	"testing"

	"gavel/raftfsm/wire"
)

// The state tree depends on the set of records alone.
func TestStateTree(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	records := map[[32]byte][32]byte{}
	tree := newStateTree()
	for range 20_000 {
		k, v := [32]byte{byte(rng.IntN(40)), byte(rng.IntN(3))}, [32]byte{byte(rng.IntN(200))}
		if rng.IntN(3) == 0 {
			delete(records, k)
			tree.Delete(k)
		} else {
			records[k] = v
			tree.Set(k, v)
		}
		if rng.IntN(50) == 0 {
			var keys [][32]byte
			for k := range records {
				keys = append(keys, k)
			}
			if got, want := tree.Root(), naiveRoot(keys, records, 0); got != want {
				t.Fatalf("%d records: root %x, want %x", len(records), got, want)
			}
		}
	}
}

// naiveRoot builds the tree from scratch.
func naiveRoot(keys [][32]byte, values map[[32]byte][32]byte, depth int) [32]byte {
	switch len(keys) {
	case 0:
		return [32]byte{}
	case 1:
		return wire.NewHasher("state-leaf").Fixed(keys[0]).Fixed(values[keys[0]]).Sum()
	}
	var halves [2][][32]byte
	for _, k := range keys {
		b := k[depth/8] >> (7 - depth%8) & 1
		halves[b] = append(halves[b], k)
	}
	return wire.NewHasher("state-node").Fixed(naiveRoot(halves[0], values, depth+1)).Fixed(naiveRoot(halves[1], values, depth+1)).Sum()
}
