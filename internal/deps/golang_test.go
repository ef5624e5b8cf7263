//go:build linux

package deps

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/internal/base/hostos"
	"gavel/internal/deps/fetch"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/packageregistry"
	"gavel/verify/attest"
)

// moduleCache returns a directory that is removed although the go command makes it read-only.
func moduleCache(t *testing.T) string {
	dir := t.TempDir()
	t.Cleanup(func() {
		_ = filepath.WalkDir(dir, func(at string, _ os.DirEntry, _ error) error { return os.Chmod(at, 0o700) })
	})
	return dir
}

// goIn runs the go command in a directory with only what a set brings.
func goIn(t *testing.T, s *Set, dir, toolchain string, args ...string) string {
	build := t.TempDir()
	files.Write(t, build, laidOut(t, s))
	c := exec.CommandContext(t.Context(), "go", args...)
	c.Dir, c.Env = dir, append(os.Environ(), "GOMODCACHE="+moduleCache(t))
	for _, v := range append(s.Env, attest.EnvVar{Name: "GOTOOLCHAIN", Value: toolchain}) {
		c.Env = append(c.Env, v.Name+"="+strings.ReplaceAll(v.Value, Root, build))
	}
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", args[0], err, out)
	}
	return string(out)
}

// The go command switches to a release that GOTOOLCHAIN names.
func TestToolchain(t *testing.T) {
	version := "v0.0.1-go1.99.1.linux-" + hostos.WorkerArch()
	proxy, err := packageregistry.NewGo(packageregistry.GoModule{Path: "golang.org/toolchain", Version: version, Files: map[string]string{
		"bin/go": "#!/bin/sh\necho the stand-in\n", "bin/gofmt": "", "pkg/tool/compile": "", "lib/a": "",
	}})
	if err != nil {
		t.Fatal(err)
	}
	served := map[string]string{} // only for a proxy that is a directory the go command asks no checksum database
	for _, kind := range []string{".zip", ".mod", ".info"} {
		name, answer := "golang.org/toolchain/@v/"+version+kind, httptest.NewRecorder()
		proxy.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/"+name, nil))
		served[name] = answer.Body.String()
	}
	for name, value := range map[string]string{"GOPROXY": "file://" + directory(t, served), "GOSUMDB": "off", "GOENV": "off", "GOMODCACHE": moduleCache(t)} {
		t.Setenv(name, value)
	}
	s, err := Bring(t.Context(), fetch.New(t.TempDir()), t.TempDir(), nil, "go1.99.1", Observer{})
	if err != nil {
		t.Fatal(err)
	}
	if said := goIn(t, s, t.TempDir(), "go1.99.1", "version"); !strings.Contains(said, "the stand-in") {
		t.Errorf("go version says %q", said)
	}
	if _, err := Bring(t.Context(), fetch.New(t.TempDir()), t.TempDir(), nil, "go1.99.2", Observer{}); err == nil || !strings.Contains(err.Error(), "go1.99.2, which cannot be fetched") {
		t.Errorf("a release that does not exist: %v", err)
	}
}

// A workspace needs a module whose hash none of its files has. The project stays as it is.
func TestWorkspaceWithoutSum(t *testing.T) {
	modules(t, packageregistry.GoModule{Path: "example.org/a", Version: "v1.0.0", Files: map[string]string{"a.go": "package a"}})
	t.Setenv("GOSUMDB", "off")
	t.Setenv("GOMODCACHE", moduleCache(t))
	dir := directory(t, map[string]string{
		"go.work": "go 1.22\nuse ./m\n", "m/go.mod": "module m\ngo 1.22\nrequire example.org/a v1.0.0\n", "m/m.go": "package m\nimport _ \"example.org/a\"\n",
	})
	s, err := Bring(t.Context(), fetch.New(t.TempDir()), dir, []string{"go.work"}, "", Observer{})
	if err != nil || !slices.ContainsFunc(s.Packages, func(p attest.Dependency) bool { return strings.HasSuffix(p.URL, "example.org/a@v1.0.0") }) {
		t.Fatal(s, err)
	}
	if sums, _ := filepath.Glob(filepath.Join(dir, "*", "*.sum")); len(sums) > 0 {
		t.Errorf("the project got %q", sums)
	}
	if _, err := os.Stat(filepath.Join(dir, "go.work.sum")); err == nil {
		t.Error("the project got a go.work.sum")
	}

	// A release takes no hash that its commit lacks, or its action would depend on this machine's go command.
	web := fetch.New(t.TempDir())
	web.Release = &fetch.Release{}
	released := func(want int) {
		if s, err := Bring(t.Context(), web, dir, []string{"go.work"}, "", Observer{}); err != nil || len(s.Packages) != want {
			t.Errorf("a release brings %+v (%v), want %d packages", s, err, want)
		}
	}
	released(0)
	goIn(t, s, dir, "local", "list", "-deps", "./m") // it writes go.work.sum
	released(1)
}

// An untidy go.sum may name a module that is gone. A build goes on without it, but a release must be the same for all.
func TestModuleThatIsGoneAndNotNeeded(t *testing.T) {
	modules(t)
	dir := directory(t, map[string]string{"go.mod": "module m\ngo 1.22\n", "go.sum": "example.org/gone v1.0.0 h1:47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=\n"})
	for release, fails := range map[*fetch.Release]bool{nil: false, {}: false, {ByContent: true}: true} {
		web, said := fetch.New(t.TempDir()), ""
		web.Release = release
		_, err := Bring(t.Context(), web, dir, []string{"go.sum"}, "", Observer{Say: func(format string, args ...any) { said += fmt.Sprintf(format, args...) }})
		if (err != nil) != fails || strings.Contains(said, "does not get example.org/gone") != (release == nil) {
			t.Errorf("%+v: %v, and says %q", release, err, said)
		}
	}
}
