//go:build linux

package python

import (
	"maps"
	"strings"
	"testing"

	"gavel/internal/testkit/files"
	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/packageregistry"
)

// interpreter is the Python that builds get. It has pip.
const interpreter = "/usr/bin/python3"

func TestPinWritesALockFileWithAllThatIsNeeded(t *testing.T) {
	machineneeds.Programs(t, "/usr/bin/python3", "/usr/bin/pip3")
	t.Setenv("PIP_NO_CACHE_DIR", "1")
	pure := []string{"py3-none-any"}
	r, _ := index(t, nil,
		packageregistry.PyPIProject{Name: "Plug.In", Version: "2.0", Wheels: pure, Needs: []string{"backend<3", `absent; sys_platform == "win32"`}},
		packageregistry.PyPIProject{Name: "backend", Version: "2.5", Wheels: []string{"py3-none-any", "cp311-cp311-win_amd64"}},
		packageregistry.PyPIProject{Name: "backend", Version: "3.0", Wheels: pure},
	)
	text, err := Pin(t.Context(), client(t), interpreter, []string{"plug_in>=2", "absent; python_version < '3'"}, false)
	if err != nil {
		t.Fatal(err)
	}
	words := func(text string) map[string]bool {
		all := map[string]bool{}
		for word := range strings.FieldsSeq(text) {
			all[word] = true
		}
		return all
	}
	head, body, _ := strings.Cut(string(text), "\n")
	if !maps.Equal(words(body), words(r.Locked("backend", "2.5")+r.Locked("plug-in", "2.0"))) || madeFor(head) != only(Installed(t.Context(), interpreter).Minor) {
		t.Errorf("it wrote\n%s", text)
	}
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"r.txt": string(text)})
	if wanted, err := Read(t.Context(), client(t), dir, []string{"r.txt"}, "/deps"); err != nil || len(wanted.Files) != 2 {
		t.Errorf("a build gets %+v, %v", wanted, err)
	}
}

func TestPinNamesARequirementThatNoIndexHas(t *testing.T) {
	machineneeds.Programs(t, "/usr/bin/python3", "/usr/bin/pip3")
	t.Setenv("PIP_NO_CACHE_DIR", "1")
	index(t, nil, projects()...)
	if _, err := Pin(t.Context(), client(t), interpreter, []string{"pure>=7"}, false); err == nil || !strings.Contains(err.Error(), "pure>=7") {
		t.Errorf("the error is %v", err)
	}
}

// A package that only the user has is not there in a build.
func TestInstalledLeavesOutTheUsersPackages(t *testing.T) {
	machineneeds.Programs(t, "/usr/bin/python3", "/usr/bin/pip3")
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"mine-1.dist-info/METADATA": "Name: mine\nVersion: 1\n"})
	t.Setenv("PYTHONPATH", dir)
	if e := Installed(t.Context(), interpreter); e.Versions["mine"] != "" || e.Versions["pip"] == "" {
		t.Errorf("builds would have %v", e.Versions)
	}
}
