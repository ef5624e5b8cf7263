package monthstate

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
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

// saveAndStop ends an epoch on a day of January, stops the keeper at once, and returns the header of January's state.
func saveAndStop(t *testing.T, dir string, epoch uint64, day int) (got, want Header) {
	k, wall := Open(dir), time.Date(2027, 1, day, 0, 0, 0, 0, time.UTC).UnixMilli()
	k.Observe(&raftfsm.Applied{WallMillis: wall, Items: []raftfsm.Item{{Epoch: &raftfsm.EpochItem{Number: epoch, WallMillis: wall}}}})
	k.Capture(func() (uint64, []byte) { return 0, []byte("state") })
	stopped, stop := context.WithCancel(t.Context())
	stop()
	k.Run(stopped, func(uint64) bool { return true }, slog.Default())
	var s State
	raw, err := k.Read("state/2027-01")
	if err = errors.Join(err, wire.Decode(raw, &s)); err != nil {
		t.Error(err)
	}
	return s.Header, Header{epoch, wall, wall}
}

func TestAStopWritesTheStateAndAStartRemovesAnUnfinishedOne(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, ".state-123"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if got, want := saveAndStop(t, dir, 1, 1); got != want {
		t.Errorf("the state has %+v, want %+v", got, want)
	}
	if files, _ := os.ReadDir(dir); len(files) != 1 {
		t.Errorf("the directory has %v", files)
	}
}

// One wrong bit in a header's epoch stopped all later states. One in its latest time made them all useless.
func TestADamagedHeaderSpoilsNoLaterState(t *testing.T) {
	dir := t.TempDir()
	for i := range headerBytes {
		raw := wire.Encode(&State{Header: Header{1, 1798761600000, 1798761600000}}) // 1 January 2027
		raw[i] ^= 0x40
		if err := os.WriteFile(filepath.Join(dir, "2027-01"), raw, 0o600); err != nil {
			t.Fatal(err)
		}
		if got, want := saveAndStop(t, dir, 2, 2); got != want {
			t.Errorf("after damage to byte %d the next state has %+v, want %+v", i, got, want)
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
