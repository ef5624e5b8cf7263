package python

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/internal/deps/fetch"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/userinputtest"
)

// shown writes versions of Python as 3.9, 3.9+ or 3.9-3.11.
func shown(p pythons) string {
	switch p {
	case 0:
		return "never"
	case every:
		return "always"
	}
	return strings.NewReplacer(" and later", "+", " to ", "-").Replace(p.String())
}

// summary has a line for each package: line number, name, version, number of hashes, and when it is needed.
func summary(list []*requirement) string {
	var out strings.Builder
	for _, q := range list {
		fmt.Fprintf(&out, "%s:%d %s, %d hashes, %s\n", q.lock, q.line, q.label(), len(q.sums), shown(q.needed))
	}
	return out.String()
}

func TestFilesAsToolsWriteThem(t *testing.T) {
	for name, want := range map[string]string{
		"pip-compile.txt": `
pip-compile.txt:9 anyio 4.0.0, 2 hashes, 3.11
pip-compile.txt:15 idna 3.6, 2 hashes, 3.11
pip-compile.txt:19 sniffio 1.3.1, 2 hashes, 3.11
`,
		"uv.txt": `
uv.txt:3 anyio 4.0.0, 2 hashes, 3.8+
uv.txt:7 exceptiongroup 1.2.0, 1 hashes, 3.8-3.10
uv.txt:10 idna 3.5, 1 hashes, 3.8
uv.txt:13 idna 3.6, 1 hashes, 3.9+
`,
		"poetry.txt": `
poetry.txt:1 anyio 4.0.0, 2 hashes, 3.9+
poetry.txt:6 idna 3.6, 2 hashes, 3.9+
`,
		"pipenv.txt": `
pipenv.txt:2 anyio 4.0.0, 2 hashes, 3.8+
pipenv.txt:3 idna 3.6, 2 hashes, 3.5+
`,
		"byhand.txt": `
base.txt:2 idna 3.6, 2 hashes, always
byhand.txt:4 sniffio 1.3.1, 1 hashes, always
byhand.txt:5 en-core-web-sm 3.7.1, 1 hashes, always
`,
	} {
		l, err := readLock("testdata", name, settings{}, every, thisMachine)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if got := "\n" + summary(l.packages); got != want {
			t.Errorf("%s: got%swant%s", name, got, want)
		}
		if len(l.notes) != 0 {
			t.Errorf("%s: notes %q", name, l.notes)
		}
	}
}

