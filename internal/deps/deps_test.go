//go:build linux

package deps

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"gavel/api/refusal"
	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/tree"
	"gavel/internal/deps/fetch"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/packageregistry"
)

func directory(t *testing.T, tree map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	files.Write(t, dir, tree)
	return dir
}

func TestFind(t *testing.T) {
	all := directory(t, map[string]string{"go.sum": "", "package-lock.json": "", "Cargo.lock": "", "requirements.txt": ""})
	for command, want := range map[string]string{
		"go build ./cmd/app":              "go.sum",
		"/usr/local/go/bin/go build":      "go.sum",
		"env CGO_ENABLED=0 go build":      "go.sum",
		"cargo build --release":           "Cargo.lock",
		"npm ci":                          "package-lock.json",
		"pip3.11 install -r x":            "requirements.txt",
		"python3 -m pip install -r x":     "requirements.txt",
		"python3 setup.py":                "",
		"make":                            "",
		"sh build.sh":                     "",
		"gofmt -l .":                      "",
		"sh -c|npm ci && npm run build":   "package-lock.json",
		"bash -euxc|cd x; \"go\" build":   "go.sum",
		"sh -c|CGO_ENABLED=0 go build":    "go.sum",
		"sh -c|if true; then cargo b; fi": "Cargo.lock",
		"sh -c|npm ci; go build":          "go.sum package-lock.json",
		"sh -c|echo go build":             "",
		"sh -c|$(":                        "",
		"sh -c":                           "",
	} {
		line, script, shell := strings.Cut(command, "|")
		argv := strings.Fields(line)
		if shell {
			argv = append(argv, script)
		}
		if got := Find(all, argv); strings.Join(got, " ") != want {
			t.Errorf("%s: found %q, want %q", command, got, want)
		}
	}
	if got := Find(t.TempDir(), []string{"go", "build"}); len(got) != 0 {
		t.Errorf("found %q where nothing is", got)
	}
	if got := Find(directory(t, map[string]string{"go.work": "", "go.sum": ""}), []string{"go", "test"}); !slices.Equal(got, []string{"go.work"}) {
		t.Errorf("found %q in a workspace", got)
	}
}

func TestCheck(t *testing.T) {
	dir := directory(t, map[string]string{"go.sum": "", "web/package-lock.json": "", "dev-requirements.txt": "", "Makefile": ""})
	got, err := Check(dir, []string{"./go.sum", "web", filepath.Join(dir, "go.sum"), "dev-requirements.txt"})
	if want := []string{"go.sum", "web/package-lock.json", "dev-requirements.txt"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
	for given, says := range map[string]string{
		"": "want the path of a lock file, relative to DIR", "../go.sum": "want the path of a lock file, relative to DIR", "Cargo.lock": "has no such file", "Makefile": "go.sum, package-lock.json, pnpm-lock.yaml, yarn.lock, Cargo.lock, requirements.txt, uv.lock, poetry.lock or *.wrap",
	} {
		var refused *refusal.Error
		if _, err := Check(dir, []string{given}); !errors.As(err, &refused) || !refused.Malformed || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v, want %q", given, err, says)
		}
	}
}

// modules serves a Go module proxy, and has the go command's settings name it alone.
func modules(t *testing.T, list ...packageregistry.GoModule) (*packageregistry.Go, *atomic.Int64) {
	t.Helper()
	proxy, err := packageregistry.NewGo(list...)
	if err != nil {
		t.Fatal(err)
	}
	var asked atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	for name, value := range map[string]string{"GOPROXY": server.URL, "GOENV": "off", "GOMODCACHE": t.TempDir(), "GOPRIVATE": "", "GONOPROXY": "", "GOWORK": ""} {
		t.Setenv(name, value)
	}
	return proxy, &asked
}

// What is brought can be uploaded, is uploaded once, and the same lock file gives the same tree.
func TestBringAndUpload(t *testing.T) {
	proxy, asked := modules(t, packageregistry.GoModule{Path: "example.org/a", Version: "v1.0.0"}, packageregistry.GoModule{Path: "example.org/b", Version: "v1.1.0"})
	dir := directory(t, map[string]string{"go.mod": "module m\n", "go.sum": proxy.Sum})
	store, err := disk.Open(t.TempDir(), disk.Options{})
	if err != nil {
		t.Fatal(err)
	}
	web := fetch.New(t.TempDir())
	var roots []cas.Digest
	for i := range 2 {
		asked.Store(0)
		var said []string
		set, err := Bring(t.Context(), web, dir, []string{"go.sum"}, "", Observer{Say: func(format string, _ ...any) { said = append(said, format) }})
		if err != nil {
			t.Fatal(err)
		}
		if len(set.Packages) != 2 || set.Packages[1].URL != "pkg:golang/example.org/b@v1.1.0" || len(said) != 1 {
			t.Errorf("packages %+v, said %q", set.Packages, said)
		}
		sent := 0
		root, totals, err := set.Upload(t.Context(), cas.InProcess{Store: store}, func(p tree.Progress) { sent = p.MovedBlobs })
		if err != nil || totals.Entries != 6 {
			t.Fatalf("totals %+v, %v", totals, err)
		}
		if again := i > 0; (sent == 0) != again || (asked.Load() == 0) != again {
			t.Errorf("time %d: %d blobs were sent, and the proxy was asked %d times", i, sent, asked.Load())
		}
		if _, err := tree.Load(t.Context(), cas.InProcess{Store: store}, root, tree.Limits{}); err != nil {
			t.Error(err)
		}
		roots = append(roots, root)
	}
	if roots[0] != roots[1] {
		t.Errorf("the same lock file gave %v", roots)
	}
}

