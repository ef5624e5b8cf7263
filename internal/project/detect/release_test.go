//go:build linux

package detect_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/internal/project/detect"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
)

const (
	mainOfC    = "#include <stdio.h>\nconst char *word(void);\nint main(void) { return puts(word()) < 0; }\n"
	libraryOfC = "const char *word(void) { return \"1.2.3\"; }\n"
)

// shipped are projects with the files that their releases must have. start unpacks the archive $0 and prints the version.
var shipped = map[string]struct {
	files map[string]string
	want  string
	start string
}{
	"Go": {map[string]string{
		"go.mod": "module example.org/app\n\ngo 1.22\n", "main.go": "package main\n\nvar version = \"dev\"\n\nfunc main() { print(version) }\n", "LICENSE": "free",
		".goreleaser.yml": "builds:\n  - {env: [CGO_ENABLED=0], goos: [linux, windows], goarch: [amd64]}\narchives:\n  - format_overrides: [{goos: windows, format: zip}]\n",
	}, "app_1.2.3_linux_amd64.tar.gz app_1.2.3_windows_amd64.zip", `tar -xf "$0" app LICENSE && ./app`},
	"CMake": {map[string]string{
		"main.c": mainOfC, "lib.c": libraryOfC,
		"CMakeLists.txt": "cmake_minimum_required(VERSION 3.14)\nproject(app VERSION 1.2.3 LANGUAGES C)\nadd_library(words SHARED lib.c)\nadd_executable(app main.c)\n" +
			"target_link_libraries(app words)\ninstall(TARGETS app words)\nset(CPACK_SOURCE_IGNORE_FILES /[.]git/ /dist/)\ninclude(CPack)\n",
	}, "app-1.2.3-linux-x86_64.tar.gz app-1.2.3-Source.tar.gz", `tar -xf "$0" && */usr/local/bin/app`},
	"Meson": {map[string]string{
		"main.c": mainOfC, "lib.c": libraryOfC,
		"meson.build": "project('app', 'c', version: '1.2.3')\nwords = library('words', 'lib.c', install: true)\nexecutable('app', 'main.c', link_with: words, install: true)\n",
	}, "app-1.2.3-linux-x86_64.tar.gz app-1.2.3.tar.gz", `tar -xf "$0" && */usr/local/bin/app`},
	"Automake": {map[string]string{
		"main.c": mainOfC, "lib.c": libraryOfC, "Makefile.am": "bin_PROGRAMS = app\napp_SOURCES = main.c lib.c\n",
		"configure.ac": "AC_INIT([app], [1.2.3])\nAM_INIT_AUTOMAKE([foreign])\nAC_PROG_CC\nAC_CONFIG_FILES([Makefile])\nAC_OUTPUT\n",
	}, "app-1.2.3-linux-x86_64.tar.gz app-1.2.3.tar.gz", `tar -xf "$0" && */usr/local/bin/app`},
	"Python": {map[string]string{
		"app.py": "print('1.2.3')\n", "setup.py": "import setuptools\nsetuptools.setup(name='app', version='1.2.3', py_modules=['app'])\n",
	}, "app-1.2.3-py3-none-any.whl app-1.2.3.tar.gz", `PYTHONPATH="$0" python3 -m app`},
	"a Rust library": {map[string]string{
		"Cargo.toml": "[package]\nname = 'app'\nversion = '1.2.3'\n", "src/lib.rs": "",
	}, "app-1.2.3.crate", `tar -xf "$0" && ls | cut -d- -f2`},
}

// The jobs of a release work with the real tools. They make the files that such a project publishes, with the same bytes each time.
func TestReleaseJobsMakeWhatIsPublished(t *testing.T) {
	machineneeds.Programs(t, "cc", "meson", "automake", "/usr/bin/cargo", "/usr/bin/cmake", "/usr/bin/python3")
	for name, c := range shipped {
		t.Run(name, func(t *testing.T) {
			if name == "Automake" || name == "Meson" {
				longtest.Long(t)
			}
			t.Parallel()
			source, work := t.TempDir(), filepath.Join(t.TempDir(), "work")
			files.Write(t, source, c.files)
			for _, command := range []string{"init", "add .", "commit -m first", "tag v1.2.3"} {
				files.GitIn(t, source, strings.Fields(command)...)
			}
			p, err := detect.Look(source)
			if err != nil || p.Release == nil {
				t.Fatalf("found %+v, %v; want a project with a release", p, err)
			}
			first := release(t, p.Release, source, work)
			time.Sleep(time.Until(time.Now().Truncate(2 * time.Second).Add(2 * time.Second))) // a zip has every second second
			second := release(t, p.Release, source, work)
			want := strings.Fields(c.want)
			for _, name := range want {
				if first[name] == nil || !bytes.Equal(first[name], second[name]) {
					t.Errorf("%s is missing, or differs in a second build", name)
				}
			}
			if len(first) != len(want) {
				t.Errorf("the jobs make %d files, want %s", len(first), c.want)
			}
			archive := filepath.Join(t.TempDir(), want[0])
			files.Write(t, filepath.Dir(archive), map[string]string{want[0]: string(first[want[0]])})
			if said := strings.TrimSpace(shell(t, t.TempDir(), c.start, nil, archive)); said != "1.2.3" {
				t.Errorf("the released program says %q", said)
			}
		})
	}
}

// release runs the first combination of each job in a fresh clone at work, and returns the files by their names.
func release(t *testing.T, r *detect.Release, source, work string) map[string][]byte {
	made := map[string][]byte{}
	for _, j := range r.Jobs {
		shell(t, source, `rm -rf "$0" && mkdir -p "$0/tmp" && git clone -q . "$0/build"`, nil, work)
		var pairs []string
		for _, v := range j.Matrix {
			pairs = append(pairs, "{matrix."+v.Name+"}", v.Values[0])
		}
		fill := strings.NewReplacer(append(pairs, "/tmp/", work+"/tmp/")...).Replace
		env := []string{"GAVEL_GIT_DESCRIBE=v1.2.3", "SOURCE_DATE_EPOCH=1767323045"}
		for _, variable := range j.Env {
			env = append(env, fill(variable))
		}
		shell(t, filepath.Join(work, "build"), fill(j.Script), env)
		names, _ := filepath.Glob(filepath.Join(work, "build", fill(j.Outputs[0]), "*"))
		for _, name := range names {
			content, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			made[filepath.Base(name)] = content
		}
	}
	return made
}

// shell runs a script with the machine's own tools, as a build without an image does.
func shell(t *testing.T, dir, script string, env []string, args ...string) string {
	t.Helper()
	out, err := command(t, dir, script, env, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v of\n%s\n%s", err, script, out)
	}
	return string(out)
}

// command returns the command that shell runs.
func command(t *testing.T, dir, script string, env []string, args ...string) *exec.Cmd {
	c := exec.CommandContext(t.Context(), "sh", append([]string{"-ec", script}, args...)...)
	goDir := ""
	if program, err := exec.LookPath("go"); err == nil {
		goDir = filepath.Dir(program) + ":"
	}
	// A build is no child of make. Under make long these variables would make each inner make print its directory.
	inherited := slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return name == "MAKEFLAGS" || name == "MFLAGS" || name == "MAKELEVEL"
	})
	c.Dir, c.Env = dir, slices.Concat(inherited, env, []string{"PATH=" + goDir + "/usr/bin:/bin"})
	return c
}
