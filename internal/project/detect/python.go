package detect

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

func lookPython(t *tree, _ string) *Project {
	settings := t.toml("pyproject.toml")
	if settings["build-system"] != nil || settings["project"] != nil || t.isFile("setup.py") || t.isFile("setup.cfg") && strings.Contains(t.text("setup.cfg"), "[metadata]") {
		p := wheelProject(t, settings)
		p.Release = distributions(t, p, settings.table("build-system"))
		p.stamped = true // a wheel's files get the commit's time
		t.setPythonTest(p, settings, true)
		return p
	}
	if t.isFile("requirements.txt") {
		p := requirementsProject(t)
		t.setPythonTest(p, settings, false)
		return p
	}
	return nil // a pyproject.toml with the settings of other tools only
}

// wheelProject returns the Project that builds a Python package's wheel. The build tools must be in the image, because builds
// have no network from which pip could fetch them.
func wheelProject(t *tree, settings table) *Project {
	out := t.freeDir("dist", "wheels")
	p := &Project{
		Command: []string{"pip", "wheel", "--no-deps", "--no-build-isolation", "--wheel-dir", out, "."},
		Outputs: []string{out}, unlocked: t.isFile("requirements.txt"),
		Tools: []Tool{tool("pip", ""), tool("python3", lowest(settings.table("project").text("requires-python")))},
	}
	if lock := t.first("uv.lock", "poetry.lock"); lock != "" {
		p.Notes = append(p.Notes, fmt.Sprintf("the wheel needs nothing of %s. A command that starts %s, such as for tests, gets its packages", lock, strings.TrimSuffix(lock, ".lock")))
		if lock == "uv.lock" {
			p.Notes = append(p.Notes, "gavel is untried with uv itself")
		}
	}
	name, _, _ := strings.Cut(settings.table("build-system").text("build-backend"), ".")
	if name == "" {
		name = "setuptools"
	}
	if !slices.Contains(modules, name) {
		p.Notes = append(p.Notes, fmt.Sprintf("pyproject.toml wants the module %s to make the package, and the image must have it", name))
		return p
	}
	wanted := map[string]string{} // the lowest version of each module
	for _, requirement := range settings.table("build-system").texts("requires") {
		if m := buildRequirement.FindStringSubmatch(requirement); m != nil {
			module := strings.ReplaceAll(strings.ToLower(m[1]), "-", "_")
			wanted[cmp.Or(moduleOfPackage[module], module)] = lowest(m[2])
		}
	}
	p.Tools = append(p.Tools, tool(name, wanted[name]))
	if name == "setuptools" {
		p.Tools = append(p.Tools, tool("wheel", wanted["wheel"]))
	}
	if version, ok := wanted["setuptools_scm"]; ok {
		p.Tools = append(p.Tools, tool("setuptools_scm", version))
	}
	return p
}

// buildTools is the file that pins the packages of a project's build backend by their hashes.
const buildTools = "requirements-build.txt"

// backendName matches the module of a build backend, and the object in it (PEP 517).
var backendName = regexp.MustCompile(`^([\w.]+)(?::([\w.]+))?$`)

// steadyBackends lists the Python build backends whose sdist does not depend on the date of the build.
var steadyBackends = []string{"flit_core", "hatchling", "poetry"}

// selfDatingBackends lists the Python build backends that give an archive's files a fixed date unless SOURCE_DATE_EPOCH
// is set. Publishers seldom set that variable.
var selfDatingBackends = []string{"hatchling", "poetry"}

// distributions returns the release job that builds the sdist and the wheel. The job calls the build backend directly,
// so the image does not need Python's module "build".
func distributions(t *tree, p *Project, system table) *Release {
	backend := backendName.FindStringSubmatch(cmp.Or(system.text("build-backend"), "setuptools.build_meta"))
	if backend == nil {
		return nil
	}
	r, out := &Release{Tools: p.Tools}, p.Outputs[0]
	var steps, search []string
	if some, bare := t.requirements(buildTools); some && !bare {
		r.Locks, r.Tools = []string{buildTools}, p.Tools[:2] // pip and Python
		steps, search = []string{"pip install --require-hashes --target /tmp/tools --requirement " + buildTools}, []string{"/tmp/tools"}
	} else {
		r.Notes = []string{"Python's official image has no build backend. To use that image, pin the backend with " +
			"`pip-compile --generate-hashes --allow-unsafe --only-build-deps --all-build-deps --output-file " + buildTools + "`, and run gavel init again"}
	}
	search = append(search, slices.DeleteFunc(system.texts("backend-path"), func(dir string) bool { return !isSafePath(dir) })...)
	if len(search) > 0 {
		steps = append(steps, "export PYTHONPATH="+Line([]string{strings.Join(search, ":")}))
	}
	sdist := func(dir string) []string {
		object := strings.TrimSuffix("backend."+backend[2], ".")
		return []string{"mkdir -p " + dir, fmt.Sprintf(`python3 -c 'import %s as backend; %s.build_sdist("%s")'`, backend[1], object, dir)}
	}
	module, _, _ := strings.Cut(backend[1], ".")
	if slices.Contains(selfDatingBackends, module) {
		steps = append(steps, "# The backend has fixed dates of its own, which this variable would replace.", "unset SOURCE_DATE_EPOCH")
	}
	if slices.Contains(steadyBackends, module) {
		steps = append(steps, sdist(out)...)
	} else {
		steps = slices.Concat(steps, sdist("/tmp/made"), repackLines(out))
	}
	r.Jobs = []Job{{Name: BuildJob, Outputs: p.Outputs, Script: lines(append(steps, Line(p.Command))...)}}
	return r
}

