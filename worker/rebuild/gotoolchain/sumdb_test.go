package gotoolchain

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestWhatIsVouchedFor(t *testing.T) {
	const proxy, files, both = "https://proxy.example,direct", "file:///mnt/modules", "file:///mnt/modules,https://proxy.example"
	for _, c := range []struct {
		s   settings
		why string // empty: vouched for
	}{
		{settings{proxy, "known.example", ""}, ""},
		{settings{proxy, "known.example+01020304+" + goDatabaseKey, ""}, ""},
		{settings{proxy, "known.example https://sums.example", ""}, ""}, // a mirror's answers are signed
		{settings{proxy, "off", ""}, "GOSUMDB=off"},
		{settings{files, "off", ""}, "GOSUMDB=off"},
		{settings{proxy, "sums.example+01020304+AAAA", ""}, "another database"},
		{settings{proxy, "known.example+01020304+AAAA", ""}, "another database"}, // the name with another key
		{settings{proxy, "known.example", "golang.org/*"}, ""},                   // which the go command ignores for toolchains
		{settings{both, "known.example", "golang.org"}, ""},
		{settings{files, "known.example", ""}, ""},
		{settings{files, "known.example", "example.org,golang.org/toolchain"}, "excludes it"},
		{settings{files, "known.example", "*"}, "excludes it"},
	} {
		if why := c.s.unvouched(); !strings.Contains(why, c.why) || (why == "") != (c.why == "") {
			t.Errorf("%+v: %q, want %q", c.s, why, c.why)
		}
	}
}

// publish lays a toolchain's module out as a proxy in a directory.
func publish(t *testing.T) (proxy string) {
	t.Helper()
	proxy = t.TempDir()
	x := module(t, prefix+"bin/go", prefix+"src/make.bash")
	at := filepath.Join(proxy, filepath.FromSlash(modulePath), "@v")
	if err := os.MkdirAll(at, 0o755); err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(x.zip)
	if err != nil {
		t.Fatal(err)
	}
	const version = "v0.0.1-go1.26.8.linux-amd64"
	for name, text := range map[string]string{".zip": string(content), ".mod": "module " + modulePath + "\n", ".info": `{"Version":"` + version + `"}`} {
		if err := os.WriteFile(filepath.Join(at, version+name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return proxy
}

// writable lets a module cache be removed: its directories are read-only.
func writable(t *testing.T, dir string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if err == nil && e.IsDir() {
			err = os.Chmod(path, 0o755)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

// A toolchain from a directory that GONOSUMDB exempts was once reported as checked against
// the checksum database, although the database was not asked.
func TestFetchSaysWhereNobodyVouches(t *testing.T) {
	t.Setenv("GOPROXY", "file://"+filepath.ToSlash(publish(t)))
	t.Setenv("GONOPROXY", "none") // GOPRIVATE would have it fetched from its host
	for name, c := range map[string]struct{ variable, value, why string }{
		"excluded": {"GONOSUMDB", "golang.org/toolchain", "excludes it"},
		"private":  {"GOPRIVATE", "golang.org", "excludes it"},
		"off":      {"GOSUMDB", "off", "GOSUMDB=off"},
	} {
		t.Run(name, func(t *testing.T) {
			cache := t.TempDir()
			t.Cleanup(func() { writable(t, cache) })
			t.Setenv("GOMODCACHE", cache)
			t.Setenv("GOFLAGS", "-insecure") // of which the go command must not hear
			t.Setenv(c.variable, c.value)
			x, err := Fetch(t.Context(), "1.26.8", "linux", "amd64")
			if err != nil {
				t.Fatal(err)
			}
			if x.Vouched || !strings.Contains(x.Unvouched, c.why) {
				t.Errorf("vouched %v, %q", x.Vouched, x.Unvouched)
			}
		})
	}
}

// A database without a key counts as the Go project's. That is right only because the go command
// refuses a name that it does not know, also for a module that is in its cache.
func TestUnknownDatabaseIsRefused(t *testing.T) {
	cache := t.TempDir()
	t.Cleanup(func() { writable(t, cache) })
	t.Setenv("GOMODCACHE", cache)
	t.Setenv("GOPROXY", "file://"+filepath.ToSlash(publish(t)))
	t.Setenv("GONOPROXY", "none")
	t.Setenv("GONOSUMDB", "none")
	for _, database := range []string{"unknown.example", "off", "unknown.example"} {
		t.Setenv("GOSUMDB", database)
		_, err := Fetch(t.Context(), "1.26.8", "linux", "amd64")
		if refused := err != nil && strings.Contains(err.Error(), "invalid GOSUMDB"); refused != (database != "off") {
			t.Errorf("GOSUMDB=%s: %v", database, err)
		}
	}
}
