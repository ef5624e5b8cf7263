package detect_test

import (
	"fmt"
	"strings"
	"testing"

	"gavel/internal/project/detect"
	"gavel/internal/project/jobfile"
	"gavel/internal/testkit/files"
)

// saysOfParts returns the job file of a repository, the jobs of its release, and what is left out.
func saysOfParts(dir string) string {
	repo, err := detect.LookAll(dir)
	if err != nil {
		return fmt.Sprintf("error: %v\n", err)
	}
	var out strings.Builder
	var all []*jobfile.Draft
	for _, p := range repo.Parts {
		p.OmitNeedlessBuild()
		jobs, released := detect.DraftJobs(p, "")
		all = append(all, jobs...)
		fmt.Fprintf(&out, "part: %s; released: %v; not used: %v\n", p.File, released, p.Others)
	}
	for _, line := range repo.Omissions() {
		fmt.Fprintln(&out, line)
	}
	text, err := jobfile.Write(all...)
	_, jobs, _ := strings.Cut(string(text), "\n")
	return fmt.Sprintf("%sversion %q, error %v\n%s", &out, repo.Version, err, strings.ReplaceAll(jobs, "\n\n", "\n")[1:])
}

func TestPartsBeyondTheLimitAreNamed(t *testing.T) {
	dir := t.TempDir()
	for i := 10; i < 32; i++ {
		files.Write(t, dir, map[string]string{fmt.Sprint("p", i, "/build.sh"): "echo >app\n"})
	}
	repo, err := detect.LookAll(dir)
	if err != nil || len(repo.Parts) != 20 || fmt.Sprint(repo.Omissions()) != "[left out p30, p31: init takes at most 20 parts]" {
		t.Errorf("%+v, %v", repo, err)
	}
}

func TestNoTestsAreDroppedWithoutAWord(t *testing.T) {
	const tested = "app:\n\tcp a app\ntest:\n\tsh t/run.sh\n"
	const cmake = "project(x C)\nadd_executable(app a.c)\nenable_testing()\nadd_test(NAME t COMMAND app)\n"
	const crate = "[package]\nname = \"x\"\nversion = \"1.0.0\"\n"
	const unnamed = ": the build above does not name it"
	for name, c := range map[string]struct {
		files       map[string]string
		says, never string
	}{
		"a top that enters another directory": {
			map[string]string{"Makefile": tested + "install:\n\tcd $(DESTDIR) && ls\n", "helper/build.sh": "echo >tool\n", "tool/go.mod": "module x\n", "tool/m.go": "package main"}, "part: Makefile", "it calls",
		},
		"a top that calls a part, and has tests": {map[string]string{"Makefile": tested + "lib:\n\tcd go && true\n", "go/go.mod": "module x\n", "go/m.go": "package main"}, "part: Makefile", "it calls"},
		"a top that calls a part and a Makefile": {
			map[string]string{"Makefile": "test:\n\tcd go && go test\n\tmake -C c test\n", "c/Makefile": tested, "go/go.mod": "module x\n", "go/m.go": "package main"}, "part: Makefile", "it calls",
		},
		"tests without a build system":  {map[string]string{"c/Makefile": tested, "py/tests.py": "", "lua/tests/a.lua": "", "art/a.svg": ""}, "left out lua, py: tests, but no file", " art"},
		"a Makefile that nobody calls":  {map[string]string{"Makefile": tested, "lib/Makefile": tested}, "lib/Makefile" + unnamed, "it calls"},
		"a Makefile that the top calls": {map[string]string{"Makefile": tested + "\tmake -C lib test\n", "lib/Makefile": tested}, "part: Makefile", "left out"},
		"a second project of CMake":     {map[string]string{"CMakeLists.txt": cmake, "two/CMakeLists.txt": cmake}, "two/CMakeLists.txt" + unnamed, "it calls"},
		"a crate that is no member": {
			map[string]string{"Cargo.toml": crate + "[workspace]\n", "src/main.rs": "fn main() {}", "sub/Cargo.toml": crate, "sub/src/lib.rs": "#[test]\nfn t() {}"}, "sub/Cargo.toml" + unnamed, "it calls",
		},
	} {
		dir := t.TempDir()
		files.Write(t, dir, c.files)
		if said := saysOfParts(dir); !strings.Contains(said, c.says) || strings.Contains(said, c.never) {
			t.Errorf("%s: want %q, and not %q:\n%s", name, c.says, c.never, said)
		}
	}
}

func TestTestsOfPlainNodeNeedNoLockFile(t *testing.T) {
	for test, want := range map[string]bool{`require("node:assert")`: true, `require('chalk/source')`: false} {
		dir := t.TempDir()
		files.Write(t, dir, map[string]string{
			"package.json":    `{"name": "a", "version": "1.0.0", "scripts": {"test": "node tests/all.js"}, "devDependencies": {"chalk": "4"}}`,
			"benchmarks/b.js": `require("chalk")`, "tests/all.js": test,
		})
		if p, err := detect.Look(dir); err != nil || (p.Test != nil) != want {
			t.Errorf("%s: %+v, %v", test, p, err)
		}
	}
}