// buildRequirement matches a package's name and its versions, without extras and markers.
var buildRequirement = regexp.MustCompile(`^\s*([\w.-]+)\s*(?:\[[^]]*\])?\s*\(?([^;]*)`)

// moduleOfPackage maps Python packages to their modules, where the names differ.
var moduleOfPackage = map[string]string{"poetry_core": "poetry", "pdm_backend": "pdm", "meson_python": "mesonpy"}

// moduleVersion returns the version of the package that has installed a module's directory, or "".
func moduleVersion(dir string) string {
	name := filepath.Base(dir)
	for pack, module := range moduleOfPackage {
		if module == name {
			name = pack
		}
	}
	found, _ := filepath.Glob(filepath.Join(filepath.Dir(dir), name+"-[0-9]*-info")) // .dist-info or .egg-info; the pattern is sound
	if len(found) == 0 {
		return ""
	}
	return numbers.FindString(strings.TrimPrefix(filepath.Base(found[0]), name))
}

// lowest returns the lowest version that a requirement such as ">=3.9,<4" allows.
func lowest(requirement string) string {
	for one := range strings.SplitSeq(requirement, ",") {
		if one = strings.TrimSpace(one); strings.HasPrefix(one, ">") || strings.HasPrefix(one, "~=") || strings.HasPrefix(one, "==") {
			return numbers.FindString(one)
		}
	}
	return ""
}

var requirementName = regexp.MustCompile(`^[A-Za-z0-9]`)

// hashedRequirements is the name of the file that is used instead of a requirements.txt that has no hashes.
const hashedRequirements = "requirements-hashes.txt"

// requirements reports whether a file names any package, and whether one of them has no hash.
func (t *tree) requirements(file string) (some, bare bool) {
	for line := range strings.Lines(strings.ReplaceAll(t.text(file), "\\\n", " ")) {
		if requirementName.MatchString(strings.TrimSpace(line)) {
			some, bare = true, bare || !strings.Contains(line, "--hash=")
		}
	}
	return some, bare
}

// requirementsProject returns the Project that installs the packages of a requirements.txt into a directory.
func requirementsProject(t *tree) *Project {
	out, file := t.freeDir("site-packages", "installed"), "requirements.txt"
	some, bare := t.requirements(file)
	if bare && t.isFile(hashedRequirements) {
		file = hashedRequirements
		some, bare = t.requirements(file)
	}
	p := &Project{
		Command: []string{"pip", "install", "--require-hashes", "--no-compile", "--target", out, "--requirement", file},
		Outputs: []string{out}, Tree: true, Locks: []string{file}, Tools: []Tool{tool("pip", ""), tool("python3", "")}, weak: true,
		Notes: []string{"there is no pyproject.toml or setup.py, so the result is the directory with the packages of " + file},
	}
	const bareFile = "%s has packages without a hash, so the downloads cannot be checked"
	switch {
	case !some:
		p.unfit = fmt.Errorf("%s lists no package", file)
	case bare && file == hashedRequirements:
		p.unfit = fmt.Errorf(bareFile, file)
	case bare:
		p.unfit = fmt.Errorf(bareFile+": run `pip-compile --generate-hashes --allow-unsafe --output-file %s %[1]s` in the project first, which leaves %[1]s as it is", file, hashedRequirements)
	}
	return p
}

// lookDebian recognises the source of a Debian package, and returns a Project whose error refers the user to gavel
// rebuild deb.
func lookDebian(t *tree, file string) *Project {
	for line := range strings.Lines(t.text(file)) {
		if name, ok := strings.CutPrefix(line, "Source:"); ok && isSafePath(strings.TrimSpace(name)) {
			name = strings.TrimSpace(name)
			return &Project{weak: true, unfit: fmt.Errorf("this directory is the source of the Debian package %s, so use `gavel rebuild deb --local %s`, which builds the package as the Debian archive did", name, name)}
		}
	}
	return nil
}
