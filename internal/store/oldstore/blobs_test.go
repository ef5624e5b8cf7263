package oldstore

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/internal/store/kv"
	"gavel/internal/store/oldstore/oldblobs"
	"gavel/internal/store/smallblobs"
	"gavel/internal/testkit/powercut"
)

func sure(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// oldBlobs is an old store, and the last use of each blob that must be moved, by its store's directory.
type oldBlobs struct {
	t    testing.TB
	dir  string
	want map[string]map[cas.Digest]time.Time
	next int
}

func (o *oldBlobs) blob(size int) cas.Content {
	o.next++
	data := bytes.Repeat([]byte{byte(o.next)}, size)
	return cas.Content{Digest: cas.Of(data), Data: data}
}

func (o *oldBlobs) write(path string, content []byte) (modified time.Time) {
	path, modified = filepath.Join(o.dir, path), time.Unix(1e9+int64(o.next)*1000, 0)
	sure(o.t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, 0o644), os.Chtimes(path, modified, modified)))
	return modified
}

func blobPath(store string, d cas.Digest) string {
	return store + "/blobs/" + d.Hash[:2] + "/" + d.Hash
}

func journalRecord(path string, content []byte) []byte {
	rest := binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint16(nil, uint16(len(path))), uint32(len(content)))
	rest = append(append(rest, path...), content...)
	return append(binary.LittleEndian.AppendUint32(nil, crc32.Checksum(rest, crc32.MakeTable(crc32.Castagnoli))), rest...)
}

// newOldBlobs makes a store as a power cut has left it, with a blob in every kind of place.
func newOldBlobs(t testing.TB) *oldBlobs {
	o := &oldBlobs{t: t, dir: t.TempDir(), want: map[string]map[cas.Digest]time.Time{}}
	for _, store := range []string{"blobs", "kept", "images/blobs"} {
		o.want[store] = map[cas.Digest]time.Time{}
		for _, size := range []int{1, smallblobs.MaxBytes + 1} {
			b := o.blob(size)
			o.want[store][b.Digest] = o.write(blobPath(store, b.Digest), b.Data)
		}
	}
	want := o.want["blobs"]
	swept, damaged, emptied, lost := o.blob(smallblobs.MaxBytes), o.blob(10), o.blob(10), o.blob(10)
	want[swept.Digest] = o.write("blobs/swept/"+swept.Digest.Hash, swept.Data)
	o.write(blobPath("blobs", damaged.Digest), make([]byte, 10))
	o.write("blobs/blobs/00/no blob", []byte("text"))
	want[emptied.Digest] = o.write(blobPath("blobs", emptied.Digest), nil)
	records := append(journalRecord(blobPath("blobs", emptied.Digest), emptied.Data), journalRecord(blobPath("kept", lost.Digest), lost.Data)...)
	o.want["kept"][lost.Digest] = o.write("journal/A.1", records)

	packed, twice, later := o.blob(100), o.blob(200), time.Now().Add(time.Hour)
	o.write(oldblobs.PacksDir+"/0000000000000001.pack", append(packed.Data, twice.Data...))
	o.write(oldblobs.PacksDir+"/catalog", append(catalogRecord(packed.Digest, later.UnixNano(), 1, 0), catalogRecord(twice.Digest, later.UnixNano(), 1, 100)...))
	o.write(blobPath("blobs", twice.Digest), twice.Data)
	want[packed.Digest], want[twice.Digest] = later, later
	return o
}

func openTarget(t testing.TB, dir string, engine vfs.FS) Target {
	t.Helper()
	db, err := kv.Open(filepath.Join(dir, "engine"), kv.Options{FS: engine})
	sure(t, err)
	t.Cleanup(func() { sure(t, db.Close()) })
	store := func(table kv.Table) *disk.Store {
		s, err := disk.OpenIn(db, table, filepath.Join(dir, "files", fmt.Sprint(table)), disk.Options{})
		sure(t, err)
		return s
	}
	return Target{DB: db, Blobs: store(kv.Blobs), Kept: store(kv.KeptBlobs), Layers: store(kv.ImageLayers), Log: slog.New(slog.DiscardHandler)}
}

