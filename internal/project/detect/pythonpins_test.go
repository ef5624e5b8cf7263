package detect

import (
	"fmt"

	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/internal/deps/python"
	"gavel/internal/testkit/files"
)

func lookAt(t *testing.T, all map[string]string) (dir string, p *Project) {
	t.Helper()
	dir = t.TempDir()
	files.Write(t, dir, all)
	p, err := Look(dir)
	if err != nil {
		t.Fatal(err)
	}
	return dir, p
}

func buildSystem(requires, backend string) string {
	return fmt.Sprintf("[build-system]\nrequires = [%s]\nbuild-backend = %q\n", requires, backend)
}

// gavel init said that the machine has everything, although the build needed a plug-in or a newer backend.
func TestProvideNamesWhatTheMachineLacks(t *testing.T) {
	machine := python.Environment{Minor: 11, Versions: map[string]string{"setuptools": "66.1.1", "wheel": "0.38.4", "flit-core": "3.8.0", "pluggy": "1.0.0+repack"}}
	const setuptools = "setuptools.build_meta"
	for settings, want := range map[string]string{
		buildSystem(`"SetupTools >= 61", "pluggy==1.0.0"`, setuptools):                                        "",
		buildSystem(`"setuptools>=77"`, setuptools):                                                           "setuptools>=77",
		buildSystem(`"setuptools<60"`, setuptools):                                                            "setuptools<60",
		buildSystem(`"setuptools", "Some_Plugin>=2"`, setuptools):                                             "some-plugin>=2",
		buildSystem(`"setuptools", "pluggy[testing]"`, setuptools):                                            "pluggy",
		buildSystem(`"setuptools", "a; python_version < '3.11'", "b; os_name == 'posix'"`, setuptools):        "b",
		buildSystem(`"setuptools", "c; sys_platform == 'win32'", "--index-url=x"`, setuptools):                "",
		buildSystem(`"setuptools"`, setuptools) + "[project]\nlicense = 'MIT'":                                "setuptools>=77",
		buildSystem(`"flit_core<4"`, "flit_core.buildapi") + "[project]\nlicense-files = ['LICENSE']":         "flit-core>=3.11",
		buildSystem(`"hatchling", "hatch-vcs"`, "hatchling.build") + "[project]\ndependencies = ['requests']": "hatch-vcs hatchling",
	} {
		_, p := lookAt(t, map[string]string{"pyproject.toml": settings})
		got := strings.Join(p.Provide(machine, true), " ")
		locked := slices.Contains(p.Submit(".", ""), "requirements-build.txt")
		if got != want || locked != (want != "") || strings.Contains(p.Release.Jobs[0].Script, "-r requirements-build.txt") != locked {
			t.Errorf("%s\nlacks %q, want %q, and runs\n%s", settings, got, want, p.Release.Jobs[0].Script)
		}
	}
}

func TestFindPinsReadsTheRequirementsOfTests(t *testing.T) {
	const head = "[project]\nname = 'app'\n"
	for name, c := range map[string]struct {
		files map[string]string
		want  string
	}{
		"extras and groups": {map[string]string{"pyproject.toml": head + `dependencies = ["a>=1"]
optional-dependencies = {fast = ["b"], docs = ["sphinx"]}
[dependency-groups]
test = ["App[fast]", "ruff", "pytest-cov", {include-group = "base"}]
base = ["c", {include-group = "test"}]`}, "a>=1|b|c|pytest"},
		"a group for all of development": {map[string]string{
			"pyproject.toml": head + "[dependency-groups]\ndev = ['sphinx', 'pytest>=8', 'pytest-httpbin', 'PyYAML<7']",
			"conftest.py":    "import yaml\nimport hypothesis\nimport stranger\n",
		}, "PyYAML<7|hypothesis|pytest|pytest-httpbin|pytest>=8"},
		"pytest's settings": {map[string]string{
			"pyproject.toml": head + "[tool.pytest.ini_options]\nminversion = '8.1'\naddopts = ['--cov', '-n', 'auto']\n[tool.other]\ntimeout = 3",
		}, "pytest-cov|pytest-xdist|pytest>=8.1"},
		"Poetry": {map[string]string{"pyproject.toml": head + `[tool.poetry.dependencies]
python = "^3.9"
a = "^0.2.3"
b = {version = "~1.2", python = "<3.11", extras = ["x"]}
c = {version = "*", optional = true}
[tool.poetry.group.test.dependencies]
d = "1.4"`}, "a>=0.2.3,<0.3|b[x]>=1.2,<1.3; python_version < '3.11'|d==1.4|pytest"},
		"setup.py": {map[string]string{
			"setup.py": "NEEDS = [\n  'a[x]>=1',  # it's needed\n]\nsetup(install_requires=NEEDS, extras_require={'tests': ['b'], 'docs': ['c']})",
		}, "a[x]>=1|b|pytest"},
		"setup.cfg and files": {map[string]string{
			"setup.cfg":             "[metadata]\n[options]\ninstall_requires =\n  a\n  b>1\nzip_safe = no\n",
			"requirements/test.txt": "-r base.txt\n-e .\nc  # why\n", "requirements/base.txt": "-r test.txt\n--index-url x\nd\n",
		}, "a|b>1|c|d|pytest"},
	} {
		c.files["test_a.py"] = "def test_a(): pass\n"
		dir, _ := lookAt(t, c.files)
		all, err := FindPins(dir)
		if err != nil || len(all) != 2 || strings.Join(slices.Sorted(slices.Values(all[1].Requirements)), "|") != c.want {
			t.Errorf("%s: %q, %v; want %s", name, all, err, c.want)
		}
	}
}

