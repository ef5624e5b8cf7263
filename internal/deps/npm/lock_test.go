package npm

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/files"
	"gavel/internal/testkit/userinputtest"
)

// The lock files were written by npm 9.2 and 10.8.
func TestLockFilesOfNPM(t *testing.T) {
	locks, err := filepath.Glob("testdata/*.json")
	if err != nil || len(locks) < 5 {
		t.Fatal(locks, err)
	}
	for _, name := range locks {
		t.Run(filepath.Base(name), func(t *testing.T) {
			raw, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			l, err := parseLock(raw)
			if err != nil {
				t.Fatal(err)
			}
			files.Golden(t, strings.TrimSuffix(filepath.Base(name), ".json")+".txt", []byte(shown(l)))
		})
	}
}

// shown lists what a lock file says, one package a line.
func shown(l *lock) string {
	var out strings.Builder
	for _, e := range l.entries {
		fmt.Fprintf(&out, "%s: %s", e.where, e.label())
		for _, word := range []struct {
			is   bool
			text string
		}{{e.link, "link"}, {e.bundled, "bundled"}, {e.optional, "optional"}, {!e.installsOn("x64"), "not x64"}, {!e.installsOn("arm64"), "not arm64"}, {e.integrity == "" && !e.link && !e.bundled, "no hash"}} {
			if word.is {
				out.WriteString(", " + word.text)
			}
		}
		if e.resolved != "" {
			out.WriteString(" <- " + e.resolved)
		}
		out.WriteString("\n")
	}
	return out.String()
}

// What npm cannot read in the build is refused here, where the message can say why.
func TestLockFilesAsPeopleSaveThem(t *testing.T) {
	raw, err := os.ReadFile("testdata/v2.json")
	if err != nil {
		t.Fatal(err)
	}
	ways := userinputtest.JSONWays(string(raw))
	for i := range ways {
		w := &ways[i]
		odd := bytes.ContainsAny(w.Raw, "\x00\x1a") || bytes.Count(w.Raw, []byte("\ufeff")) > 1
		if w.Cause == "" && odd {
			w.Cause = "npm cannot read the file's encoding"
		}
	}
	userinputtest.Hold(t, ways, func(raw []byte) (string, error) {
		l, err := parseLock(raw)
		if err != nil {
			return "", err
		}
		return shown(l), nil
	})
}

func TestWhatIsNoLockFile(t *testing.T) {
	for text, want := range map[string]string{
		`{"name": "x", "dependencies": {"a": "^1.0.0"}}`:                             "no lockfileVersion",
		"{\n<<<<<<< HEAD\n\"lockfileVersion\": 3,\n=======\n>>>>>>> other\n}":        "merge conflict",
		`{"lockfileVersion": 3, "packages": []}`:                                     "packages are not in npm's format",
		`{"lockfileVersion": 1, "dependencies": {"a": "1"}}`:                         "dependencies are not in npm's format",
		`{"lockfileVersion": 1, "dependencies": ` + nested(maxDepth+2) + `}`:         "deep",
		`{"lockfileVersion": 3, "packages": {"node_modules/a": {"version": "1.0.0"}`: "ends in the middle",
	} {
		if _, err := parseLock([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: %v, want an error that says %q", text, err, want)
		}
	}
}

func nested(depth int) string {
	return strings.Repeat(`{"a": {"version": "1.0.0", "dependencies": `, depth) + "{}" + strings.Repeat("}}", depth)
}

// Old versions of npm wrote these.
func TestOldKindsOfValues(t *testing.T) {
	l, err := parseLock([]byte(`{"lockfileVersion": 1, "dependencies": {
		"a": {"version": "1.0.0", "resolved": false, "bundled": true},
		"b": {"version": "github:acme/b#0b30afb43f72a53d5e61a098632d558c311ed449", "from": "github:acme/b"},
		"c": {"version": "file:../c.tar.gz", "integrity": "sha512-x"},
		"d": {"version": "npm:@acme/other@2.0.0-rc.1", "resolved": "https://registry.npmjs.org/@acme/other/-/other-2.0.0-rc.1.tgz"}}}`))
	if err != nil {
		t.Fatal(err)
	}
	want := `node_modules/a: a 1.0.0, bundled
node_modules/b: b, no hash <- github:acme/b#0b30afb43f72a53d5e61a098632d558c311ed449
node_modules/c: c <- file:../c.tar.gz
node_modules/d: @acme/other 2.0.0-rc.1, no hash <- https://registry.npmjs.org/@acme/other/-/other-2.0.0-rc.1.tgz
`
	if got := shown(l); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestPlatforms(t *testing.T) {
	for _, c := range []struct {
		about string
		suits bool
	}{
		{`{}`, true},
		{`{"os": ["linux"], "cpu": ["x64"]}`, true},
		{`{"os": ["linux"], "cpu": ["x64"], "libc": ["musl"]}`, true},
		{`{"os": ["darwin", "linux"]}`, true},
		{`{"os": "linux"}`, true},
		{`{"os": ["!win32"]}`, true},
		{`{"os": ["any"]}`, true},
		{`{"os": ["darwin"]}`, false},
		{`{"os": ["!linux"]}`, false},
		{`{"os": ["!win32", "darwin"]}`, false},
		{`{"cpu": ["arm64"]}`, false},
		{`{"libc": ["!glibc", "!musl"]}`, false},
	} {
		l, err := parseLock([]byte(`{"lockfileVersion": 3, "packages": {"node_modules/a": ` + c.about + `}}`))
		if err != nil {
			t.Fatal(err)
		}
		if got := l.entries[0].installsOn("x64"); got != c.suits {
			t.Errorf("%s: suits is %v", c.about, got)
		}
	}
}

// What is read must say where each package is, and a hash that is accepted must be one.
func FuzzLock(f *testing.F) {
	locks, _ := filepath.Glob("testdata/*.json")
	for _, name := range locks {
		raw, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(raw)
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		l, err := parseLock(raw)
		if err != nil {
			return
		}
		for _, e := range l.entries {
			if e.where == "" {
				t.Errorf("%+v has no place", e)
			}
			e.installsOn("x64")
			sum, err := parseIntegrity(e.integrity)
			if err == nil && !strings.Contains(e.integrity, strings.TrimRight(sum.String(), "=")) {
				t.Errorf("%q is read as %s", e.integrity, sum)
			}
			if err == nil && !filepath.IsLocal(contentPath(sum)) {
				t.Errorf("%q has the place %s", e.integrity, contentPath(sum))
			}
		}
	})
}