func (o *oldBlobs) check(when string, to Target) {
	o.t.Helper()
	for name, store := range map[string]*disk.Store{"blobs": to.Blobs, "kept": to.Kept, "images/blobs": to.Layers} {
		got := map[cas.Digest]time.Time{}
		sure(o.t, store.Each(o.t.Context(), func(d cas.Digest, used time.Time) error {
			got[d] = used
			_, err := cas.ReadAll(o.t.Context(), store, d)
			return err
		}))
		if !maps.EqualFunc(got, o.want[name], time.Time.Equal) {
			o.t.Fatalf("%s: %s has %v, want %v", when, name, got, o.want[name])
		}
	}
}

func filesBelow(t testing.TB, dir string) map[string]string {
	files := map[string]string{}
	sure(t, disk.Walk(t.Context(), dir, func(parent string, info fs.FileInfo) error {
		files[parent+"/"+info.Name()] = fmt.Sprint(info.Size(), info.ModTime())
		return nil
	}))
	return files
}

func TestBlobsMoveWithTheirLastUses(t *testing.T) {
	o := newOldBlobs(t)
	o.write("data-format", nil)
	before, to := filesBelow(t, o.dir), openTarget(t, t.TempDir(), vfs.NewMem())
	sure(t, Move(t.Context(), o.dir, to))
	o.check("after the move", to)
	if !maps.Equal(before, filesBelow(t, o.dir)) {
		t.Error("the old store has changed")
	}

	// An earlier release goes on writing, and the new store has used a blob since.
	late, used := o.blob(5), o.blob(6)
	lateUse := o.write(blobPath("blobs", late.Digest), late.Data)
	o.write(blobPath("blobs", used.Digest), used.Data)
	o.want["blobs"][used.Digest] = time.Unix(2e9, 0)
	sure(t, smallblobs.New(to.DB, kv.Blobs, 0).Restore([]cas.Content{used}, []time.Time{time.Unix(2e9, 0)}))
	sure(t, Move(t.Context(), o.dir, to))
	o.check("after a Move that had nothing to do", to)
	o.want["blobs"][late.Digest] = lateUse
	sure(t, MoveAgain(t.Context(), o.dir, to))
	o.check("after MoveAgain", to)

	sure(t, Remove(o.dir))
	o.check("after Remove", to)
	if left := filesBelow(t, o.dir); len(left) != 1 || Present(o.dir) {
		t.Errorf("the old directory still has %v", left)
	}
}

// After a cut, the next start moves again. If Move had returned, the old files may be gone.
func TestAPowerCutAtEveryWriteOfTheMoveLosesNothing(t *testing.T) {
	o, dir, engine := newOldBlobs(t), t.TempDir(), powercut.New(1)
	to := openTarget(t, dir, engine)
	first := len(engine.Cuts()) // the engine's own tests have its start
	sure(t, Move(t.Context(), o.dir, to))
	engine.Confirm()
	cuts := engine.Cuts()[first:]
	sure(t, to.DB.Close())
	t.Log(len(cuts), "cuts")
	for at, cut := range slices.Backward(cuts) { // backwards, so that links can be taken away
		to := openTarget(t, dir, cut.FS)
		for name, store := range map[string]*disk.Store{"blobs": to.Blobs, "kept": to.Kept, "layers": to.Layers} {
			if _, done, err := to.DB.Get(kv.Marks, []byte(name)); err == nil && !done && at%4 == 0 {
				_, _, err = store.Collect(t.Context(), func(_ string, info fs.FileInfo) bool { return !smallblobs.Takes(info.Size()) }, false)
				sure(t, err)
			}
		}
		if cut.Confirmed == 0 {
			sure(t, Move(t.Context(), o.dir, to))
		}
		o.check(fmt.Sprint("cut ", at), to)
		sure(t, to.DB.Close())
	}
}