// A package of the same name on an index could be a stranger's.
func TestADependencyFromAPathIsNotPinned(t *testing.T) {
	for _, settings := range []string{
		"dependencies = ['lib @ file:///lib']", "dependencies = ['lib']\n[tool.uv.sources]\nlib = {workspace = true}", "[tool.poetry.dependencies]\nlib = {path = '../lib'}",
		"dependencies = ['lib']\n[tool.uv.sources]\nLib = {path = '../lib'}",
		"dependencies = ['lib.core']\n[tool.uv.sources]\n'lib.core' = {path = '../lib'}",
		"dependencies = ['lib']\n[tool.uv.sources]\nlib = [{index = 'own', marker = 'os_name == \"nt\"'}, {path = '../lib', marker = 'os_name != \"nt\"'}]",
		"dependencies = ['lib']\n[tool.poetry.dependencies]\nlib = {path = '../lib', develop = true}",
		"[tool.poetry.dependencies]\nlib = {file = '../lib.whl'}",
	} {
		dir, p := lookAt(t, map[string]string{"pyproject.toml": "[project]\n" + settings, "test_a.py": "def test_a(): pass\n"})
		if all, err := FindPins(dir); err != nil || len(all) != 1 || !strings.Contains(p.Untested, "they need lib") {
			t.Errorf("%s: %q, %v, %q", settings, all, err, p.Untested)
		}
	}
}

// The member's own file does not say that lib comes from the workspace, so it was pinned from an index.
func TestAMemberPinsNothingThatItsWorkspaceTakesFromAPath(t *testing.T) {
	for sources, refused := range map[string]bool{"lib = {workspace = true}": true, "other = {workspace = true}": false} {
		dir, _ := lookAt(t, map[string]string{
			"pyproject.toml":              "[project]\n[tool.uv.workspace]\nmembers = ['packages/*']\n[tool.uv.sources]\n" + sources,
			"packages/app/pyproject.toml": "[project]\ndependencies = ['lib']",
			"packages/app/test_a.py":      "def test_a(): pass\n",
		})
		all, err := FindPins(dir + "/packages/app")
		if refused != (err != nil) || refused && !strings.Contains(err.Error(), "takes lib from a path") {
			t.Errorf("%s: %q, %v", sources, all, err)
		}
	}
}

// A pinned job does not see the machine's packages. Yet a new requirement counted as met if the machine had it.
func TestAPinnedJobLacksANewRequirementThatTheMachineHas(t *testing.T) {
	_, p := lookAt(t, map[string]string{
		"pyproject.toml":         buildSystem(`"hatchling", "hatch-vcs"`, "hatchling.build"),
		"requirements-build.txt": python.PinnedBy + "\nhatchling==1.27.0 --hash=sha256:00\n",
	})
	machine := python.Environment{Minor: 11, Versions: map[string]string{"hatch-vcs": "0.4.0"}}
	if got := p.Provide(machine, false); !slices.Equal(got, []string{"hatch-vcs"}) {
		t.Errorf("the build lacks %q, want hatch-vcs", got)
	}
}

func TestJobsUseTheFilesThatFindPinsNames(t *testing.T) {
	const own, hash = "pytest\n", " --hash=sha256:00\n"
	all := map[string]string{"pyproject.toml": buildSystem(`"hatchling>=1.27"`, "hatchling.build"), "requirements-test.txt": own, "test_a.py": "def test_a(): pass\n"}
	dir, before := lookAt(t, all)
	before.Provide(python.Environment{}, true)
	pins, err := FindPins(dir)
	if err != nil || len(pins) != 2 || !slices.Equal(before.Test.Locks, []string{"requirements-test-hashes.txt", "requirements-build.txt"}) {
		t.Fatalf("%q, %v, and the tests use %q", pins, err, before.Test.Locks)
	}
	for version, want := range map[string][]string{"1.27.0": nil, "1.26.0": {"hatchling>=1.27"}} {
		all[pins[0].File] = python.PinnedBy + "\nhatchling==" + version + hash
		all[pins[1].File] = python.PinnedBy + "\npytest==8.0" + hash
		dir, after := lookAt(t, all)
		if got := after.Provide(python.Environment{}, true); !slices.Equal(got, want) || !slices.Equal(after.Test.Command, before.Test.Command) {
			t.Errorf("with hatchling %s it lacks %q, and runs %q", version, got, after.Test.Command)
		}
		if again, err := FindPins(dir); err != nil || fmt.Sprint(again) != fmt.Sprint(pins) {
			t.Errorf("a second time it pins %q, %v", again, err)
		}
	}
}

