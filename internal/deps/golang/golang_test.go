package golang

import (
	"errors"
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/module"

	"gavel/internal/deps/fetch"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/packageregistry"
)

// project writes files, and has the go command's settings name nothing of this machine.
func testProject(t *testing.T, tree map[string]string) string {
	t.Helper()
	home := t.TempDir()
	t.Setenv("HOME", home)
	// With telemetry on, go starts a process that may still write into home after the test.
	files.Write(t, home, map[string]string{".config/go/telemetry/mode": "off"})
	for _, name := range []string{"GOPROXY", "GOPRIVATE", "GONOPROXY", "GOMODCACHE", "GOPATH", "GOWORK", "GOAUTH", "NETRC", "XDG_CONFIG_HOME"} {
		t.Setenv(name, "")
	}
	t.Setenv("GOENV", "off")
	root := t.TempDir()
	files.Write(t, root, map[string]string{"go.env": "# GOPROXY=off\nGOPROXY=https://default.example,direct\n"})
	t.Setenv("GOROOT", root)
	dir := t.TempDir()
	files.Write(t, dir, tree)
	return dir
}

const hash = "h1:47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU="

func sums(versions ...string) string {
	var out strings.Builder
	for _, v := range versions {
		out.WriteString("example.org/" + v + " " + hash + "\n")
	}
	return out.String()
}

func places(w *fetch.Wanted) []string {
	var out []string
	for _, f := range w.Files {
		out = append(out, strings.Replace(f.Place, "example.org/", "", 1))
	}
	slices.Sort(out)
	return out
}

func TestWhatIsNeeded(t *testing.T) {
	const mod = "module m\ngo 1.21\n"
	for name, c := range map[string]struct {
		files map[string]string
		locks []string
		want  []string
	}{
		"selected": {map[string]string{
			"go.mod": mod + "require (\n\texample.org/a v1.2.0\n\texample.org/B v0.1.0 // indirect\n)\n",
			"go.sum": sums("a v1.0.0", "a v1.2.0", "a v1.2.0/go.mod", "B v0.1.0", "unused v1.0.0", "unused v1.0.0/go.mod"),
		}, []string{"go.sum"}, []string{"!b/@v/v0.1.0.zip", "a/@v/v1.2.0.mod", "a/@v/v1.2.0.zip", "unused/@v/v1.0.0.mod"}},
		"before 1.17": {map[string]string{
			"go.mod": "module m\ngo 1.16\nrequire example.org/a v1.2.0\n", "go.sum": sums("a v1.2.0", "below v1.0.0"),
		}, []string{"go.sum"}, []string{"a/@v/v1.2.0.zip", "below/@v/v1.0.0.zip"}},
		"replaced": {map[string]string{
			"go.mod": mod + "require (\n\texample.org/a v1.2.0\n\texample.org/here v1.0.0\n)\nreplace (\n\texample.org/a => example.org/fork v0.9.0\n\texample.org/here => ./here\n)\n",
			"go.sum": sums("a v1.2.0", "fork v0.9.0", "here v1.0.0"),
		}, []string{"go.sum"}, []string{"fork/@v/v0.9.0.zip"}},
		"workspace": {map[string]string{
			"go.work": "go 1.21\nuse (\n\t./x\n\t./y\n\t../outside\n)\n", "go.work.sum": sums("c v1.0.0"),
			"x/go.mod": mod, "x/go.sum": sums("a v1.0.0"), "y/go.mod": mod, "y/go.sum": sums("a v1.1.0"),
		}, []string{"go.work"}, []string{"a/@v/v1.0.0.zip", "a/@v/v1.1.0.zip", "c/@v/v1.0.0.zip"}},
		"vendored":   {map[string]string{"go.mod": mod, "go.sum": sums("a v1.0.0"), "vendor/modules.txt": ""}, []string{"go.sum"}, nil},
		"go.mod":     {map[string]string{"go.mod": mod + "require example.org/a v1.0.0", "go.sum": sums("a v1.0.0")}, []string{"go.mod"}, []string{"a/@v/v1.0.0.zip"}},
		"no modules": {map[string]string{"go.mod": mod}, []string{"go.mod"}, nil},
		"windows":    {map[string]string{"go.mod": "\ufeff" + mod + "require example.org/a v1.0.0\r\n", "go.sum": "\r\nexample.org/a v1.0.0 " + hash + "\r\n"}, []string{"go.sum"}, []string{"a/@v/v1.0.0.zip"}},
		"two": {map[string]string{
			"go.mod": mod + "require example.org/a v1.0.0", "go.sum": sums("a v1.0.0"), "tools/go.mod": mod + "require example.org/b v1.0.0", "tools/go.sum": sums("b v1.0.0"),
		}, []string{"go.sum", "tools/go.sum"}, []string{"a/@v/v1.0.0.zip", "b/@v/v1.0.0.zip"}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := testProject(t, c.files)
			w, err := Read(t.Context(), &fetch.Client{Release: &fetch.Release{}}, dir, c.locks, "/build/deps/go")
			if err != nil {
				t.Fatal(err)
			}
			// Recipe 1 has only the files that the project's packages need. All others have the rest as optional.
			all, err := Read(t.Context(), nil, dir, c.locks, "/build/deps/go")
			if err != nil {
				t.Fatal(err)
			}
			if more := map[string]int{"selected": 2, "replaced": 2}[name]; len(all.Files) != len(c.want)+more || w.Index != nil {
				t.Errorf("got %q, want %d more than recipe 1", places(all), more)
			}
			all.Files = slices.DeleteFunc(all.Files, func(f *fetch.File) bool { return f.Optional })
			if !slices.Equal(places(all), c.want) {
				t.Errorf("%q are required, want %q", places(all), c.want)
			}
			if got := places(w); !slices.Equal(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if w.Env["GOPROXY"] != "file:///build/deps/go" {
				t.Errorf("variables %v", w.Env)
			}
		})
	}
}