// Whatever a catalog and its pack hold, the move ends without an error and stores only true blobs.
func FuzzPacks(f *testing.F) {
	dir := filepath.Join(newOldBlobs(f).dir, oldblobs.PacksDir)
	paths, _ := filepath.Glob(dir + "/*.pack")
	catalog, err := os.ReadFile(dir + "/catalog")
	sure(f, err)
	content, err := os.ReadFile(paths[0])
	sure(f, err)
	f.Add(catalog, content)
	f.Add(catalog[:100], content[:150])
	f.Fuzz(func(t *testing.T, catalog, content []byte) {
		for record := catalog; len(record) >= 64; record = record[64:] { // or no change would pass the checksum
			binary.LittleEndian.PutUint32(record[60:], crc32.Checksum(record[:60], crc32.MakeTable(crc32.Castagnoli)))
		}
		o, to := &oldBlobs{t: t, dir: t.TempDir()}, openTarget(t, t.TempDir(), vfs.NewMem())
		o.write(oldblobs.PacksDir+"/catalog", catalog)
		o.write(oldblobs.PacksDir+"/"+filepath.Base(paths[0]), content)
		sure(t, Move(t.Context(), o.dir, to))
		sure(t, to.Blobs.Scrub(t.Context(), func(int64) bool { return true }, func(d cas.Digest) { t.Errorf("%s is damaged", d) }))
	})
}

// A conversion that systemd ended after 90 s once began again at each start, and never came to its end.
func TestAMoveThatIsStoppedAgainAndAgainComesToItsEnd(t *testing.T) {
	o, to := newOldBlobs(t), openTarget(t, t.TempDir(), vfs.NewMem())
	for range 30 {
		b := o.blob(20)
		o.want["blobs"][b.Digest] = o.write(blobPath("blobs", b.Digest), b.Data)
		o.write("names/"+b.Digest.Hash[:2]+"/"+b.Digest.Hash, nil)
	}
	to.every = 2
	for starts := 1; ; starts++ {
		ctx, stop := context.WithCancel(t.Context())
		to.Progress = func(files int, _ string) {
			if files == 8 {
				stop()
			}
		}
		err := Move(ctx, o.dir, to)
		stop()
		if err == nil && starts > 5 {
			break
		} else if !errors.Is(err, context.Canceled) || starts == 30 {
			t.Fatalf("start %d ends with %v", starts, err)
		}
	}
	o.check("after the last start", to)
}

func catalogRecord(d cas.Digest, nanos int64, pack uint64, offset uint32) []byte {
	le, sum := binary.LittleEndian, d.Sum()
	raw := le.AppendUint32(le.AppendUint64(le.AppendUint64(le.AppendUint64(sum[:], uint64(d.Size)), uint64(nanos)), pack), offset)
	return le.AppendUint32(raw, crc32.Checksum(raw, castagnoli))
}

func TestACatalogKeepsTheLastIntactRecordOfEachBlob(t *testing.T) {
	moved, removed := cas.Of([]byte("moved")), cas.Of([]byte("removed"))
	intact := slices.Concat(catalogRecord(moved, 1, 2, 3), catalogRecord(removed, 1, 2, 8), catalogRecord(moved, 4, 5, 6), catalogRecord(removed, 0, 0, 0))
	want := []oldblobs.Entry{{Digest: moved, Used: time.Unix(0, 4), Pack: 5, Offset: 6}}
	for at := range 64 {
		damaged := catalogRecord(moved, 7, 8, 9)
		cut := slices.Clone(damaged[:at])
		damaged[at] ^= 1
		if got := oldblobs.ParseCatalog(slices.Concat(intact[:128], damaged, intact[128:], damaged, cut)); !slices.Equal(got, want) {
			t.Fatalf("with byte %d damaged the catalog has %v", at, got)
		}
	}
}
