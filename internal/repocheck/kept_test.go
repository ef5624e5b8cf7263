package repocheck

import (
	"go/token"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/compat"
)

// sketch is a program of small packages, by their directories.
func sketch(t *testing.T, sources map[string]string) *program {
	t.Helper()
	p := &program{map[string]*unit{}, token.NewFileSet()}
	for at, text := range sources {
		dir, name := t.TempDir(), path.Base(at)
		if err := os.WriteFile(filepath.Join(dir, "x.go"), []byte("package "+name+"\n"+text), 0o600); err != nil {
			t.Fatal(err)
		}
		p.units["gavel/"+at] = &unit{ImportPath: "gavel/" + at, Dir: dir, Name: name, GoFiles: []string{"x.go"}}
	}
	for _, u := range p.units {
		if err := p.check(u); err != nil {
			t.Fatal(err)
		}
	}
	return p
}

func texts(breaks []compat.Break) (all string) {
	for _, b := range breaks {
		all += b.Name + ": " + b.Text + "\n"
	}
	return all
}

const beforeMove = `
const N = 4
const Manual = "first\nsecond"
var Limit int
type T struct { F int; Next *U; hidden []int }
type U struct { Inner }
type Inner struct { G string }
type Store interface { Get(string) (T, error) }
type Chain[K comparable] struct { Keys []K }
func (t *T) Close() error { return nil }
func (u U) Name() string { return "" }
func New(first int, rest ...T) *U { return nil }
func Map[K comparable](c Chain[K]) K { return c.Keys[0] }
`

// What moved and left an alias, and what only grew, is kept.
func TestPromisesAllowMoves(t *testing.T) {
	listing := sketch(t, map[string]string{"old": beforeMove}).goAPI(false)
	if len(listing) < 15 {
		t.Fatalf("the listing has %d lines: %q", len(listing), listing)
	}
	now := sketch(t, map[string]string{
		"old": `import "gavel/kit"
const N = kit.N
const Manual = "other words\nfor people"
var Limit int
type T = kit.T
type U = kit.U
type Inner = kit.Inner
type Store = kit.Store
type Chain[K comparable] = kit.Chain[K]
var New = kit.New
func Map[K comparable](c Chain[K]) K { return kit.Map(c) }
`,
		"kit": strings.Replace(beforeMove, "F int;", "F int; More string;", 1) + "func Another() {}\n",
	})
	for _, broken := range now.brokenGoAPI("1.0", listing) {
		t.Error(broken)
	}
}

// Each of these changes breaks somebody's program, and the test must say which line.
func TestPromisesFindChanges(t *testing.T) {
	listing := sketch(t, map[string]string{"old": beforeMove}).goAPI(false)
	for _, c := range []struct{ from, to, want string }{
		{"const N = 4", "const N = 5", "changed since 1.0: gavel/old, const N untyped int = 4"},
		{"var Limit int", "", "missing since 1.0: gavel/old, var Limit int"},
		{"F int", "F int64", "old.T.F: This changed since 1.0: gavel/old, type T struct, F int"},
		{"G string", "g string", "promoted G string"},
		{"Get(string)", "Put(); Get(string)", "type Store interface { Get }"},
		{"func (u U) Name", "func (u *U) Name", "method (U) Name() string"},
		{"rest ...T", "rest []T", "func New(int, ...gavel/old.T) *gavel/old.U"},
		{"G string", "G string; more []int", "type Inner comparable struct"},
		{"Map[K comparable]", "Map[K ~string]", "func Map[$0 comparable]"},
	} {
		now := sketch(t, map[string]string{"old": strings.Replace(beforeMove, c.from, c.to, 1)})
		if broken := texts(now.brokenGoAPI("1.0", listing)); !strings.Contains(broken, c.want) {
			t.Errorf("%q became %q: found %q, want %q", c.from, c.to, broken, c.want)
		}
	}
}

// An internal package may move, although exported names use its types. Another type in their place is a change.
func TestPromisesLetInternalPackagesMove(t *testing.T) {
	using := func(dir, name string) *program {
		return sketch(t, map[string]string{
			dir:   "type Run struct{}\ntype Spool struct{}",
			"old": `import in "gavel/` + dir + `"` + "\ntype Run = in." + name + "\nfunc Perform([]*in." + name + ") {}",
		})
	}
	listing := using("internal/annex", "Run").goAPI(false)
	for _, c := range []struct {
		dir, name string
		broken    int
	}{
		{"internal/protocol/annex", "Run", 0},
		{"worker/internal/annex", "Run", 0},
		{"internal/annex", "Spool", 2},
		{"internal/cirun", "Run", 2},
	} {
		if broken := using(c.dir, c.name).brokenGoAPI("1.0", listing); len(broken) != c.broken {
			t.Errorf("with %s.%s, %d lines must break: %q", c.dir, c.name, c.broken, broken)
		}
	}
}

const beforeJSON = "type buildReport struct { Build string `json:\"build\"`; Price *int64 `json:\"price,omitempty\"`; Seats []struct { Worker string `json:\"worker\"` } `json:\"seats\"` }"

// A type that moved and is exported now is found by its name, and held to its keys.
func TestPromisesHoldJSON(t *testing.T) {
	var listing []string
	for _, key := range jsonKeys(sketch(t, map[string]string{"main": beforeJSON}).typesNamed("main.buildReport")[0], false) {
		listing = append(listing, "submit: main.buildReport: "+key)
	}
	moved := strings.Replace(beforeJSON, "buildReport", "BuildReport", 1)
	for _, c := range []struct{ from, to, want string }{
		{"", "", ""},
		{",omitempty", "", ""},
		{`"worker"`, `"name"`, "seats[].worker string"},
		{"Build string", "Build int", "build string"},
		{`"build"`, `"build,omitempty"`, "build string"},
		{"BuildReport", "Other", "No type is called main.buildReport"},
	} {
		broken := texts(sketch(t, map[string]string{"report": strings.Replace(moved, c.from, c.to, 1)}).brokenJSON("1.0", listing))
		if (broken == "") != (c.want == "") || !strings.Contains(broken, c.want) {
			t.Errorf("%q became %q: found %q, want %q", c.from, c.to, broken, c.want)
		}
	}
}
