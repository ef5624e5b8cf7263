package kv

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"gavel/internal/testkit/faults"
	"gavel/internal/testkit/longtest"
)

// contents returns the files of a directory.
func contents(t *testing.T, fs vfs.FS, dir string) map[string][]byte {
	names, err := fs.List(dir)
	must(t, err)
	all := map[string][]byte{}
	for _, name := range names {
		all[name], err = readFile(fs, filepath.Join(dir, name))
		must(t, err)
	}
	return all
}

// diskWith returns a disk with these files, but for those that are nil.
func diskWith(t *testing.T, dir string, all map[string][]byte) vfs.FS {
	fs := vfs.NewMem()
	must(t, fs.MkdirAll(dir, 0o755))
	for name, content := range all {
		if content != nil {
			writeFile(t, fs, filepath.Join(dir, name), content)
		}
	}
	return fs
}

func writeFile(t *testing.T, fs vfs.FS, path string, content []byte) {
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	must(t, err)
	_, err = f.Write(bytes.Clone(content))
	must(t, errors.Join(err, f.Close()))
}

// stopped returns the files of an engine after some flushes and a compaction, and its rows.
func stopped(t *testing.T, dir string) (all, rows map[string][]byte) {
	fs := vfs.NewMem()
	db := open(t, dir, fs)
	fillWith(t, db, 40, 1000)
	must(t, errors.Join(db.Reclaim(t.Context()), db.Write(one("second", nil)), db.Close()))
	db = open(t, dir, fs)
	must(t, db.Write(one("third", []byte("last"))))
	rows = rowsOf(t, db)
	must(t, db.Close())
	return contents(t, fs, dir), rows
}

func firstTable(all map[string][]byte) string {
	names := slices.Sorted(maps.Keys(all))
	return names[slices.IndexFunc(names, func(name string) bool { return strings.HasSuffix(name, ".sst") })]
}

// One flipped bit in the manifest once made Pebble delete all tables.
func TestADamagedEngineOpensWholeOrStaysAsItIs(t *testing.T) {
	dir, random := t.TempDir(), rand.New(rand.NewPCG(longtest.Seed(t), 0))
	whole, rows := stopped(t, dir)
	for _, name := range slices.Sorted(maps.Keys(whole)) {
		for _, harm := range slices.Repeat(faults.Harms, longtest.Runs(200, 4)) {
			all := maps.Clone(whole)
			all[name] = harm.Do(whole[name], random)
			fs := diskWith(t, dir, all)
			before := contents(t, fs, dir)
			db, err := Open(dir, Options{FS: fs})
			if damage, ok := errors.AsType[*Damage](err); ok {
				if named, _ := filepath.Match(filepath.Base(damage.Path), name); !named || !maps.EqualFunc(before, contents(t, fs, dir), bytes.Equal) {
					t.Fatalf("%s, %s: files have changed, or the wrong one is named: %v", name, harm.Name, err)
				}
				continue
			}
			if err != nil || !maps.EqualFunc(rowsOf(t, db), rows, bytes.Equal) {
				t.Fatalf("%s, %s: rows are lost, or: %v", name, harm.Name, err)
			}
			must(t, db.Close())
		}
	}
}

func TestAManifestThatIsCutAtAnyByteIsDamaged(t *testing.T) {
	dir := t.TempDir()
	all, _ := stopped(t, dir)
	names := slices.Collect(maps.Keys(all))
	manifest := fmt.Sprintf("MANIFEST-%06d", highest(names, "MANIFEST-"))
	raw, synced := all[manifest], highest(names, syncedPrefix+manifest+".")
	for n := range raw {
		if checkManifest(raw[:n], synced) == nil {
			t.Errorf("%d of %d bytes pass", n, len(raw))
		}
	}
	// Without the number, as in data format 10.
	flipped := bytes.Clone(raw)
	flipped[len(raw)-1] ^= 1
	must(t, errors.Join(checkManifest(raw, 0), checkManifest(raw[:len(raw)-1], 0)))
	if checkManifest(flipped, 0) == nil {
		t.Error("a flipped bit passes as a torn write")
	}
}

func FuzzManifest(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x00\x01\x00\x01a"), int64(0))
	f.Fuzz(func(t *testing.T, raw []byte, synced int64) {
		if checkManifest(raw, synced) == nil && int64(len(raw)) < synced {
			t.Error("a manifest that is too short passes")
		}
	})
}

// The release beabdd49 replaced a damaged table by a smaller one, and left the old size in the manifest.
func TestATableThatAReleaseHasMendedOpens(t *testing.T) {
	dir, fs := t.TempDir(), vfs.NewMem()
	all, rows := stopped(t, dir)
	db := open(t, dir, fs)
	fillWith(t, db, 30, 1000)
	must(t, errors.Join(db.Reclaim(t.Context()), db.Close()))
	smaller := contents(t, fs, dir)
	all[firstTable(all)] = smaller[firstTable(smaller)]
	db = open(t, dir, diskWith(t, dir, all))
	must(t, db.Reclaim(t.Context()))
	if left := rowsOf(t, db); len(left) != len(rows)-10 {
		t.Errorf("%d of %d rows are left", len(left), len(rows))
	}
}

func TestDamageIsFoundWhileTheEngineRuns(t *testing.T) {
	dir := t.TempDir()
	all, _ := stopped(t, dir)
	for how, find := range map[string]func(*DB) error{
		"scrub": func(db *DB) error { return db.Scrub(func(int64) bool { return true }) },
		"read":  func(db *DB) error { return db.Scan(t.Context(), Blobs, nil, func(_, _ []byte) error { return nil }) },
	} {
		fs, table := diskWith(t, dir, all), filepath.Join(dir, firstTable(all))
		db := open(t, dir, fs)
		f, err := fs.OpenReadWrite(table, vfs.WriteCategoryUnspecified)
		must(t, err)
		_, err = f.WriteAt(make([]byte, 100), 20000)
		must(t, errors.Join(err, f.Close()))
		if damage, ok := errors.AsType[*Damage](find(db)); !ok || damage.Path != table || db.Damage() == nil {
			t.Errorf("%s: %v", how, damage)
		}
		must(t, db.Close())
	}
}

// unopenable has no file descriptors left for tables.
type unopenable struct{ vfs.FS }

func (u unopenable) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	if strings.HasSuffix(name, ".sst") {
		return nil, syscall.EMFILE
	}
	return u.FS.Open(name, o...)
}

func TestATableThatCannotBeOpenedIsNotCalledDamaged(t *testing.T) {
	dir := t.TempDir()
	all, _ := stopped(t, dir)
	if _, err := Open(dir, Options{FS: unopenable{diskWith(t, dir, all)}}); !errors.Is(err, syscall.EMFILE) {
		t.Errorf("it ends with %v", err)
	}
}
