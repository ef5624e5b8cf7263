package npm

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"gavel/internal/deps/fetch"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/packageregistry"
)

const at = "/build/deps/npm"

func packages(t *testing.T) *packageregistry.NPM {
	t.Helper()
	r, err := packageregistry.NewNPM(
		packageregistry.NPMPackage{Name: "left", Version: "1.0.0"},
		packageregistry.NPMPackage{Name: "left", Version: "2.0.0", Files: map[string]string{"package.json": `{"bin": "l.js", "scripts": {"install": "true"}}`}},
		packageregistry.NPMPackage{Name: "@acme/core", Version: "3.1.0", Files: map[string]string{
			"package.json":                    `{"dependencies": {"left": "^2.0.0"}, "bundleDependencies": ["inner"]}`,
			"node_modules/inner/package.json": `{"name": "inner", "version": "1.0.5", "bin": {"inner": "i.js"}}`,
		}},
	)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// locked returns an entry of a lock file.
func locked(r *packageregistry.NPM, name, version, more string) string {
	return fmt.Sprintf(`{"version": %q, "resolved": "https://registry.npmjs.org/%s/-/%s", "integrity": %q%s}`,
		version, name, fileName(name, version), packageregistry.NPMIntegrity(r.Tarball(name, version)), more)
}

func lockOf(entries ...string) string {
	return `{"lockfileVersion": 3, "packages": {"": {}, ` + strings.Join(entries, ", ") + `}}`
}

// serve starts a registry that wants a token, and returns its URL.
func serve(t *testing.T, h http.Handler, token string) string {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		want := ""
		if token != "" {
			want = "Bearer " + token
		}
		if got := q.Header.Get("Authorization"); got != want {
			http.Error(w, "wrong token", http.StatusUnauthorized)
			return
		}
		h.ServeHTTP(w, q)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func read(t *testing.T, project string, locks ...string) (*fetch.Wanted, []fetch.Got) {
	t.Helper()
	web := fetch.New(filepath.Join(t.TempDir(), "cache"))
	w, err := Read(t.Context(), web, project, locks, at)
	if err != nil {
		t.Fatal(err)
	}
	got, err := web.Fetch(t.Context(), w.Files, nil)
	if err != nil {
		t.Fatal(err)
	}
	return w, got
}

func names(got []fetch.Got) (out []string) {
	for _, g := range got {
		out = append(out, g.Package)
	}
	slices.Sort(out)
	return out
}

// The user's registry stands in for the public one, a scope has its own, and each gets only its own
// credentials. The build sees none of them.
func TestRead(t *testing.T) {
	r := packages(t)
	common, scoped := serve(t, r, "common-secret"), serve(t, r, "scoped-secret")
	core := strings.Replace(locked(r, "@acme/core", "3.1.0", ""), "https://registry.npmjs.org", scoped, 1)
	_, project := alone(t, map[string]string{
		"project/package-lock.json": lockOf(
			`"node_modules/left": `+locked(r, "left", "2.0.0", `, "bin": {"left": "l.js"}`),
			`"node_modules/@acme/core": `+core, `"node_modules/other": `+strings.Replace(locked(r, "left", "1.0.0", ""), "{", `{"name": "left", `, 1),
			`"node_modules/again/node_modules/left": `+locked(r, "left", "1.0.0", ""),
			`"node_modules/mac": `+locked(r, "left", "1.0.0", `, "optional": true, "os": ["darwin"]`)),
		"home/.npmrc": fmt.Sprintf("registry=%s/\n@acme:registry=%s/\n%s/:_authToken=common-secret\n%s/:_authToken=${SCOPED}\n",
			common, scoped, strings.TrimPrefix(common, "http:"), strings.TrimPrefix(scoped, "http:")),
	})
	t.Setenv("SCOPED", "scoped-secret")
	w, got := read(t, project, "package-lock.json")
	if want := []string{"pkg:npm/%40acme/core@3.1.0", "pkg:npm/left@1.0.0", "pkg:npm/left@2.0.0"}; !slices.Equal(names(got), want) {
		t.Errorf("it brings %q, want %q", names(got), want)
	}
	for _, g := range got {
		if content, err := os.ReadFile(g.Path); err != nil || packageregistry.NPMIntegrity(content) != g.Sums[0].String() {
			t.Errorf("%s: %v, or other content", g.Label, err)
		}
	}
	if w.Env["npm_config_cache"] != at || w.Env["npm_config_offline"] != "true" {
		t.Errorf("the build gets %v", w.Env)
	}
	if len(w.Notes) != 1 || !strings.Contains(w.Notes[0], "1 optional") {
		t.Errorf("notes %q", w.Notes)
	}
	all := fmt.Sprint(w.Env, w.Notes)
	for name, content := range w.Written {
		all += name + string(content)
	}
	if strings.Contains(all, "secret") || strings.Contains(all, os.Getenv("HOME")) {
		t.Errorf("the build sees the user's settings: %s", all)
	}
	// Another user with other settings gives the build the same.
	if err := os.Remove(filepath.Join(os.Getenv("HOME"), ".npmrc")); err != nil {
		t.Fatal(err)
	}
	again, err := Read(t.Context(), fetch.New(t.TempDir()), project, []string{"package-lock.json"}, at)
	if err != nil || !maps.EqualFunc(again.Written, w.Written, func(a, b []byte) bool { return string(a) == string(b) }) || !maps.Equal(again.Env, w.Env) {
		t.Errorf("it follows from the user's settings what the build sees: %v", err)
	}
}

// answers returns what a cache answers about a package.
func answers(t *testing.T, written map[string][]byte, address string) document {
	t.Helper()
	c := cacheFiles{}
	c.addResponse(address, nil)
	for name := range c {
		if !strings.HasPrefix(name, indexDir) || written[name] == nil {
			continue
		}
		for line := range strings.Lines(string(written[name])) {
			var e indexEntry
			_, text, _ := strings.Cut(line, "\t")
			if json.Unmarshal([]byte(text), &e) != nil {
				continue
			}
			sum, err := parseIntegrity(e.Integrity)
			if err != nil {
				t.Fatal(err)
			}
			var d document
			if err := json.Unmarshal(written[contentPath(sum)], &d); err != nil {
				t.Fatalf("%s: %v", address, err)
			}
			return d
		}
	}
	t.Fatalf("the cache has no answer about %s", address)
	return document{}
}

// Two lock files name the same package in two versions, and one is so old that the rest must come
// from the files.
func TestOldAndNewLockFilesTogether(t *testing.T) {
	r := packages(t)
	old := fmt.Sprintf(`{"lockfileVersion": 1, "requires": true, "dependencies": {"left": %s, "@acme/core": %s}}`,
		locked(r, "left", "2.0.0", ""), locked(r, "@acme/core", "3.1.0", `, "dependencies": {"inner": {"version": "1.0.5", "bundled": true}}`))
	_, project := alone(t, map[string]string{
		"project/package-lock.json":     lockOf(`"node_modules/left": ` + locked(r, "left", "1.0.0", "")),
		"project/old/package-lock.json": old,
	})
	t.Setenv("npm_config_registry", serve(t, r, ""))
	w, got := read(t, project, "package-lock.json", "old/package-lock.json")
	written, err := w.Index(got)
	if err != nil {
		t.Fatal(err)
	}
	left := answers(t, written, "https://registry.npmjs.org/left")
	if len(left.Versions) != 2 || left.Versions["2.0.0"]["bin"] != "l.js" || left.Versions["2.0.0"]["hasInstallScript"] != true {
		t.Errorf("about left npm is told %+v", left)
	}
	if inner := answers(t, written, "https://registry.npmjs.org/inner"); inner.Versions["1.0.5"]["bin"] == nil {
		t.Errorf("about a bundled package npm is told %+v", inner)
	}
	if core := answers(t, written, "https://registry.npmjs.org/@acme%2fcore"); core.Tags["latest"] != "3.1.0" {
		t.Errorf("about a package with a scope npm is told %+v", core)
	}
}

// Some registries have their files at other places than the public one, and only their answer
// about a package says where.
func TestFilesWhoseURLsAreNotKnown(t *testing.T) {
	r := packages(t)
	var mu sync.Mutex
	var asked []string
	odd := http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		mu.Lock()
		asked = append(asked, q.URL.EscapedPath())
		mu.Unlock()
		switch q.URL.EscapedPath() {
		case "/@acme%2fcore":
			fmt.Fprintf(w, `{"versions": {"3.1.0": {"dist": {"tarball": "http://%s/download/1"}}}}`, q.Host)
		case "/download/1":
			_, _ = w.Write(r.Tarball("@acme/core", "3.1.0"))
		default:
			http.NotFound(w, q)
		}
	})
	_, project := alone(t, map[string]string{"project/npm-shrinkwrap.json": lockOf(
		`"node_modules/@acme/core": {"version": "3.1.0", "integrity": "` + packageregistry.NPMIntegrity(r.Tarball("@acme/core", "3.1.0")) + `"}`)})
	t.Setenv("npm_config_registry", serve(t, odd, ""))
	w, got := read(t, project, "npm-shrinkwrap.json")
	if want := []string{"/@acme/core/-/core-3.1.0.tgz", "/@acme%2fcore", "/download/1"}; !slices.Equal(asked, want) || len(got) != 1 {
		t.Errorf("it asks for %q, want %q", asked, want)
	}
	if core := answers(t, w.Written, "https://registry.npmjs.org/@acme%2fcore"); core.Versions["3.1.0"] == nil {
		t.Errorf("npm is told %+v", core)
	}
	if e := answersIndex(w.Written, "https://registry.npmjs.org/@acme/core/-/core-3.1.0.tgz"); !strings.Contains(e, got[0].Sums[0].String()) {
		t.Errorf("npm would not find the file by its URL: %q", e)
	}
}