func TestOptionsOfFiles(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"wheels/": "", "sub/wheels/": "", "sub/more.txt": "-f wheels\n--trusted-host b:8080\n"})
	s := settings{"index-url": "https://own/", "extra-index-url": "https://own/1 https://own/2", "find-links": "/own", "trusted-host": "own", "no-binary": "x"}
	for text, want := range map[string]string{
		"":                             "[https://own/ https://own/1 https://own/2] [/own] false [own]",
		"--extra-index-url https://c/": "[https://own/ https://own/1 https://own/2 https://c/] [/own] false [own]",
		"-i https://a/ --extra-index-url=https://b/\n--extra-index https://c/": "[https://a/ https://b/ https://c/] [/own] false [own]",
		"--pypi-url https://a/\n--no-index\n-f 'a b' --pre":                    "[https://a/] [/own a b] true [own]",
		"-r sub/more.txt\n-fwheels":                                            "[https://own/ https://own/1 https://own/2] [/own DIR/sub/wheels DIR/wheels] false [own b:8080]",
	} {
		files.Write(t, dir, map[string]string{"r.txt": text})
		l, err := readLock(dir, "r.txt", s, every, thisMachine)
		if err != nil {
			t.Errorf("%q: %v", text, err)
			continue
		}
		c := l.scope
		if got := strings.ReplaceAll(fmt.Sprint(c.indexes, c.findLinks, c.noIndex, c.trusted), dir, "DIR"); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestFormats(t *testing.T) {
	for text, want := range map[string][2]format{ // of a and b
		"": {either, either}, "--no-binary A,c": {source, either}, "--only-binary :all:": {wheel, wheel},
		"--no-binary :all:\n--only-binary b": {source, wheel}, "--no-binary a\n--no-binary :none:": {either, either},
		"--no-binary a\n--only-binary=:all:": {wheel, wheel},
	} {
		dir := t.TempDir()
		files.Write(t, dir, map[string]string{"r.txt": text})
		l, err := readLock(dir, "r.txt", settings{}, every, thisMachine)
		if err != nil {
			t.Errorf("%q: %v", text, err)
			continue
		}
		if got := [2]format{l.scope.formats.formatOf("a"), l.scope.formats.formatOf("b")}; got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}

const hashed = "--hash=sha256:cfdb2b588b9fc25ede96d8db56ed50848b0b649dca3dd1df0b11f683bb9e0b5f"

// Whatever cannot be used is refused with the file, the line, the package and what to do.
func TestRefusals(t *testing.T) {
	outside := t.TempDir()
	for text, says := range map[string]string{
		"# mine\nflask":                           "r.txt line 2 names flask without an exact version and a hash, but gavel downloads only files with a known hash: write a new file with pip-compile --generate-hashes --allow-unsafe --output-file NEW r.txt",
		"flask==2.0\nidna\nidna==3":               "line 1 names flask 2.0 without a hash (and 1 more with missing versions or hashes), but gavel",
		"flask>=2 " + hashed:                      "line 1 names flask without an exact version, but gavel",
		"flask==2.* " + hashed:                    "line 1 names flask without an exact version, but gavel",
		"flask==2.0 --hash=md5:00":                `line 1 names flask 2.0 with a hash that cannot be read: "md5:00" is not a hash that pip accepts`,
		"flask==2.0 --hash=sha256:00":             "the sha256 hash has 1 bytes, want 32",
		"flask==2.0 \\ \n  " + hashed:             "line 1 has a space after its final backslash",
		"flask==2.0 ; python_versio > '3'":        `line 1 names flask 2.0 with a marker that cannot be read: "python_versio" is not a marker variable`,
		"flask 2.0":                               `line 1 names flask followed by "2.0", which is not a version such as ==1.2`,
		"[flask]":                                 "is not a package name",
		"git+https://u:secret@h/flask.git":        "from a git repository, which pip does not allow in a file with hashes",
		"flask @ hg+ssh://h/flask@1":              "installs flask from a hg repository",
		"flask @ ftp://h/flask.zip":               "line 1 installs flask from a URL with the scheme ftp",
		"flask @ https://u:secret@h/f.whl":        "line 1 names flask without a hash",
		"-r https://u:secret@h/r.txt":             "line 1 includes https://h/r.txt, which a build cannot read without a network",
		"-r ../r.txt":                             "line 1 includes ../r.txt, which is outside of the project",
		"-c " + outside:                           "which is outside of the project",
		"-r other.txt":                            "line 1 includes other.txt, but the project has no such file",
		"-r r.txt":                                "does one include itself?",
		"../flask":                                "line 1 names ../flask, which is outside of the project",
		"--find-links 'a":                         "line 1 cannot be read: a quotation mark",
		"--hash":                                  "line 1 cannot be read: its options are malformed",
		"PK\x03\x04":                              "reading r.txt: it is not plain text",
		"flask @ file:///srv/flask.whl " + hashed: "names /srv/flask.whl, which is outside of the project",
	} {
		dir := t.TempDir()
		files.Write(t, dir, map[string]string{"r.txt": text})
		_, err := readLock(dir, "r.txt", settings{}, every, thisMachine)
		if err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v, want %q", text, err, says)
		}
		if err != nil && strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: the error shows a password: %v", text, err)
		}
	}
}

