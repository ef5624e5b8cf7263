package consensus

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Raft gets the plain bytes and their number, from a compressed snapshot and from one of an earlier release.
func TestSnapshotsAreCompressedOnTheDiskOnly(t *testing.T) {
	dir := t.TempDir()
	files, err := raft.NewFileSnapshotStoreWithLogger(dir, snapshotsKept, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	store := &compressedSnapshots{SnapshotStore: files, dir: filepath.Join(dir, "snapshots")}
	state := bytes.Repeat([]byte("\x0ca build's record"), 100_000)
	_, transport := raft.NewInmemTransport("")
	for i, writer := range []raft.SnapshotStore{files, store} {
		sink, err := writer.Create(raft.SnapshotVersionMax, uint64(i+1), 1, raft.Configuration{}, 1, transport)
		if err != nil {
			t.Fatal(err)
		}
		_, err = sink.Write(state)
		if err = errors.Join(err, sink.Close(), sink.Close()); err != nil {
			t.Fatal(err)
		}
		meta, r, err := store.Open(sink.ID())
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(r)
		if err = errors.Join(err, r.Close()); err != nil || !bytes.Equal(got, state) || meta.Size != int64(len(state)) {
			t.Errorf("snapshot %d: read %d bytes, announced %d, want %d: %v", i, len(got), meta.Size, len(state), err)
		}
	}
	onDisk, err := files.List()
	if err != nil || len(onDisk) != 2 {
		t.Fatalf("%d snapshots: %v", len(onDisk), err)
	}
	if onDisk[0].Size > onDisk[1].Size/10 || store.lastBytes.Load() != int64(len(state)) {
		t.Errorf("%d bytes take %d on the disk, and count as %d", len(state), onDisk[0].Size, store.lastBytes.Load())
	}
}