func answersIndex(written map[string][]byte, address string) string {
	c := cacheFiles{}
	c.addIndexEntry(address, fetch.Sum{Kind: fetch.SHA1}, 0, "", nil)
	for name := range c {
		return string(written[name])
	}
	return ""
}

// What npm has in its own cache is not downloaded again.
func TestNPMsOwnCache(t *testing.T) {
	r := packages(t)
	sum, err := parseIntegrity(packageregistry.NPMIntegrity(r.Tarball("left", "2.0.0")))
	if err != nil {
		t.Fatal(err)
	}
	_, project := alone(t, map[string]string{
		"project/package-lock.json":     lockOf(`"node_modules/left": ` + locked(r, "left", "2.0.0", "")),
		"home/.npm/" + contentPath(sum): string(r.Tarball("left", "2.0.0")),
	})
	t.Setenv("npm_config_registry", serve(t, http.NotFoundHandler(), ""))
	if _, got := read(t, project, "package-lock.json"); len(got) != 1 || got[0].Fresh {
		t.Errorf("it brings %+v", got)
	}
}

func TestPackagesOfThisMachine(t *testing.T) {
	r := packages(t)
	integrity := packageregistry.NPMIntegrity(r.Tarball("left", "1.0.0"))
	_, project := alone(t, map[string]string{
		"project/in.tgz": "npm reads it in the build", "out #1.tgz": string(r.Tarball("left", "1.0.0")),
		"project/package-lock.json": lockOf(
			`"node_modules/in": {"version": "1.0.0", "resolved": "file:in.tgz", "integrity": "`+integrity+`"}`,
			`"node_modules/left": {"version": "1.0.0", "resolved": "file:../out %231.tgz", "integrity": "`+integrity+`"}`,
			`"node_modules/near": {"resolved": "packages/near", "link": true}`, `"packages/near": {"version": "1.0.0"}`,
			`"node_modules/far": {"resolved": "../far", "link": true}`, `"../far": {"version": "1.0.0"}`),
	})
	w, got := read(t, project, "package-lock.json")
	if !slices.Equal(names(got), []string{"pkg:npm/left@1.0.0"}) {
		t.Errorf("it brings %q", names(got))
	}
	if len(w.Notes) != 1 || !strings.Contains(w.Notes[0], "far is linked to ../far, which is outside the project") {
		t.Errorf("notes %q", w.Notes)
	}
}

