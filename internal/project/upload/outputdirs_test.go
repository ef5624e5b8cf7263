package upload

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	reapi "gavel/api/action"
	"gavel/cas"
	"gavel/cas/tree"
)

// go build -o makes the directories above its output, and gcc -o does not. A build with the
// output build/out/app once failed because build/out did not exist.
func TestDirectoriesAboveOutputsAreThere(t *testing.T) {
	for name, c := range map[string]struct {
		outputs []string
		argv    []string
		want    string
	}{
		"none":              {[]string{"app"}, []string{"make"}, "a.c build.sh link"},
		"two":               {[]string{"build/out/app", "build/doc/x"}, []string{"gcc", "-o", "build/out/app", "a.c"}, "a.c build build.sh build/doc build/out link"},
		"below a file":      {[]string{"a.c/x"}, []string{"true"}, "a.c build.sh link"},
		"below a link":      {[]string{"link/d/x"}, []string{"true"}, "a.c build.sh link"},
		"it makes its own":  {[]string{"build/app"}, []string{"sh", "-c", "mkdir build && cd build && cmake .. && make"}, "a.c build.sh link"},
		"mkdir itself":      {[]string{"out/d/f"}, []string{"mkdir", "-m", "755", "out"}, "a.c build.sh link"},
		"with those above":  {[]string{"build/out/app"}, []string{"sh", "-c", "[ -d build ] || mkdir -p build/out; cp a.c build/out/app"}, "a.c build.sh link"},
		"by a variable":     {[]string{"dist/app.tar"}, []string{"sh", "-c", "cp -r src $OUT"}, "a.c build.sh link"},
		"copies a file":     {[]string{"dist/a.c"}, []string{"sh", "-c", "cp a.c dist/a.c"}, "a.c build.sh dist link"},
		"it copies":         {[]string{"out/a.c"}, []string{"sh", "-c", "cp -r src out"}, "a.c build.sh link"},
		"it copies into it": {[]string{"out/a.c"}, []string{"sh", "-c", "cp a.c out/"}, "a.c build.sh link out"},
		"python does":       {[]string{"dist/x"}, []string{"python3", "-c", `import os; os.mkdir("dist")`}, "a.c build.sh link"},
		"python, by a path": {[]string{"dist/x"}, []string{"python3", "-c", `from pathlib import Path; Path('dist').mkdir()`}, "a.c build.sh link"},
		"python, deep":      {[]string{"dist/x"}, []string{"python3", "-c", `import os; os.makedirs("dist/y", exist_ok=True)`}, "a.c build.sh link"},
		"a script's script": {[]string{"dist/x"}, []string{"sh", "all.sh"}, "a.c build.sh link"},
		"a script does":     {[]string{"dist/x"}, []string{"sh", "build.sh"}, "a.c build.sh link"},
		"one of two":        {[]string{"dist/x", "lib/y"}, []string{"./build.sh"}, "a.c build.sh lib link"},
	} {
		t.Run(name, func(t *testing.T) {
			o := &Inputs{Dir: t.TempDir(), Action: &reapi.Action{Outputs: c.outputs, Argv: c.argv}}
			if err := os.WriteFile(filepath.Join(o.Dir, "build.sh"), []byte("#!/bin/sh\nset -e\n\tmkdir 'dist'\n"), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(o.Dir, "all.sh"), []byte("exec ./build.sh\n"), 0o755); err != nil {
				t.Fatal(err)
			}
			entries := []tree.Entry{{Path: "a.c", Type: tree.File, Digest: cas.Empty}, {Path: "build.sh", Type: tree.File, Digest: cas.Empty}, {Path: "link", Type: tree.Symlink, Target: "x"}}
			var got []string
			all, _ := o.addOutputDirs(slices.Clone(entries))
			for _, e := range all {
				got = append(got, e.Path)
			}
			if joined := strings.Join(got, " "); joined != c.want {
				t.Errorf("uploaded are %s\nwant %s", joined, c.want)
			}
			if err := tree.CheckEntries(all, tree.Limits{}); err != nil {
				t.Error(err)
			}
		})
	}
}
