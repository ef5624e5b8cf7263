package client

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/project/upload"
	"gavel/verify/attest"
)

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
		got, err := f.fetchPackages(t.Context(), o, "")
		if got != nil || (err != nil) != c.fails || !strings.Contains(said.String(), c.says) || strings.Contains(said.String(), "Nothing was submitted") {
			t.Errorf("%s: %+v, %v, said %s", name, got, err, &said)
		}
	}
}