// Errors name the lock file and the package, and say what to do.
func TestMistakes(t *testing.T) {
	bare := `{"version": "1.0.0", "resolved": "https://registry.npmjs.org/a/-/a-1.0.0.tgz"}`
	for _, c := range []struct {
		lock string
		want []string
	}{
		{lockOf(`"node_modules/a": ` + bare), []string{"package-lock.json: a 1.0.0 has no integrity", `to the entry "node_modules/a"`, "npm view a@1.0.0 dist.integrity"}},
		{lockOf(`"node_modules/a": `+bare, `"node_modules/b": `+bare, `"node_modules/c": `+bare, `"node_modules/d": `+bare, `"node_modules/e": `+bare), []string{"a 1.0.0, b 1.0.0, c 1.0.0 and 2 other packages have no integrity"}},
		{lockOf(`"node_modules/a": {"version": "1.0.0", "resolved": "git+ssh://git:secret@github.com/acme/a.git#0b30afb"}`), []string{"a 1.0.0", "all 40 digits"}},
		{lockOf(`"node_modules/a": {"version": "1.0.0", "integrity": "md5-x"}`), []string{"a 1.0.0", "want sha512"}},
		{lockOf(`"node_modules/a": {"integrity": "` + packageregistry.NPMIntegrity(nil) + `"}`), []string{"neither a version nor a URL"}},
		{lockOf(`"node_modules/a": {"resolved": "file:../a.tgz"}`), []string{"a: its file", "is outside the project", "move the file into the project"}},
		{"", []string{"package-lock.json", "empty"}},
	} {
		_, project := alone(t, map[string]string{"project/package-lock.json": c.lock})
		if c.lock == "" {
			files.Write(t, project, map[string]string{"package-lock.json": "\n"})
		}
		_, err := Read(t.Context(), fetch.New(t.TempDir()), project, []string{"package-lock.json"}, at)
		for _, want := range c.want {
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
				t.Errorf("%.80s: %v, want an error that says %q", c.lock, err, want)
			}
		}
	}
	_, project := alone(t, nil)
	if _, err := Read(t.Context(), fetch.New(t.TempDir()), project, []string{"package-lock.json"}, at); err == nil || err.Error() != "package-lock.json: no such file or directory" {
		t.Error(err)
	}
}

