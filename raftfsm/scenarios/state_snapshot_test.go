package scenarios

import (
	"bytes"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
)

// restoresToOther reports whether a replica accepts a snapshot, and then writes another one.
func (f *farm) restoresToOther(raw []byte) bool {
	r := f.replicas[0]
	if r.Restore(bytes.NewReader(raw)) != nil {
		return false
	}
	_, again := r.Snapshot()
	return !bytes.Equal(again, raw)
}

func FuzzRestore(f *testing.F) {
	farm := newFarm(f, farmOptions{lane: build.LaneSpot, workers: 2, replicas: 1, drop: credit, seed: 5})
	_, raw := farm.probe().Snapshot()
	f.Add(raw)
	f.Fuzz(func(t *testing.T, raw []byte) {
		if farm.restoresToOther(raw) {
			t.Error("a snapshot was restored that is not canonical")
		}
	})
}

// Fuzzing found that a snapshot's second copy of the ledger's totals could hold any numbers.
func TestRestoreIgnoresNoByte(t *testing.T) {
	longtest.Slow(t)
	farm := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 2, replicas: 1, drop: credit, seed: 5})
	_, raw := farm.probe().Snapshot()
	for i, b := range raw {
		for _, changed := range []byte{b - 1, b + 1} {
			raw[i] = changed
			if farm.restoresToOther(raw) {
				t.Errorf("%d in place of %d at byte %d is neither refused nor restored", changed, b, i)
			}
		}
		raw[i] = b
	}
}
