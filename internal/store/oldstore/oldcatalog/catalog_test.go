package oldcatalog

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"gavel/cas"
)

func key(n int) Key { return KeyOf(cas.Of([]byte(strconv.Itoa(n)))) }

func these(changes ...Change) func() []Change { return func() []Change { return changes } }

type failer interface {
	Helper()
	Fatal(...any)
}

func check(t failer, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func current(t failer, c *Catalog) map[Key]Entry {
	t.Helper()
	check(t, c.Follow())
	all := map[Key]Entry{}
	for _, change := range c.All() {
		all[change.Key] = change.Entry
	}
	return all
}

// Copies that change one file in any order all come to what a map has. Some changes are repeated so
// often that the file is written anew, and some writes are cut short.
func TestCopiesAgreeWithAMap(t *testing.T) {
	dir, runs := t.TempDir(), 0
	rapid.Check(t, func(t *rapid.T) {
		runs++
		path := filepath.Join(dir, strconv.Itoa(runs))
		copies, want := []*Catalog{New(path), New(path), New(path)}, map[Key]Entry{}
		one := func(t *rapid.T) *Catalog { return copies[rapid.IntRange(0, len(copies)-1).Draw(t, "copy")] }
		t.Repeat(map[string]func(*rapid.T){
			"change": func(t *rapid.T) {
				change := Change{key(rapid.IntRange(0, 3).Draw(t, "key")), Entry{Nanos: rapid.Int64Range(0, 2).Draw(t, "time")}}
				changes := []Change{change}
				for rapid.IntRange(0, 15).Draw(t, "often") == 15 && len(changes) == 1 {
					for range 2 * spareRecords {
						changes = append(changes, change)
					}
				}
				check(t, one(t).Update(these(changes...)))
				want[change.Key] = change.Entry
				if change.Nanos == 0 {
					delete(want, change.Key)
				}
			},
			"cut a write short": func(t *rapid.T) {
				f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o644)
				check(t, err)
				defer f.Close()
				info, err := f.Stat()
				check(t, err)
				part := Change{key(9), Entry{Nanos: 1}}.append(nil)[:rapid.IntRange(1, checkedBytes).Draw(t, "bytes")]
				_, err = f.WriteAt(part, (info.Size()+recordBytes-1)/recordBytes*recordBytes)
				check(t, err)
			},
			"close": func(t *rapid.T) { check(t, one(t).Close()) },
			"look": func(t *rapid.T) {
				if got := current(t, one(t)); !maps.Equal(got, want) {
					t.Fatalf("the copy has %v, want %v", got, want)
				}
			},
		})
		for _, c := range copies {
			check(t, c.Close())
		}
	})
}

// decide sees every earlier change, of whichever copy, also while the file is replaced.
func TestUpdatesTakeTurns(t *testing.T) {
	path := filepath.Join(t.TempDir(), "catalog")
	const writers, each = 4, 50
	shared := []*Catalog{New(path), New(path)}
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			c := shared[w%len(shared)]
			for range each {
				err := c.Commit(func() (changes []Change) {
					e, _ := c.Get(key(0))
					for range spareRecords / 20 {
						changes = append(changes, Change{key(0), Entry{Nanos: e.Nanos + 1}})
					}
					return changes
				})
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	if got := current(t, New(path))[key(0)].Nanos; got != writers*each {
		t.Errorf("the counter is %d after %d updates", got, writers*each)
	}
	if info, err := os.Stat(path); err != nil || info.Size() > (spareRecords+2)*recordBytes {
		t.Errorf("the file keeps outdated records: %v, %v", info, err)
	}
}

// An update removes the file of an empty catalog, so it must never see a copy that Close has emptied.
func TestClosingBesideUpdatesLosesNothing(t *testing.T) {
	path := filepath.Join(t.TempDir(), "catalog")
	c := New(path)
	var closing sync.WaitGroup
	for n := range 200 {
		check(t, c.Update(func() []Change {
			closing.Go(func() { _ = c.Close() })
			runtime.Gosched()
			if c.Len() != n {
				t.Errorf("update %d sees %d entries", n, c.Len())
			}
			return []Change{{key(n), Entry{Nanos: 1}}}
		}))
	}
	closing.Wait()
}

// Packs that the copy does not name are removed, so a failure must not empty it.
func TestAFileThatCannotBeReadLeavesTheCopy(t *testing.T) {
	path := filepath.Join(t.TempDir(), "catalog")
	c := New(path)
	check(t, c.Commit(these(Change{key(0), Entry{Nanos: 1}})))
	check(t, errors.Join(os.Remove(path), os.Mkdir(path, 0o755)))
	if err := c.Follow(); err == nil || len(c.All()) != 1 {
		t.Errorf("%v; the copy has %v", err, c.All())
	}
}

func TestDamageCostsOneRecord(t *testing.T) {
	path := filepath.Join(t.TempDir(), "catalog")
	e := Entry{1, 2, 3}
	check(t, New(path).Commit(these(Change{key(0), e}, Change{key(1), e}, Change{key(2), e})))
	raw, err := os.ReadFile(path)
	check(t, err)
	for at := recordBytes; at < 2*recordBytes; at++ {
		raw[at] ^= 1
		check(t, os.WriteFile(path, raw, 0o644))
		raw[at] ^= 1
		if got := current(t, New(path)); !maps.Equal(got, map[Key]Entry{key(0): e, key(2): e}) {
			t.Fatalf("with byte %d damaged the catalog has %v", at, got)
		}
	}
}

func TestAnEmptyCatalogHasNoFile(t *testing.T) {
	dir := t.TempDir()
	c := New(filepath.Join(dir, "catalog"))
	check(t, c.Commit(these(Change{key(0), Entry{Nanos: 1}})))
	check(t, c.Commit(these(Change{Key: key(0)})))
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left %v, %v", left, err)
	}
	nowhere := New(filepath.Join(dir, "absent", "catalog"))
	if err := nowhere.Commit(these(Change{key(0), Entry{Nanos: 1}})); !errors.Is(err, fs.ErrNotExist) || len(current(t, nowhere)) > 0 {
		t.Errorf("without its directory: %v", err)
	}
}

func FuzzRecord(f *testing.F) {
	f.Add(Change{key(0), Entry{1, 2, 3}}.append(nil))
	f.Fuzz(func(t *testing.T, raw []byte) {
		raw = append(raw, make([]byte, recordBytes)...)[:recordBytes]
		if c, ok := parse(raw); ok && (string(c.append(nil)) != string(raw) || c.Size < 0) {
			t.Errorf("%x was read as %+v", raw, c)
		}
	})
}
