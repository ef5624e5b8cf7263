package detect

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"mvdan.cc/sh/v3/syntax"

	"gavel/internal/deps"
)

// fuzzed are the files that Look reads. Each is tried beside a source file of every language.
var fuzzed = []string{
	"go.mod", "go.work", "Cargo.toml", "pom.xml", "settings.gradle", "package.json", "tsconfig.json", "pyproject.toml", "requirements.txt",
	"meson.build", "CMakeLists.txt", "configure", "Makefile", "build.sh", "debian/control", "WORKSPACE", "MODULE.bazel", ".goreleaser.yml",
}

// Whatever a file has in it, Look returns an error or a command that submit takes: its words are
// not empty, and its outputs lie in the directory.
func FuzzLook(f *testing.F) {
	examples, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(examples) == 0 {
		f.Fatal("no examples", err)
	}
	for _, path := range examples {
		raw, err := os.ReadFile(path)
		if err != nil {
			f.Fatal(err)
		}
		for part := range strings.SplitSeq(string(raw), "\n-- ") {
			name, text, _ := strings.Cut(part, " --\n")
			if at := slices.Index(fuzzed, name); at >= 0 {
				text, _, _ = strings.Cut(text, "\n=== ")
				f.Add(uint8(at), []byte(text))
			}
		}
	}
	f.Fuzz(func(t *testing.T, which uint8, text []byte) {
		name := fuzzed[int(which)%len(fuzzed)]
		files := fstest.MapFS{
			"main.go": {Data: []byte("package main")}, "src/main.rs": {}, "main.c": {}, "package-lock.json": {Data: []byte("{}")}, ".m2/x": {}, "go.sum": {}, "Cargo.lock": {},
			name: {Data: text},
		}
		if name == "tsconfig.json" {
			files["package.json"] = &fstest.MapFile{Data: []byte(`{"scripts":{"build":"tsc"}}`)}
		}
		if name == ".goreleaser.yml" {
			files["go.mod"] = &fstest.MapFile{Data: []byte("module example.org/app")}
		}
		p, err := look(files, nil)
		if err != nil {
			return
		}
		if len(p.Outputs) == 0 && !p.Unpublished || len(p.Command) == 0 || slices.Contains(p.Command, "") {
			t.Errorf("%s: outputs %q of the command %q", name, p.Outputs, p.Command)
		}
		for _, file := range p.Fetch {
			if _, err := deps.ParseFile(file); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		for _, j := range cmp.Or(p.Release, &Release{}).Jobs {
			if _, err := syntax.NewParser().Parse(strings.NewReader(j.Script), ""); err != nil {
				t.Errorf("%s: %v in the script\n%s", name, err, j.Script)
			}
		}
		if (p.Test == nil) == (p.Untested == "") {
			t.Errorf("%s: the test is %+v, and the reason for none %q", name, p.Test, p.Untested)
		} else if p.Test != nil {
			if _, err := syntax.NewParser().Parse(strings.NewReader(p.Test.Command[2]), ""); err != nil {
				t.Errorf("%s: %v in the script\n%s", name, err, p.Test.Command[2])
			}
		}
		for _, out := range p.Outputs {
			if !isSafePath(out) {
				t.Errorf("%s: the output %q", name, out)
			}
		}
	})
}
