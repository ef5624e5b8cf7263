package mtimes

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"gavel/cas/tree"
	"gavel/internal/testkit/longtest"
)

func at(second int) time.Time { return time.Unix(int64(second), 0) }

func TestOffsets(t *testing.T) {
	source := func(path string, second int) File { return File{path, at(second), false} }
	product := func(path string, second int) File { return File{path, at(second), true} }
	for what, c := range map[string]struct {
		files []File
		want  map[string]int64
	}{
		"a fresh checkout":    {[]File{source("a", 3), source("b", 1), source("c", 2)}, map[string]int64{}},
		"nothing stale":       {[]File{source("a.c", 1), source("b.c", 2), product("a.o", 3), product("b.o", 4), product("app", 5)}, map[string]int64{}},
		"an edited source":    {[]File{source("package.json", 1), product("node_modules/.stamp", 2), product("main.o", 3), source("main.c", 4)}, map[string]int64{"main.c": 1}},
		"one built since":     {[]File{product("a.o", 1), source("a.h", 2), source("b.c", 3), product("b.o", 4)}, map[string]int64{"a.h": 1, "b.c": 1, "b.o": 1}},
		"edited by turns":     {[]File{product("a.o", 1), source("b.c", 2), product("b.o", 3), source("c.c", 4)}, map[string]int64{"b.c": 1, "b.o": 1, "c.c": 2}},
		"the same second":     {[]File{product("a.o", 1), source("a.c", 1)}, map[string]int64{}},
		"before and long ago": {[]File{product("a.o", -5), source("a.c", 4_000_000_000)}, map[string]int64{"a.c": 1}},
		"nothing":             {nil, map[string]int64{}},
	} {
		if got := Offsets(c.files); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %v, want %v", what, got, c.want)
		}
	}
}

// For make, a source is newer than a product exactly if it was newer before. No offset is larger
// than necessary.
func TestStaleStaysStale(t *testing.T) {
	seed := longtest.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	for range 500 {
		var files []File
		for i := range r.IntN(20) {
			files = append(files, File{fmt.Sprint(i), at(r.IntN(12)), r.IntN(2) == 0})
		}
		offsets := Offsets(files)
		var highest int64
		for _, p := range files {
			for _, s := range files {
				if !p.Product || s.Product {
					continue
				}
				if was, is := s.Modified.After(p.Modified), offsets[s.Path] > offsets[p.Path]; was != is {
					t.Fatalf("%v: source %s is newer than product %s: %v, and was: %v", files, s.Path, p.Path, is, was)
				}
			}
			highest = max(highest, offsets[p.Path])
		}
		if longest := chain(files); highest > longest {
			t.Fatalf("%v: offsets up to %d seconds, but %d are enough", files, highest, longest)
		}
	}
}

// chain returns the length of the longest chain of products and sources in turn, each newer than
// the one before. Each source in it needs one second.
func chain(files []File) int64 {
	var longest int64
	var from func(f File) int64
	known := map[string]int64{}
	from = func(f File) int64 {
		if n, ok := known[f.Path]; ok {
			return n
		}
		var best int64
		for _, g := range files {
			if f.Product && !g.Product && g.Modified.After(f.Modified) {
				best = max(best, 1+from(g))
			} else if !f.Product && g.Product && !g.Modified.Before(f.Modified) {
				best = max(best, from(g))
			}
		}
		known[f.Path] = best
		return best
	}
	for _, f := range files {
		longest = max(longest, from(f))
	}
	return longest
}

// If a tree needs more seconds than it may have, the oldest products are built again.
func TestMoreTurnsThanRoom(t *testing.T) {
	var files []File
	const turns = tree.MaxOffsetSeconds + 10
	for i := range turns {
		files = append(files, File{fmt.Sprint(i, ".o"), at(2 * i), true}, File{fmt.Sprint(i, ".c"), at(2*i + 1), false})
	}
	offsets := Offsets(files)
	for i := range turns {
		if c, o := offsets[fmt.Sprint(i, ".c")], offsets[fmt.Sprint(i, ".o")]; c <= o || o < tree.MinOffsetSeconds || c > tree.MaxOffsetSeconds {
			t.Fatalf("turn %d: source at %d, product at %d", i, c, o)
		}
	}
}

func TestProduct(t *testing.T) {
	for _, c := range []struct {
		name, head string
		want       bool
	}{
		{"main.o", "", true}, {"x/lib.a", "!<arch>\n", true}, {"app", "\x7fELF\x02\x01", true}, {"libx.so.1.2", "\x7fELF", true}, {"old", "!<arch>\n/", true},
		{"x.pyc", "", true}, {"A.class", "\xca\xfe\xba\xbe", true}, {"tool", "MZ\x90\x00\x03", true}, {"MZ.txt", "MZ is a name", false},
		{"main.d", "main.o: main.c \\\n  a.h\n", true}, {"main.d", "/x/main.o: /x/main.c\n", true}, {"main.d", "module main;\nimport std.stdio : writeln;\n", false}, {"main.d", "// main.d: a program\n", false}, {"main.d", "", false},
		{"scene.obj", "# a cube\nv 0 0 1\n", false}, {"main.obj", "d\x86\x02\x00", true},
		{".git/index", "DIRC", true}, {"a/node_modules/b/index.js", "", true}, {"node_modules.txt", "", false},
		{"main.c", "int main", false}, {"go.mod", "module x", false}, {"Makefile", "", false}, {"out", "text", false},
	} {
		if got := Product(c.name, []byte(c.head)); got != c.want {
			t.Errorf("%s %q: product %v, want %v", c.name, c.head, got, c.want)
		}
	}
}

func TestTargets(t *testing.T) {
	const rules = "# a: b\nCC := cc\nX = a:b\nall: app\ngen/v.h \\\n  ./w.h: v.txt\n\techo x: y\n%.o: %.c\n$(OUT)/z: y\nlib:: x\n"
	if got, want := Targets("sub/Makefile", []byte(rules)), []string{"sub/all", "sub/gen/v.h", "sub/w.h", "sub/lib"}; !slices.Equal(got, want) {
		t.Errorf("targets %q, want %q", got, want)
	}
	if got := Targets("notes.txt", []byte(rules)); got != nil {
		t.Errorf("a text has targets %q", got)
	}
}