func TestLocksThatAreNone(t *testing.T) {
	for name, c := range map[string]struct{ files, says string }{
		"conflict":   {"<<<<<<< HEAD\nexample.org/a v1.0.0 " + hash, "go.sum, line 1: git has left a conflict"},
		"short line": {"example.org/a v1.0.0\n", "go.sum, line 1"},
		"version":    {"example.org/a main " + hash, "go.sum, line 1"},
		"hash":       {sums("a v1.0.0") + "example.org/b v1.0.0 h1:xx", "go.sum, line 2"},
	} {
		_, err := Read(t.Context(), nil, testProject(t, map[string]string{"go.sum": c.files, "go.mod": "module m"}), []string{"go.sum"}, "/at")
		if err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v, want %q", name, err, c.says)
		}
	}
	_, err := Read(t.Context(), nil, testProject(t, map[string]string{"go.mod": "module m\nrequire example.org/a v1.0.0"}), []string{"go.mod"}, "/at")
	if err == nil || !strings.Contains(err.Error(), "go mod tidy") {
		t.Errorf("no go.sum: %v", err)
	}
}

func TestProxies(t *testing.T) {
	dir := testProject(t, map[string]string{
		"go.mod": "module m\ngo 1.21\nrequire (\n\texample.org/a v1.0.0\n\tcorp.example/b v1.0.0\n)\n",
		"go.sum": sums("a v1.0.0") + "corp.example/b v1.0.0 " + hash,
	})
	t.Setenv("GOPRIVATE", "corp.example")
	for setting, want := range map[string]string{
		"": "https://default.example/;otherwise",
		"https://one.example/x/|two.example,direct": "https://one.example/x/|https://two.example/;otherwise",
		"https://one.example,off":                   "https://one.example/;",
		"off":                                       ";",
		"direct":                                    ";otherwise",
		"file:///srv/modules":                       "file:///srv/modules/;",
	} {
		t.Setenv("GOPROXY", setting)
		w, err := Read(t.Context(), nil, dir, []string{"go.sum"}, "/at")
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, s := range w.Files[0].From {
			got += strings.TrimSuffix(s.URL, "example.org/a/@v/v1.0.0.zip")
			if s.Skip {
				got += "|"
			}
		}
		got += ";"
		if w.Files[0].Otherwise != nil {
			got += "otherwise"
		}
		if got != want {
			t.Errorf("GOPROXY=%q: %s, want %s", setting, got, want)
		}
		if private := w.Files[1]; len(private.From) != 0 {
			t.Errorf("a proxy is asked for a private module: %+v", private.From)
		}
	}
	t.Setenv("GOPROXY", "./relative")
	if _, err := Read(t.Context(), nil, dir, []string{"go.sum"}, "/at"); err == nil {
		t.Error("a relative proxy is taken")
	}
}