// npm forgets the hash at some places. What another place says about the same version counts.
func TestForgottenHashes(t *testing.T) {
	r := packages(t)
	known := strings.ReplaceAll(locked(r, "left", "1.0.0", `, "bin": "l.js"`), "https://registry.npmjs.org", "https://me:secret@corp.example")
	_, project := alone(t, map[string]string{"project/package-lock.json": lockOf(
		`"a/node_modules/left": {"version": "1.0.0"}`, `"node_modules/left": `+known, `"z/node_modules/left": {"version": "1.0.0"}`,
		`"node_modules/url": {"resolved": "https://corp.example/url.tgz", "integrity": "`+packageregistry.NPMIntegrity(nil)+`"}`,
		`"node_modules/mac": {"version": "1.0.0", "optional": true, "os": ["darwin"]}`,
		`"node_modules/git": {"resolved": "git+https://git.example/a.git#1", "optional": true, "os": ["darwin"]}`)})
	w, err := Read(t.Context(), fetch.New(t.TempDir()), project, []string{"package-lock.json"}, at)
	if err != nil {
		t.Fatal(err)
	}
	left := answers(t, w.Written, "https://registry.npmjs.org/left").Versions["1.0.0"]
	dist, _ := left["dist"].(map[string]any)
	if answersIndex(w.Written, "https://registry.npmjs.org/url") != "" {
		t.Error("npm is told about a package without a version")
	}
	if url := "https://corp.example/left/-/left-1.0.0.tgz"; left["bin"] != "l.js" || dist["tarball"] != url || answersIndex(w.Written, url) == "" {
		t.Errorf("npm is told %v", left)
	}
}
