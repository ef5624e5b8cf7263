package client

import (
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/project/upload"
	"gavel/internal/testkit/registry"
	"gavel/raftfsm/build"
	"gavel/sandbox"
	"gavel/verify/attest"
)

// A commit that was built in an image with its packages is still built on a farm whose rules are
// older than packages. It was refused.
func TestCommitsUnderOlderRules(t *testing.T) {
	proxy, err := registry.NewGo(registry.GoModule{Path: "example.org/a", Version: "v1.0.0"})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(proxy)
	defer server.Close()
	for name, value := range map[string]string{
		"GOPROXY": server.URL, "GOENV": "off", "GOMODCACHE": t.TempDir(), "GOPRIVATE": "", "GONOPROXY": "", "GOWORK": "", "XDG_CACHE_HOME": t.TempDir(),
	} {
		t.Setenv(name, value)
	}
	dir := t.TempDir()
	for name, text := range map[string]string{"go.mod": "module m\n", "go.sum": proxy.Sum} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		root     string
		rules    build.Rules
		locks    []string
		packages int
		says     string // the refusal
	}{
		{"sha256:" + strings.Repeat("a", 64), build.RulesStated, nil, 0, ""},
		{"sha256:" + strings.Repeat("a", 64), build.RulesDependencies, nil, 1, ""},
		{"sha256:" + strings.Repeat("a", 64), build.RulesStated, []string{"go.sum"}, 0, "this farm uses version 3 of the rules"},
		{sandbox.HostRoot, build.RulesStated, nil, 0, ""},
	} {
		o, err := NewOrder(dir, []string{"go", "build", "-o", "app"}, "app")
		if err != nil {
			t.Fatal(err)
		}
		o.Action.Root, o.Locks, o.Action.Source = c.root, c.locks, "git+https://example.org/p.git@0123456789abcdef0123456789abcdef01234567"
		got, err := new(Farm).fetchPackages(t.Context(), o, c.rules, "")
		if c.says == "" && err != nil || c.says != "" && (err == nil || !strings.Contains(err.Error(), c.says)) {
			t.Errorf("%+v: %v", c, err)
		}
		packages := 0
		if err == nil {
			if got != nil {
				packages = len(got.set.Packages)
			}
			if packages != c.packages {
				t.Errorf("%+v: got %d packages", c, packages)
			}
		}
	}
}

// Builds that worked without packages go on as they are, if a lock file is found that does not help
// them.
func TestFoundLocksDoNoHarm(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("GOENV", "off")
	t.Setenv("GOPROXY", "off")
	t.Setenv("GOMODCACHE", t.TempDir())
	dir := t.TempDir()
	for name, text := range map[string]string{"go.mod": "module m\n", "go.sum": "example.org/a v1.0.0 h1:47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, c := range map[string]struct {
		out           string
		env           string
		locks         []string
		says          string
		fails, needed bool
	}{
		"unreachable":          {out: "app", says: "example.org/a v1.0.0"},
		"named":                {out: "app", locks: []string{"go.sum"}, fails: true},
		"needed":               {out: "app", needed: true, fails: true},
		"needed in place":      {out: "/build/app", needed: true, fails: true},
		"the command in place": {out: "/build/app", says: "the command names a path in /build"},
		"a variable in place":  {out: "app", env: "/build/lib", says: "variable LIB names a path in /build"},
	} {
		o, err := NewOrder(dir, []string{"go", "build", "-o", c.out}, "app")
		if err != nil {
			t.Fatal(err)
		}
		o.Locks, o.Action.Env = c.locks, []attest.EnvVar{{Name: "LIB", Value: c.env}}
		o.NeedPackages = c.needed
		var said strings.Builder
		f := &Farm{Observer: upload.Observer{Say: func(format string, args ...any) { fmt.Fprintf(&said, format+"\n", args...) }}}
		got, err := f.fetchPackages(t.Context(), o, build.RulesDependencies, "")
		if got != nil || (err != nil) != c.fails || !strings.Contains(said.String(), c.says) || strings.Contains(said.String(), "Nothing was submitted") {
			t.Errorf("%s: %+v, %v, said %s", name, got, err, &said)
		}
	}
}
