//go:build linux

package detect_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"gavel/internal/project/detect"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
)

const cmakeHead = "cmake_minimum_required(VERSION 3.16)\nproject(app NONE)\ninstall(FILES CMakeLists.txt DESTINATION share)\noption(ENABLE_TESTS \"\" OFF)\nenable_testing()\n"

// runners are projects with one test, which is called sums. It passes as long as `file` says "1 + 1". If that file has the
// text `empty`, the project has no test.
var runners = map[string]struct {
	files       map[string]string
	file, empty string
	slow        bool
}{
	"Go": {map[string]string{
		"go.mod": "module example.org/app\n", "app.go": "package app\n",
		"app_test.go": "package app\n\nimport \"testing\"\n\nfunc Test_sums(t *testing.T) {\n\tif 1 + 1 != 2 {\n\t\tt.Fail()\n\t}\n}\n",
	}, "app_test.go", "package app\n", true},
	"Cargo": {map[string]string{
		"Cargo.toml": "[package]\nname = 'app'\nversion = '1.0.0'\n", "src/lib.rs": "#[test]\nfn sums() { assert_eq!(1 + 1, 2) }\n",
	}, "src/lib.rs", "", true},
	"npm": {map[string]string{
		"package.json": `{"name": "app", "version": "1.0.0", "scripts": {"test": "node --test"}}`,
		"test/a.js":    "require('node:test')('sums', () => require('node:assert').equal(1 + 1, 2))\n",
	}, "test/a.js", "", true},
	"a member of an npm workspace": {map[string]string{
		"package.json": `{"private": true, "workspaces": ["a", "b"]}`,
		"package-lock.json": `{"lockfileVersion": 3, "packages": {"": {"workspaces": ["a", "b"]}, "a": {}, "b": {},
			"node_modules/a": {"resolved": "a", "link": true}, "node_modules/b": {"resolved": "b", "link": true}}}`,
		"a/package.json": `{"name": "a", "scripts": {"test": "node --test"}}`,
		"a/test/a.js":    "require('node:test')('sums', () => require('node:assert').equal(1 + 1, 2))\n",
		"b/package.json": `{"name": "b", "scripts": {"test": "node -e 0"}}`,
	}, "a/test/a.js", "", true},
	"unittest": {map[string]string{
		"setup.py":        "import setuptools\nsetuptools.setup(name='app', version='1', package_dir={'': 'src'}, py_modules=['app'])\n",
		"src/app.py":      "two = 2\n",
		"tests/test_a.py": "import unittest\nimport app\nclass T(unittest.TestCase):\n    def test_sums(self): self.assertEqual(1 + 1, app.two)\n",
	}, "tests/test_a.py", "", true},
	"pytest": {map[string]string{
		"setup.py": "import setuptools\nsetuptools.setup(name='app', version='1', py_modules=[])\n", "tests.py": "def test_sums(): assert 1 + 1 == 2\n",
	}, "tests.py", "", true},
	"CMake": {map[string]string{
		"CMakeLists.txt": cmakeHead + "if(ENABLE_TESTS)\nadd_test(NAME sums COMMAND expr 1 + 1 = 2)\nendif()\n",
	}, "CMakeLists.txt", cmakeHead, false},
	"CMake with assert": {map[string]string{
		"CMakeLists.txt": "cmake_minimum_required(VERSION 3.16)\nproject(app C)\nadd_executable(app a.c)\ninclude(CTest)\ninclude(tests.cmake OPTIONAL)\n",
		"a.c":            "#include <assert.h>\nint main(void) { assert(SUM == 2); }\n",
		"tests.cmake":    "target_compile_definitions(app PRIVATE \"SUM=1 + 1\")\nadd_test(sums app)\n",
	}, "tests.cmake", "target_compile_definitions(app PRIVATE SUM=2)\n", true},
	"Meson": {map[string]string{
		"meson.build":       "project('app')\ninstall_data('meson.build')\nif get_option('tests')\nsubdir('t')\nendif\n",
		"meson_options.txt": "option('tests', type: 'boolean', value: false)\n",
		"t/meson.build":     "test('sums', find_program('expr'), args: '1 + 1 = 2'.split())\n",
	}, "t/meson.build", "\n", true},
	"Automake": {map[string]string{
		"configure.ac": "AC_INIT([app], [1])\nAM_INIT_AUTOMAKE([foreign])\nAC_CONFIG_FILES([Makefile])\nAC_OUTPUT\n",
		"Makefile.am":  "TESTS = sums\nLOG_COMPILER = sh\nsums:\n\techo 'expr 1 + 1 = 2' >$@\n",
	}, "Makefile.am", "", true},
	"make beside a directory test": {map[string]string{
		"Makefile": "app:\n\ttouch app\ntest: sums\ninclude test/rules.mk\n", "test/rules.mk": "sums:\n\texpr 1 + 1 = 2\n",
	}, "test/rules.mk", "sums:\n", false},
	"build.sh": {map[string]string{
		"build.sh": "echo >app\n", "test.sh": "#!/bin/sh -e\n/usr/bin/python3 -m unittest\necho done\n",
		"test_a.py": "import unittest\nclass T(unittest.TestCase):\n    def test_sums(self): self.assertEqual(1 + 1, 2)\n",
	}, "test_a.py", "", false},
	"Bazel": {map[string]string{
		"WORKSPACE": "", "sums.sh": "#!/bin/sh\nexpr \"$@\"\n", "BUILD": "sh_test(name = 'sums', srcs = ['sums.sh'], args = '1 + 1 = 2'.split(' '))\n",
	}, "BUILD", "filegroup(name = 'none')\n", true},
}

