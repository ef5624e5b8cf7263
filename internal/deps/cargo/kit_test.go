package cargo

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/internal/deps/fetch"
	"gavel/internal/testkit/packageregistry"
)

// at is where the builds of these tests have CARGO_HOME.
const at = "/build/deps/cargo"

// Registries are on loopback. Whatever else a test asks for goes to a proxy that is not there.
func TestMain(m *testing.M) {
	for _, name := range []string{"HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy"} {
		if err := os.Setenv(name, "http://127.0.0.1:1"); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}

// user makes a home directory with these files, and an environment in which nothing of the one who
// runs the tests counts. It returns the directory.
func user(t *testing.T, files map[string]string) string {
	t.Helper()
	for _, entry := range os.Environ() {
		if key, _, _ := strings.Cut(entry, "="); strings.HasPrefix(key, "CARGO_") {
			t.Setenv(key, "")
		}
	}
	home := write(t, files)
	t.Setenv("HOME", home)
	t.Setenv("XDG_CONFIG_HOME", filepath.Join(home, ".config"))
	t.Setenv("GIT_CONFIG_GLOBAL", filepath.Join(home, ".gitconfig"))
	t.Setenv("GIT_CONFIG_NOSYSTEM", "1")
	return home
}

// write makes a directory with files.
func write(t *testing.T, files map[string]string) string {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range files {
		write1(t, filepath.Join(dir, name), text)
	}
	return dir
}

func write1(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// client has an empty cache, and does not wait before it tries again.
func client(t *testing.T) *fetch.Client {
	c := fetch.New(filepath.Join(t.TempDir(), "cache"))
	c.Pause = 1
	return c
}

func lib(text string) map[string]string { return map[string]string{"src/lib.rs": text} }

// crates are all that an index can say of a crate.
var crates = []packageregistry.CargoCrate{
	{Name: "left", Version: "1.0.0", Files: lib("pub fn left() -> u32 { 1 }")},
	{
		Name: "left", Version: "2.0.0", Files: lib("pub fn left() -> u32 { 2 }"), RustVersion: "1.56",
		Features:     map[string][]string{"default": {"std"}, "std": {}, "more": {"dep:x", "log?/std"}},
		Dependencies: []packageregistry.CargoDependency{{Name: "log", Version: "^0.4", Optional: true, Features: []string{"std"}}, {Name: "x", Version: "0.1", Optional: true, Bare: true}},
	},
	{Name: "x", Version: "0.1.0", Files: lib("")},
	{Name: "log", Version: "0.4.1", Files: lib(""), Features: map[string][]string{"std": {}}},
	{Name: "Native-sys", Version: "1.2.3-rc.1+upstream.4", Files: lib(""), Links: "native", Dependencies: []packageregistry.CargoDependency{
		{Name: "left", Version: "1", As: "old_left", Kind: "build"},
		{Name: "log", Version: "0.4", Target: "cfg(windows)"},
		{Name: "x", Version: "0.1", Kind: "dev"},
	}},
}

// serve starts a registry with some crates in the place of crates.io. It returns its URL.
func serve(t *testing.T, some ...packageregistry.CargoCrate) (*packageregistry.Cargo, string) {
	t.Helper()
	r, err := packageregistry.NewCargo(some...)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	return r, server.URL
}

// company is a registry beside crates.io that wants a token. The URL is that of its index.
func company(t *testing.T, token string) (r *packageregistry.Cargo, index string) {
	t.Helper()
	server := httptest.NewUnstartedServer(nil)
	index = "sparse+http://" + server.Listener.Addr().String() + "/index/"
	r, err := packageregistry.NewCargoAt(index,
		packageregistry.CargoCrate{Name: "inner", Version: "0.1.0", Files: lib("")},
		packageregistry.CargoCrate{Name: "outer", Version: "0.2.0", Files: lib(""), Dependencies: []packageregistry.CargoDependency{
			{Name: "inner", Version: "0.1"}, {Name: "log", Version: "0.4", Registry: packageregistry.CratesIO},
		}})
	if err != nil {
		t.Fatal(err)
	}
	r.Token = token
	server.Config.Handler = r
	server.Start()
	t.Cleanup(server.Close)
	return r, index
}

// got is what a build sees of its dependencies, by path.
func got(t *testing.T, c *fetch.Client, w *fetch.Wanted) map[string]string {
	t.Helper()
	files, err := c.Fetch(context.Background(), w.Files, nil)
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, f := range files {
		content, err := os.ReadFile(f.Path)
		if err != nil {
			t.Fatal(err)
		}
		out[f.Place] = string(content)
	}
	for name, content := range w.Written {
		out[name] = string(content)
	}
	if w.Index == nil {
		return out
	}
	more, err := w.Index(files)
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range more {
		out[name] = string(content)
	}
	return out
}

// sameIndex compares the lines of an index by what they mean.
func sameIndex(t *testing.T, name, got, want string) {
	t.Helper()
	a, b := strings.Split(strings.TrimSpace(got), "\n"), strings.Split(strings.TrimSpace(want), "\n")
	if len(a) != len(b) {
		t.Fatalf("the index of %s has\n%s\nwant\n%s", name, got, want)
	}
	for i := range a {
		if x, y := meaning(t, a[i]), meaning(t, b[i]); x != y {
			t.Errorf("the index of %s has\n%s\nwant\n%s", name, x, y)
		}
	}
}

// meaning returns a line of an index without what says nothing, and in a fixed order.
func meaning(t *testing.T, line string) string {
	t.Helper()
	var e struct {
		Deps []map[string]any `json:"deps"`
	}
	var all map[string]any
	for _, into := range []any{&e, &all} {
		if err := json.Unmarshal([]byte(line), into); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
	}
	slices.SortFunc(e.Deps, func(a, b map[string]any) int {
		return strings.Compare(fmt.Sprint(a["kind"], a["target"], a["name"]), fmt.Sprint(b["kind"], b["target"], b["name"]))
	})
	all["deps"] = e.Deps
	for _, table := range append(e.Deps, all) {
		maps.DeleteFunc(table, func(_ string, value any) bool { return value == nil })
	}
	out, err := json.Marshal(all)
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}