// A new setuptools refused a valid classifier, because it found the machine's old list of classifiers.
func TestPinnedJobsDoNotSeeTheMachinesPackages(t *testing.T) {
	for machine, sees := range map[string]bool{"66.1": false, "78.1": true} {
		_, p := lookAt(t, map[string]string{"pyproject.toml": buildSystem(`"setuptools>=77"`, "setuptools.build_meta"), "test_a.py": "def test_a(): pass\n"})
		p.Provide(python.Environment{Versions: map[string]string{"setuptools": machine, "pytest": "7.2"}}, true)
		if script := p.Test.Command[2]; strings.Contains(script, "--system-site-packages") != sees || strings.Contains(script, "pip --python "+toolsDir+" wheel") == sees {
			t.Errorf("with setuptools %s the tests run\n%s", machine, script)
		}
	}
}

// A job has no history, so hatch-vcs ended in a traceback.
func TestABackendGetsTheVersionOfTheTag(t *testing.T) {
	script := lines(append(versionLines([]string{"hatchling", "Hatch_VCS>=0.3"}), "echo $"+scmVariable)...)
	for described, want := range map[string]string{
		"v1.2.0": "1.2.0", "1.2": "1.2", "v3": "3", "lib/v1.2.0": "1.2.0", "lib@1.2.0": "1.2.0", "py3-lib-1.2.0-rc1": "1.2.0-rc1", "v2.0.post1": "2.0.post1",
		"v1.2.0-3-gabc1234": "1.2.0+3.gabc1234", "abc1234": "0.0.0", "2.1.x-60-g6729718": "0.0.0", "": "0.0.0",
	} {
		c := exec.CommandContext(t.Context(), "sh", "-ec", script)
		c.Env = append(c.Environ(), "GAVEL_GIT_DESCRIBE="+described)
		if out, err := c.CombinedOutput(); err != nil || string(out) != want+"\n" {
			t.Errorf("%q gives %q, %v; want %s", described, out, err, want)
		}
	}
}

func TestPinsDoNotPassOverTheProjectsOwnIndex(t *testing.T) {
	const project = "[project]\nname = \"x\"\nversion = \"1\"\n"
	t.Setenv("PIP_CONFIG_FILE", os.DevNull)
	for name, content := range map[string]map[string]string{
		"pip":    {"requirements.txt": "--index-url https://${USER}:secret@own.example/simple/\nacme\n"},
		"uv":     {"pyproject.toml": project + "[[tool.uv.index]]\nurl = \"https://own.example/simple\"\n"},
		"Poetry": {"pyproject.toml": project + "[[tool.poetry.source]]\nurl = \"https://own.example/simple\"\n"},
	} {
		dir := t.TempDir()
		files.Write(t, dir, content)
		all, err := FindPins(dir)
		if err != nil || len(all) == 0 {
			t.Fatalf("%s: %v, %v", name, all, err)
		}
		t.Setenv("PIP_INDEX_URL", "https://other.example/simple")
		if err := python.CheckIndexes(all[0].Indexes); err == nil || !strings.Contains(err.Error(), `"https://own.example/simple"`) {
			t.Errorf("%s, with another index: %v", name, err)
		}
		t.Setenv("PIP_INDEX_URL", "https://me@own.example/simple")
		if err := python.CheckIndexes(all[0].Indexes); err != nil {
			t.Errorf("%s, with its index: %v", name, err)
		}
	}
}

// Indexes were compared by their ends, so "-f ." matched every index, and "-i ./simple" matched the default one.
func TestPinsDoNotPassOverTheProjectsOwnDirectory(t *testing.T) {
	const project = "[project]\nname = \"x\"\nversion = \"1\"\n"
	t.Setenv("PIP_CONFIG_FILE", os.DevNull)
	for place, content := range map[string]map[string]string{
		".":          {"requirements.txt": "-f .\nacme\n"},
		"simple":     {"requirements.txt": "-i ./simple\nacme\n"},
		"more/files": {"requirements.txt": "-r more/a.txt\nacme\n", "more/a.txt": "-f files\n", "more/files/": ""},
		"top":        {"requirements.txt": "-r more/a.txt\nacme\n", "more/a.txt": "-f top\n", "top/": ""},
		"wheels":     {"pyproject.toml": project + "[tool.uv]\nfind-links = [\"wheels\"]\n"},
	} {
		dir := t.TempDir()
		files.Write(t, dir, content)
		all, err := FindPins(dir)
		if err != nil || len(all) == 0 {
			t.Fatalf("%s: %v, %v", place, all, err)
		}
		own := filepath.Join(dir, place)
		for links, passes := range map[string]bool{"": false, "/other/" + place: false, own: true, "file://" + own + "/": true} {
			t.Setenv("PIP_FIND_LINKS", links)
			if err := python.CheckIndexes(all[0].Indexes); (err == nil) != passes {
				t.Errorf("%s, with PIP_FIND_LINKS=%s: %v", place, links, err)
			}
		}
	}
}
