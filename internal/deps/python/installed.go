package python

import (
	"context"
	"encoding/json"
	"os/exec"
	"strings"

	"deps.dev/util/pypi"
	"deps.dev/util/semver"

	"gavel/internal/base/hostos"
)

// Environment describes the Python that a build gets. The zero value stands for an unknown version without packages.
type Environment struct {
	Minor    int               // of Python 3
	Versions map[string]string // by the packages' normalised names
}

// listInstalled prints an Environment. Builds see only the packages below /usr. Of two with one name, Python finds the first.
const listInstalled = `import importlib.metadata as m, json, sys
found = [d for d in m.distributions() if str(d.locate_file("")).startswith("/usr/") and d.metadata["Name"]]
print(json.dumps({"Minor": sys.version_info[1], "Versions": {d.metadata["Name"]: d.version for d in found[::-1]}}))`

// Installed returns what an interpreter of this machine offers to builds. If the interpreter fails, it offers nothing.
func Installed(ctx context.Context, interpreter string) Environment {
	out, err := exec.CommandContext(ctx, interpreter, "-I", "-c", listInstalled).Output()
	var listed Environment
	if err != nil || json.Unmarshal(out, &listed) != nil {
		return Environment{}
	}
	e := Environment{Minor: listed.Minor, Versions: map[string]string{}}
	for name, version := range listed.Versions {
		e.Versions[pypi.CanonPackageName(name)] = version
	}
	return e
}

// Applies reports whether a requirement's marker can be true in the environment.
func (e Environment) Applies(need pypi.Dependency) bool {
	among := every
	if e.Minor > 0 {
		among = only(e.Minor)
	}
	return mayApply(need, among, machineOf(hostos.WorkerArch()))
}

// mayApply reports whether a requirement's marker can be true for one of the versions of Python.
func mayApply(need pypi.Dependency, among pythons, on machine) bool {
	m, err := parseMarker(need.Environment, on)
	return err != nil || among.where(func(minor int) bool { return m(minor) != no }) != 0
}

// Meets reports whether a package satisfies a requirement. An empty version satisfies any. Since version 70.1, setuptools
// also satisfies a requirement for wheel.
func Meets(name, version string, need pypi.Dependency) bool {
	public, _, _ := strings.Cut(version, "+")
	within := func(constraint string) bool {
		limit, err := semver.PyPI.ParseConstraint(constraint)
		return constraint == "" || err != nil || version == "" || limit.Match(version) || limit.Match(public)
	}
	if need.Name == wheelPackage && name == "setuptools" && within(">=70.1") && version != "" {
		return true
	}
	return name == need.Name && within(need.Constraint)
}