// Lines that name nothing to download do not stand in the way.
func TestLinesWithoutDownload(t *testing.T) {
	t.Setenv("INDEX_TOKEN", "t0")
	t.Setenv("ABSENT", "")
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"r.txt": `
idna==3.6 ` + hashed + ` --config-settings "a=b" # comment
./vendored/flask-2.0-py3-none-any.whl ` + hashed + `
-e .
pywin32 ; sys_platform == "win32"
--newer-option x
--extra-index-url https://${INDEX_TOKEN}:${ABSENT}@h/
`})
	l, err := readLock(dir, "r.txt", settings{}, every, thisMachine)
	if err != nil {
		t.Fatal(err)
	}
	if got := summary(l.packages); got != "r.txt:2 idna 3.6, 1 hashes, always\n" {
		t.Errorf("got %s", got)
	}
	if got := l.scope.indexes[1]; got != "https://t0:${ABSENT}@h/" {
		t.Errorf("index %s", got)
	}
	for i, want := range []string{"line 4 has the editable package ., which pip refuses", "line 6 has the option --newer-option"} {
		if len(l.notes) != 2 || !strings.Contains(l.notes[i], want) {
			t.Errorf("notes %q, want %q", l.notes, want)
		}
	}
}

// Only newer versions of pip take hashes from constraints, and then those of all packages.
func TestHashesOfConstraints(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"r.txt": "anyio\n-c c.txt", "c.txt": "AnyIO==4.0.0 " + hashed + "\nidna==3.6 " + hashed + "\nflask<3\n"})
	l, err := readLock(dir, "r.txt", settings{}, every, thisMachine)
	if err != nil {
		t.Fatal(err)
	}
	if got := summary(l.packages); got != "r.txt:1 anyio 4.0.0, 1 hashes, always\nc.txt:1 anyio 4.0.0, 1 hashes, always\nc.txt:2 idna 3.6, 1 hashes, always\n" {
		t.Errorf("got %s", got)
	}
	if len(l.notes) != 1 || !strings.Contains(l.notes[0], "c.txt, where only pip 26.1 and later looks for it") {
		t.Errorf("notes %q", l.notes)
	}
}

func TestRequirementsAsPeopleSaveThem(t *testing.T) {
	text, err := os.ReadFile(filepath.Join("testdata", "pip-compile.txt"))
	if err != nil {
		t.Fatal(err)
	}
	ways := slices.DeleteFunc(userinputtest.Ways(string(text)), func(w userinputtest.Way) bool {
		return strings.HasPrefix(w.Name, "with blanks") || strings.HasPrefix(w.Name, "with tabs") || w.Name == "with empty lines around it" || strings.HasPrefix(w.Name, "joined")
	}) // pip does not join lines with a blank behind the backslash, and line numbers differ
	userinputtest.Hold(t, ways, func(raw []byte) (string, error) {
		r := newReader("testdata", settings{}, every, thisMachine)
		if err := r.content("r.txt", raw, every, false); err != nil {
			return "", err
		}
		list, err := r.pinnedPackages()
		return summary(list), err
	})
}

func FuzzRequirements(f *testing.F) {
	for _, name := range []string{"pip-compile.txt", "uv.txt", "poetry.txt", "pipenv.txt", "byhand.txt"} {
		raw, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(string(raw))
	}
	f.Add("a @ https://h/a.zip ; extra == 'x' " + hashed)
	f.Add("a===1 ; (os_name in 'posix' or '3.9' < python_full_version) and platform_release not in \"x\" " + hashed)
	f.Fuzz(func(t *testing.T, text string) {
		r := newReader("testdata", settings{}, every, thisMachine)
		if r.content("r.txt", []byte(text), every, false) != nil {
			return
		}
		list, err := r.pinnedPackages()
		if err != nil {
			return
		}
		for _, q := range list {
			if len(q.sums) == 0 || q.version == "" && q.url == "" || q.needed == 0 {
				t.Errorf("%q: %+v cannot be downloaded", text, q)
			}
			if q.url != "" && strings.Contains(q.packageURL(), " ") || strings.ContainsFunc(q.packageURL(), func(c rune) bool { return c <= ' ' || c > '~' }) {
				t.Errorf("%q: package URL %q", text, q.packageURL())
			}
		}
	})
}

func TestHashKinds(t *testing.T) {
	for kind, bytes := range map[fetch.Kind]int{fetch.SHA256: 32, fetch.SHA384: 48, fetch.SHA512: 64} {
		s, err := parseHash(string(kind) + ":" + strings.Repeat("AB", bytes))
		if err != nil || s.Kind != kind || s.Hex != strings.Repeat("ab", bytes) {
			t.Errorf("%s: %v, %v", kind, s, err)
		}
	}
}
