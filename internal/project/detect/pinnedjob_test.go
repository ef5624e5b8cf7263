//go:build linux

package detect_test

import (
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"gavel/internal/deps/fetch"
	"gavel/internal/deps/python"
	"gavel/internal/project/detect"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/packageregistry"
)

// pinnedProject has a backend of its own, which needs a plug-in for the version. Its test must see no package of the machine.
var pinnedProject = map[string]string{
	"pyproject.toml": "[build-system]\nrequires = ['hatch-vcs>=99']\nbuild-backend = 'backend'\nbackend-path = ['.']\n[project]\nname = 'app'\ndependencies = ['tiny']\n",
	"backend.py": `import os, zipfile, hatch_vcs
assert hatch_vcs.VERSION == "99.0"
def build_wheel(directory, config_settings=None, metadata_directory=None):
    version = os.environ["SETUPTOOLS_SCM_PRETEND_VERSION"]
    name, info = f"app-{version}-py3-none-any.whl", f"app-{version}.dist-info/"
    with zipfile.ZipFile(os.path.join(directory, name), "w") as z:
        z.writestr(info + "METADATA", f"Metadata-Version: 2.1\nName: app\nVersion: {version}\n")
        z.writestr(info + "WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        z.writestr(info + "RECORD", "")
    return name
`,
	"test_a.py": `import importlib.metadata, unittest
import tiny
class T(unittest.TestCase):
    def test_versions(self):
        self.assertEqual({d.name: d.version for d in importlib.metadata.distributions()}, {"app": "1.2.3", "tiny": "1.0"})
`,
}

func TestTheTestsJobRunsWithOnlyItsPinnedPackages(t *testing.T) {
	machineneeds.Root(t)
	machineneeds.Programs(t, "/usr/bin/python3", "/usr/bin/pip3")
	pure := []string{"py3-none-any"}
	index, err := packageregistry.NewPyPI(packageregistry.PyPIProject{Name: "hatch-vcs", Version: "99.0", Wheels: pure}, packageregistry.PyPIProject{Name: "tiny", Version: "1.0", Wheels: pure})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(index)
	defer server.Close()
	for name, value := range index.PipSettings(server.URL) {
		t.Setenv(name, value)
	}
	t.Setenv("PIP_NO_CACHE_DIR", "1")
	dir := t.TempDir()
	files.Write(t, dir, pinnedProject)
	p, err := detect.Look(dir)
	if err != nil {
		t.Fatal(err)
	}
	if lacking := p.Provide(p.MachinePython(t.Context()), true); !slices.Equal(lacking, []string{"hatch-vcs>=99", "tiny"}) {
		t.Fatalf("the machine lacks %q", lacking)
	}
	all, err := detect.FindPins(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, pins := range all {
		text, err := python.Pin(t.Context(), fetch.New(t.TempDir()), detect.Interpreter(), pins.Requirements, false)
		if err != nil {
			t.Fatal(err)
		}
		files.Write(t, dir, map[string]string{pins.File: string(text)})
	}
	shell(t, dir, strings.ReplaceAll(p.Test.Command[2], "/tmp/", t.TempDir()+"/"), []string{"GAVEL_GIT_DESCRIBE=v1.2.3"})
}