// A package that was replaced on the registry is refused by name.
func TestReplacedPackages(t *testing.T) {
	before, _ := modules(t, packageregistry.GoModule{Path: "example.org/a", Version: "v1.0.0", Files: map[string]string{"a.go": "package a"}})
	modules(t, packageregistry.GoModule{Path: "example.org/a", Version: "v1.0.0", Files: map[string]string{"a.go": "package a // other"}})
	dir := directory(t, map[string]string{"go.mod": "module m\n", "go.sum": before.Sum})
	_, err := Bring(t.Context(), fetch.New(t.TempDir()), dir, []string{"go.sum"}, "", Observer{})
	var refused *refusal.Error
	if !errors.As(err, &refused) || !errors.Is(err, fetch.ErrReplaced) || !strings.Contains(err.Error(), "example.org/a v1.0.0") {
		t.Errorf("got %v", err)
	}
}

func TestParseFile(t *testing.T) {
	sum := strings.Repeat("Ab", 32)
	for text, want := range map[string]string{
		"https://example.org/x/model.bin?a=b=sha256:" + sum:   "https://example.org/x/model.bin?a=b model.bin",
		"https://example.org/x=sha256:" + sum + "=data/m.bin": "https://example.org/x data/m.bin",
		"https://u:p@example.org/x=SHA256:" + sum:             "https://u:p@example.org/x x",
		"https://example.org/İzmir.bin=sha256:" + sum:         "https://example.org/İzmir.bin İzmir.bin", // has another length in lower case
	} {
		f, err := ParseFile(text)
		if got := f.URL + " " + f.Path; err != nil || got != want || f.Sum.Hex != strings.ToLower(sum) {
			t.Errorf("%s: %s, %v", text, got, err)
		}
	}
	for text, says := range map[string]string{
		"https://example.org/x":                               "lacks =sha256:",
		"https://example.org/x=sha256:abc":                    "hex",
		"example.org/x=sha256:" + sum:                         "https://",
		"https://example.org/=sha256:" + sum:                  "not a valid path",
		"https://example.org/x=sha256:" + sum + "=../x":       "not a valid path",
		"https://example.org/x=sha256:" + sum + "=":           "not a valid path",
		"https://u:secret@example.org/x=sha256:" + sum + "=/": "not a valid path",
	} {
		_, err := ParseFile(text)
		if err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v, want %q", text, err, says)
		}
	}
	f, err := ParseFile("https://u:secret@example.org/a%20b?token=secret=sha256:" + sum)
	if err != nil {
		t.Fatal(err)
	}
	if url := fetch.Generic(f.Path, f.URL, f.Sum); strings.Contains(url, "secret") || !strings.HasPrefix(url, "pkg:generic/a%20b?checksum=sha256:ab") {
		t.Errorf("package URL %s", url)
	}
	if f, err = ParseFile("file:///home/ada/model.bin=sha256:" + sum); err != nil || strings.Contains(fetch.Generic(f.Path, f.URL, f.Sum), "ada") {
		t.Errorf("an attestation would have a path of this machine: %s, %v", fetch.Generic(f.Path, f.URL, f.Sum), err)
	}
}

// A damaged file in the cache is removed, whatever it is, so that the next call works.
func TestDamagedCache(t *testing.T) {
	proxy, _ := modules(t, packageregistry.GoModule{Path: "example.org/a", Version: "v1.0.0"})
	dir := directory(t, map[string]string{"go.mod": "module m\n", "go.sum": proxy.Sum})
	cache := t.TempDir()
	bring := func() error {
		store, err := disk.Open(t.TempDir(), disk.Options{})
		if err != nil {
			t.Fatal(err)
		}
		set, err := Bring(t.Context(), fetch.New(cache), dir, []string{"go.sum"}, "", Observer{})
		if err != nil {
			t.Fatal(err)
		}
		_, _, err = set.Upload(t.Context(), cas.InProcess{Store: store}, func(tree.Progress) {})
		return err
	}
	if err := bring(); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(cache, "files", "*"))
	if err != nil || len(files) != 2 { // go.mod and zip
		t.Fatalf("the cache has %q, %v", files, err)
	}
	for _, name := range files {
		raw, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		raw[0] ^= 1
		if err := os.WriteFile(name, raw, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := bring(); err == nil || !strings.Contains(err.Error(), "submit again") {
			t.Errorf("%s is damaged: %v", filepath.Base(name), err)
		}
		if err := bring(); err != nil {
			t.Errorf("after %s was damaged: %v", filepath.Base(name), err)
		}
	}
}