// The job test of gavel init passed with the real tools although no test had run, because most runners succeed then.
func TestTheTestsJobPassesOnlyIfATestHasPassed(t *testing.T) {
	machineneeds.Root(t)
	machineneeds.Programs(t, "/usr/bin/cargo", "/usr/bin/npm", "/usr/bin/cmake", "/usr/bin/pytest-3")
	for name, c := range runners {
		t.Run(name, func(t *testing.T) {
			if c.slow {
				longtest.Long(t)
			}
			source := t.TempDir()
			files.Write(t, source, c.files)
			p, err := detect.Look(source)
			if err != nil || p.Test == nil {
				t.Fatalf("found %+v, %v; want a project with tests", p, err)
			}
			honest := c.files[c.file]
			if said, err := runTests(t, p.Test, c.files, c.file, honest); err != nil {
				t.Errorf("an honest test: %v\n%s", err, said)
			}
			if said, err := runTests(t, p.Test, c.files, c.file, strings.Replace(honest, "1 + 1", "1 + 2", 1)); err == nil || !strings.Contains(said, "sums") {
				t.Errorf("a broken test: %v\n%s", err, said)
			}
			if said, err := runTests(t, p.Test, c.files, c.file, c.empty); err == nil || !strings.Contains(strings.ToLower(said), "no test") {
				t.Errorf("no test: %v\n%s", err, said)
			}
		})
	}
}

// runTests runs a Test in a new copy of a project, in which one file has another text. Without a text that file is
// left out, if it is a source of Node. runTests checks that a success leaves the reports.
func runTests(t *testing.T, test *detect.Test, all map[string]string, file, text string) (string, error) {
	dir, temp := t.TempDir(), t.TempDir()
	for name, content := range all {
		if name == file {
			content = text
		}
		if content == "" && filepath.Ext(name) == ".js" { // Node counts an empty file as a test
			continue
		}
		files.Write(t, dir, map[string]string{name: content})
		if err := os.Chmod(filepath.Join(dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	c := command(t, dir, strings.ReplaceAll(test.Command[2], "/tmp/", temp+"/"), []string{"TMPDIR=" + temp})
	c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET} // a job has no network
	out, err := c.CombinedOutput()
	if out, err := exec.Command("chmod", "-R", "u+w", temp).CombinedOutput(); err != nil { // Bazel protects its outputs
		t.Errorf("%v: %s", err, out)
	}
	for _, report := range test.Reports {
		if _, missing := os.Stat(filepath.Join(dir, report)); err == nil && missing != nil {
			t.Error(missing)
		}
	}
	return string(out), err
}
