//go:build linux

package python

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/files"
	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/packageregistry"
)

// pip installs a project of many kinds of packages with what Read gives, and nothing else.
func TestPipInstallsWithoutNetwork(t *testing.T) {
	machineneeds.Root(t)
	machineneeds.Programs(t, "python3", "pip3")
	out, err := exec.Command("python3", "-c", "import sys; print(sys.executable, '%d%d' % sys.version_info[:2])").Output()
	program, version, ok := strings.Cut(strings.TrimSpace(string(out)), " ")
	if err != nil || !ok {
		t.Fatalf("python3: %q, %v", out, err)
	}
	path := os.Getenv("PATH")
	tag := "cp" + version + "-cp" + version
	linux := "-manylinux_2_17_" + string(thisMachine) + ".manylinux2014_" + string(thisMachine)
	r, url := index(t, func(r *packageregistry.PyPI) { r.User, r.Password = "ada", "secret" },
		packageregistry.PyPIProject{Name: "Web.App", Version: "2.1", Wheels: []string{"py3-none-any"}, Source: packageregistry.SelfBuilding, Needs: []string{"templates>=1", `speedups; extra == "fast"`}},
		packageregistry.PyPIProject{Name: "templates", Version: "1.4.post1", Wheels: []string{"py2.py3-none-any"}, Needs: []string{"escape_html"}},
		packageregistry.PyPIProject{Name: "escape_html", Version: "3.0", Wheels: []string{tag + linux, tag + "-musllinux_1_2_" + string(thisMachine), tag + "-win_amd64", "cp36-cp36m" + linux}, Source: packageregistry.Setuptools},
		packageregistry.PyPIProject{Name: "speedups", Version: "0.9", Wheels: []string{"cp37-abi3" + linux, "cp37-abi3-macosx_11_0_arm64"}},
		packageregistry.PyPIProject{Name: "learning", Version: "2.1.0+cpu", Wheels: []string{tag + "-linux_" + string(thisMachine)}},
		packageregistry.PyPIProject{Name: "old-archive", Version: "0.3", Source: packageregistry.SelfBuilding},
		packageregistry.PyPIProject{Name: "taken-back", Version: "1!1.0", Wheels: []string{"py3-none-any"}, Yanked: "it is broken", RequiresPython: ">=3.6"},
		packageregistry.PyPIProject{Name: "model", Version: "3.7.1", Wheels: []string{"py3-none-any"}},
		packageregistry.PyPIProject{Name: "pywin32", Version: "306", Wheels: []string{tag + "-win_amd64"}},
	)
	t.Setenv("PATH", path)
	const address = "/files/model-3.7.1-py3-none-any.whl"
	_, hashes, _ := strings.Cut(r.Locked("model", "3.7.1"), " ")
	lock := "--index-url " + url + "/simple/\n" + strings.Replace(r.Locked("Web.App", "2.1"), "Web.App", "Web.App[fast]", 1) +
		strings.Replace(r.Locked("pywin32", "306"), "==306", `==306 ; sys_platform == "win32"`, 1) + "model @ " + url + address + " " + hashes
	for _, p := range [][2]string{{"templates", "1.4.post1"}, {"escape-html", "3.0"}, {"speedups", "0.9"}, {"learning", "2.1.0+cpu"}, {"old-archive", "0.3"}, {"taken-back", "1!1.0"}} {
		lock += r.Locked(p[0], p[1])
	}
	build := t.TempDir()
	src, deps := filepath.Join(build, "src"), filepath.Join(build, "deps")
	files.Write(t, src, map[string]string{"requirements.txt": lock})
	web := client(t)
	w, err := Read(t.Context(), web, src, []string{"requirements.txt"}, deps)
	if err != nil {
		t.Fatal(err)
	}
	got, err := web.Fetch(t.Context(), w.Files, nil)
	if err != nil {
		t.Fatal(err)
	}
	written, err := w.Index(got)
	if err != nil {
		t.Fatal(err)
	}
	maps.Copy(written, w.Written)
	packages := map[string]string{}
	for name, content := range written {
		packages[name] = string(content)
	}
	for _, g := range got {
		packages[g.Place] = string(r.File(g.Name))
	}
	files.Write(t, deps, packages)

	env := []string{"PATH=/usr/bin:/bin:/usr/sbin:/sbin", "HOME=" + t.TempDir()}
	for _, name := range slices.Sorted(maps.Keys(w.Env)) {
		env = append(env, name+"="+w.Env[name])
	}
	run := func(args ...string) string {
		t.Helper()
		c := exec.Command("unshare", append([]string{"-n", program}, args...)...)
		c.Dir, c.Env = src, env
		said, err := c.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, said)
		}
		return string(said)
	}
	run("-m", "pip", "install", "--require-hashes", "--target", "out", "-r", "requirements.txt")
	env = append(env, "PYTHONPATH=out")
	const modules = "web_app, templates, escape_html, speedups, learning, old_archive, taken_back, model"
	want := strings.Join([]string{"py3-none-any", "py2.py3-none-any", tag + linux, "cp37-abi3" + linux, tag + "-linux_" + string(thisMachine), "source", "py3-none-any", "py3-none-any"}, " ")
	if said := strings.TrimSpace(run("-c", "import "+modules+"; print(*[m.FILE for m in ("+modules+")])")); said != want {
		t.Errorf("installed from\n%s, want\n%s", said, want)
	}
}
