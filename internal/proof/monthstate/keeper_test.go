package monthstate

import (
	"bytes"
	"errors"
	"io/fs"
	"testing"
	"time"

	"gavel/raftfsm"
	"gavel/raftfsm/wire"
)

func TestKeeper(t *testing.T) {
	dir := t.TempDir()
	k, published := Open(dir), uint64(0)
	// end ends an epoch on a day of January, and returns the epoch of January's state.
	end := func(epoch uint64, day int) uint64 {
		wall := time.Date(2027, 1, day, 0, 0, 0, 0, time.UTC).UnixMilli()
		k.Observe(&raftfsm.Applied{WallMillis: wall, Items: []raftfsm.Item{{Epoch: &raftfsm.EpochItem{Number: epoch, WallMillis: wall}}}})
		k.Capture(func() (uint64, []byte) { return 0, []byte{byte(epoch)} })
		if err := k.Write(func(epoch uint64) bool { return epoch <= published }); err != nil {
			t.Fatal(err)
		}
		var s State
		if raw, err := k.Read("state/2027-01"); err == nil && (wire.Decode(raw, &s) != nil || s.Snapshot[0] != byte(s.Epoch)) {
			t.Errorf("the file has %x", raw)
		}
		return s.Epoch
	}
	want := func(what string, got, want uint64) {
		if got != want {
			t.Errorf("%s: the state of epoch %d, want %d", what, got, want)
		}
	}
	want("an epoch that has secrets", end(1, 1), 0)
	published = 9
	want("the same day", end(2, 1), 1)
	want("the next day", end(3, 2), 3)
	want("the next month", end(4, 32), 3)
	k = Open(dir)
	want("entries that are applied again after a restart", end(1, 1), 3)
	for _, path := range []string{"state/2027-03", "state/../2027-01", "state/", "state/2027-01/x"} {
		if _, err := k.Read(path); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func FuzzState(f *testing.F) {
	f.Add(wire.Encode(&State{Header{1, 2, 3}, []byte("state")}))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var s State
		if wire.Decode(raw, &s) == nil && !bytes.Equal(wire.Encode(&s), raw) {
			t.Error("the encoding is not canonical")
		}
	})
}
