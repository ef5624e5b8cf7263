package smallblobs

import (
	"encoding/binary"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"gavel/cas"
	"gavel/internal/store/kv"
	"gavel/internal/testkit/longtest"
)

// counting is a file system that counts the bytes that are written to it.
type counting struct {
	vfs.FS
	written *atomic.Int64
}

func (c counting) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := c.FS.Create(name, category)
	return countedFile{f, c.written}, err
}

type countedFile struct {
	vfs.File
	written *atomic.Int64
}

func (f countedFile) Write(p []byte) (int, error) {
	f.written.Add(int64(len(p)))
	return f.File.Write(p)
}

func (f countedFile) WriteAt(p []byte, at int64) (int, error) {
	f.written.Add(int64(len(p)))
	return f.File.WriteAt(p, at)
}

// writesOfSweeps fills a store, and returns how many bytes an idle sweep writes, and one that removes 100 blobs.
func writesOfSweeps(t *testing.T, blobs int) (idle, removing int64) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fs, now := counting{vfs.NewMem(), new(atomic.Int64)}, time.Now()
	db, err := kv.Open(t.TempDir(), kv.Options{FS: fs})
	must(err)
	defer db.Close()
	s, b := New(db, kv.Blobs, time.Minute), new(kv.Batch)
	for i := range blobs {
		data, used := binary.BigEndian.AppendUint32(nil, uint32(i)), now
		if i < 100 {
			used = now.Add(-2 * time.Hour)
		}
		s.set(b, cas.Content{Digest: cas.Of(data), Data: data}, used)
		if b.Len() >= 50_000 || i == blobs-1 {
			must(db.Write(b))
			b = new(kv.Batch)
		}
	}
	must(db.Reclaim(t.Context())) // no compaction is left for later
	sweep := func(age time.Duration, want int) int64 {
		fs.written.Store(0)
		gone, _, err := s.Sweep(t.Context(), now.Add(-age), func(string) bool { return false })
		must(err)
		if gone != want {
			t.Fatalf("%d blobs are swept, want %d", gone, want)
		}
		must(db.ReclaimDead(t.Context(), false))
		must(db.Sync())
		return fs.written.Load()
	}
	idle, removing = sweep(3*time.Hour, 0), sweep(time.Hour, 100)
	full := db.Size()
	sweep(-time.Hour, blobs-100)
	if db.Size() > full/2 {
		t.Errorf("the engine has %d bytes with %d blobs, and %d without them", full, blobs, db.Size())
	}
	return idle, removing
}

// Removing 0.2 MB once rewrote a whole engine of 280 MB.
func TestTheWritesOfASweepFollowWhatItRemoves(t *testing.T) {
	few := longtest.Runs(100_000, 5_000)
	idleFew, ofFew := writesOfSweeps(t, few)
	idleMany, ofMany := writesOfSweeps(t, 10*few)
	t.Logf("removing 100 blobs writes %d bytes among %d, and %d among %d", ofFew, few, ofMany, 10*few)
	if ofFew == 0 || ofMany > 2*ofFew || idleFew+idleMany > 0 {
		t.Errorf("idle sweeps write %d and %d bytes, and the others %d and %d", idleFew, idleMany, ofFew, ofMany)
	}
}
