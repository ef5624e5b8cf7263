package inputcache

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// library returns the inputs of one compilation: many headers, and a source file beside some of them.
func library(source string) map[string]string {
	files := map[string]string{"lib/a/link": "→deep/large.h", "lib/a/deep/large.h": strings.Repeat("x", 2*smallTreeBytes), "lib/ab/" + source: source}
	for i := range 30 {
		files[fmt.Sprintf("lib/%s/%d.h", []string{"a", "ab", "c/d"}[i%3], i)] = fmt.Sprint(i)
	}
	return files
}

// listing describes what a command sees of a directory, in the order of its entries.
func listing(t *testing.T, root, dir string) (lines []string) {
	t.Helper()
	f, err := os.Open(filepath.Join(root, dir))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	entries, err := f.Readdir(0)
	if err != nil {
		t.Fatal(err)
	}
	// Files are written side by side, so only directories have a fixed order on every file system.
	slices.SortStableFunc(entries, func(a, b fs.FileInfo) int {
		return strings.Compare(map[bool]string{false: a.Name()}[a.IsDir()], map[bool]string{false: b.Name()}[b.IsDir()])
	})
	for _, e := range entries {
		path, st := filepath.Join(dir, e.Name()), e.Sys().(*syscall.Stat_t)
		content, _ := os.ReadFile(filepath.Join(root, path)) // a directory has none
		lines = append(lines, fmt.Sprintf("%s %v %d:%d %d %d %v %.20q", path, e.Mode(), st.Uid, st.Gid, st.Nlink, e.Size(), e.ModTime(), content))
		if e.IsDir() {
			lines = append(lines, listing(t, root, path)...)
		}
	}
	return lines
}

func TestATreeTakesDirectoriesOfAnUnusedOne(t *testing.T) {
	r, later := newRemote(t), own
	later.Epoch++
	unlike := library("two.cc")
	unlike["lib/a/new.h"], unlike["lib/a/deep/new.h"] = "", ""
	for name, c := range map[string]struct {
		next    map[string]string
		options Options
		before  func(*Cache, *Checkout)
		takes   bool
	}{
		"unused":           {library("two.cc"), own, func(_ *Cache, o *Checkout) { o.Release() }, true},
		"in use":           {library("two.cc"), own, func(*Cache, *Checkout) {}, false},
		"doubted":          {library("two.cc"), own, func(c *Cache, o *Checkout) { o.Release(); c.Distrust() }, false},
		"other times":      {library("two.cc"), later, func(_ *Cache, o *Checkout) { o.Release() }, false},
		"little in common": {unlike, own, func(_ *Cache, o *Checkout) { o.Release() }, false},
	} {
		t.Run(name, func(t *testing.T) {
			checkOut := func(in *Cache, files map[string]string, o Options) (*Checkout, fs.FileInfo) {
				out, err := in.Materialise(t.Context(), r.upload(t, files), r, o)
				if err != nil {
					t.Fatal(err)
				}
				header, err := os.Open(filepath.Join(out.Dir, "lib/c/d/2.h")) // an open file keeps its inode's number
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { header.Close() })
				info, err := header.Stat()
				if err != nil {
					t.Fatal(err)
				}
				return out, info
			}
			cache, empty := openCache(t, t.TempDir(), Config{}), openCache(t, t.TempDir(), Config{})
			defer cache.Close()
			defer empty.Close()
			first, was := checkOut(cache, library("one.cc"), own)
			whole := listing(t, first.Dir, "")
			c.before(cache, first)
			next, is := checkOut(cache, c.next, c.options)
			if got := os.SameFile(was, is); got != c.takes {
				t.Errorf("the second tree took a header of the first: %t, want %t", got, c.takes)
			}
			anew, _ := checkOut(empty, c.next, c.options)
			if got, want := listing(t, next.Dir, ""), listing(t, anew.Dir, ""); !slices.Equal(got, want) {
				t.Errorf("the tree has\n%q\nand one that was written whole\n%q", got, want)
			}
			if left, err := os.ReadDir(filepath.Join(cache.dir, "building")); err != nil || len(left) > 0 || c.takes && cache.Bytes() != empty.Bytes() {
				t.Errorf("left %v, %v; the cache counts %d bytes, and the tree has %d", left, err, cache.Bytes(), empty.Bytes())
			}
			if again, _ := checkOut(cache, library("one.cc"), own); !slices.Equal(listing(t, again.Dir, ""), whole) {
				t.Error("the first tree has changed")
			}
		})
	}
}