// Without GOPROXY and GOROOT the go command names the proxy. Without a go command too, only a
// module that must be downloaded is an error.
func TestDefaultProxy(t *testing.T) {
	dir := testProject(t, map[string]string{
		"go.mod": "module m\ngo 1.21\nrequire example.org/a v1.0.0\n", "go.sum": sums("a v1.0.0"),
		"bin/go": "#!/bin/sh\ntest \"$* $GOTOOLCHAIN\" = 'env GOPROXY local' && echo https://toolchain.example,direct\n",
	})
	t.Setenv("GOROOT", "")
	t.Setenv("PATH", filepath.Join(dir, "bin"))
	w, err := Read(t.Context(), nil, dir, []string{"go.sum"}, "/at")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := fetch.New(t.TempDir()).Fetch(t.Context(), w.Files, nil); !errors.Is(err, errNoProxy) {
		t.Errorf("without a toolchain: %v", err)
	}
	if err := os.Chmod(filepath.Join(dir, "bin/go"), 0o755); err != nil {
		t.Fatal(err)
	}
	if w, err = Read(t.Context(), nil, dir, []string{"go.sum"}, "/at"); err != nil {
		t.Fatal(err)
	}
	if from := w.Files[0].From; len(from) != 1 || from[0].URL != "https://toolchain.example/example.org/a/@v/v1.0.0.zip" {
		t.Errorf("with a toolchain the module comes from %+v", from)
	}
}

// A proxy gets the credentials that the go command would send it.
func TestCredentials(t *testing.T) {
	dir := testProject(t, map[string]string{
		"go.mod": "module m\ngo 1.21\nrequire example.org/a v1.0.0\n", "go.sum": sums("a v1.0.0"),
		"netrc": "machine one.example login ada password secret\ndefault login bob password other\n",
	})
	t.Setenv("NETRC", filepath.Join(dir, "netrc"))
	for proxy, own := range map[string]bool{"https://one.example": true, "http://one.example": false, "https://two.example": false} {
		t.Setenv("GOPROXY", proxy)
		w, err := Read(t.Context(), nil, dir, []string{"go.sum"}, "/at")
		if err != nil {
			t.Fatal(err)
		}
		if got := w.Files[0].From[0].Header; (got != nil) != own {
			t.Errorf("%s gets %v", proxy, got)
		}
	}
}

// The go command's own words are shown, and a stray go.mod among temporary files does not count.
func TestByGo(t *testing.T) {
	dir := testProject(t, map[string]string{"go.mod": "stray", "bin/go": "#!/bin/sh\ntest ! -e go.mod && echo 'no such host' >&2\nexit 1\n"})
	if err := os.Chmod(filepath.Join(dir, "bin/go"), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TMPDIR", dir)
	t.Setenv("PATH", filepath.Join(dir, "bin")+":/usr/bin:/bin")
	if _, err := downloadWithGo(t.Context(), module.Version{Path: "example.org/a", Version: "v1.0.0"}, false); err == nil || !strings.Contains(err.Error(), "no such host") {
		t.Errorf("got %v", err)
	}
}

// The hashes of the proxy's files are those of go.sum, and `go env -w` counts.
func TestModulesAreFetched(t *testing.T) {
	proxy, err := packageregistry.NewGo(
		packageregistry.GoModule{Path: "example.org/Upper/mod", Version: "v1.0.0", Files: map[string]string{"a.go": "package mod\n"}},
		packageregistry.GoModule{Path: "example.org/old", Version: "v3.0.0+incompatible"},
	)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(proxy)
	defer server.Close()
	dir := testProject(t, map[string]string{"go.sum": proxy.Sum, "go.mod": "module m\n", "env": "GOPROXY=" + server.URL + "\n"})
	t.Setenv("GOENV", filepath.Join(dir, "env"))
	w, err := Read(t.Context(), nil, dir, []string{"go.sum"}, "/at")
	if err != nil {
		t.Fatal(err)
	}
	got, err := fetch.New(t.TempDir()).Fetch(t.Context(), w.Files, nil)
	if err != nil {
		t.Fatal(err)
	}
	var urls []string
	for _, g := range got {
		if g.Package != "" {
			urls = append(urls, g.Package)
		}
	}
	if want := []string{"pkg:golang/example.org/upper/mod@v1.0.0", "pkg:golang/example.org/old@v3.0.0%2Bincompatible"}; !slices.Equal(urls, want) {
		t.Errorf("package URLs %q, want %q", urls, want)
	}
	if names := slices.Sorted(maps.Keys(w.Written)); !slices.Equal(names, []string{"example.org/!upper/mod/@v/v1.0.0.info", "example.org/old/@v/v3.0.0+incompatible.info"}) {
		t.Errorf("written %q", names)
	}
}

func FuzzParseSum(f *testing.F) {
	f.Add([]byte(sums("a v1.0.0", "a v1.0.0/go.mod")))
	f.Fuzz(func(t *testing.T, text []byte) {
		entries, err := parseSum("go.sum", text)
		for _, e := range entries {
			if err != nil || e.Path == "" || e.sum.Hex == "" {
				t.Fatalf("%+v, %v", e, err)
			}
		}
	})
}
