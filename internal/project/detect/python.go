package detect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/display/words"
)

func lookPython(t *tree, _ string) *Project {
	settings := t.toml("pyproject.toml")
	if settings["build-system"] != nil || settings["project"] != nil || t.isFile("setup.py") || t.isFile("setup.cfg") && strings.Contains(t.text("setup.cfg"), "[metadata]") {
		p := wheelProject(t, settings)
		p.versions = t.pythonVersions(settings)
		p.stamped = true // a wheel's files get the commit's time
		t.setPythonTest(p, settings)
		p.python.writeCommands(p)
		return p
	}
	if t.isFile("requirements.txt") {
		p := requirementsProject(t)
		t.setPythonTest(p, settings)
		p.python.writeCommands(p)
		return p
	}
	return nil // a pyproject.toml with the settings of other tools only
}

// pythonJobs holds the parts of a Python project's commands. The commands are put together again when Project.Provide has
// decided which files pin their packages.
type pythonJobs struct {
	build, tests needs
	out          string   // the directory for the wheel; empty if the project is no package
	backendPath  []string // the project's directories that have its backend
	versioning   []string // shell lines that give the backend the version
	sdist        []string // shell lines that build the sdist
	inPlace      bool     // the tests import compiled modules from the source directory
	fromSource   bool     // the tests measure the coverage of src, so they must import that and not the installed copy
	run          []string // shell lines that run the tests
	unlocked     bool     // gavel would infer a lock file that the wheel does not need
}

// toolsDir is the virtual environment into which jobs install the requirements of the build.
const toolsDir = "/tmp/tools"

// wheelProject returns the Project that builds a Python package's wheel.
func wheelProject(t *tree, settings table) *Project {
	system := settings.table("build-system")
	y := &pythonJobs{out: t.freeDir("dist", "wheels"), unlocked: t.isFile("requirements.txt")}
	y.backendPath = slices.DeleteFunc(system.texts("backend-path"), func(dir string) bool { return !isSafePath(dir) && dir != "." })
	wanted := t.readRequirements(settings)
	wanted.addBuild()
	y.build = t.needsOf(wanted.list, "requirements-build", t.pinned("requirements-build.txt"))
	y.versioning = versionLines(y.build.wanted)
	version := cmp.Or(settings.table("project").text("requires-python"), poetryVersions(settings.table("tool").table("poetry").table("dependencies").text("python")))
	p := &Project{Outputs: []string{y.out}, Tools: []Tool{tool("pip", ""), tool("python3", lowest(version))}, python: y}
	if len(wanted.foreign) > 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("the build needs %s, which gavel cannot pin, because no index has it. The machine or the image must have it", words.Paths(wanted.foreign)))
	}
	if backend := backendName.FindStringSubmatch(cmp.Or(system.text("build-backend"), "setuptools.build_meta")); backend != nil {
		y.sdist = sdistLines(backend[1], backend[2], y.out)
		p.Release = &Release{Tools: p.Tools, Jobs: []Job{{Name: BuildJob, Outputs: p.Outputs}}}
	}
	return p
}

// writeCommands sets the commands and the lock files of the project's jobs.
func (y *pythonJobs) writeCommands(p *Project) {
	var prepare []string // lets the backend run
	pip := "pip"
	if y.out != "" {
		if len(y.build.locks) > 0 {
			prepare, pip = y.build.environment(toolsDir)
		}
		if len(y.backendPath) > 0 {
			prepare = append(prepare, "export PYTHONPATH="+Line([]string{strings.Join(y.backendPath, ":")}))
		}
		prepare = append(prepare, y.versioning...)
		p.Command = append(strings.Fields(pip), "wheel", "--no-deps", "--no-build-isolation", "--wheel-dir", y.out, ".")
		wheel := []string{Line(p.Command)}
		if len(prepare) > 0 {
			p.Command = []string{"sh", "-ec", strings.Join(slices.Concat(prepare, wheel), "; ")}
		}
		p.Locks = append([]string{}, y.build.locks...)
		p.unlocked = y.unlocked && len(p.Locks) == 0
		if p.Release != nil {
			p.Release.Jobs[0].Script = lines(slices.Concat(prepare, y.sdist, wheel)...)
		}
	}
	if p.Test != nil && y.run != nil {
		p.Test.Command = scriptTest(y.testSteps(prepare, pip), y.run...).Command
		p.Test.Locks = slices.Concat(y.tests.locks, y.build.locks)
	}
}

// environment returns the shell lines that make and enter a virtual environment with the locked packages, and the command
// of its pip. If one file pins everything, the environment hides the machine's packages, because tools use optional
// packages and plug-ins wherever they find them. It has no pip of its own, since that needs a further package on Debian.
func (n *needs) environment(dir string) (steps []string, pip string) {
	create, pip := "python3 -m venv --without-pip --system-site-packages ", "python3 -m pip"
	if n.whole {
		create, pip = "python3 -m venv --without-pip ", "pip --python "+dir
	}
	steps = []string{create + dir, "PATH=" + dir + "/bin:$PATH"}
	if len(n.locks) > 0 {
		steps = append(steps, pip+" install --quiet --require-hashes --no-deps --ignore-installed -r "+strings.Join(n.locks, " -r "))
	}
	return steps, pip
}

// versionVariables maps the packages that take a project's version from git to the variable that gives them the version
// instead. They cannot ask git, because a job gets no history, and a job in a subfolder no repository.
var versionVariables = map[string]string{
	"setuptools-scm": scmVariable, "hatch-vcs": scmVariable, "flit-scm": scmVariable, "pdm-backend": "PDM_BUILD_SCM_VERSION", "pbr": "PBR_VERSION",
	"poetry-dynamic-versioning": "POETRY_DYNAMIC_VERSIONING_BYPASS", "uv-dynamic-versioning": "UV_DYNAMIC_VERSIONING_BYPASS",
}

const scmVariable = "SETUPTOOLS_SCM_PRETEND_VERSION"

// setPythonVersion is the shell line that sets $version to a version of PEP 440. The tag lib/v1.2 gives 1.2, and the third
// commit after it gives 1.2+3.gHASH. Without a tag that has a version, $version is empty.
const setPythonVersion = `version=$(echo "$GAVEL_GIT_DESCRIBE" | sed -nE -e 's/-([0-9]+)-(g[0-9a-f]+)$/+\1.\2/' ` +
	`-e 's,^(.*[/@]|[A-Za-z][A-Za-z0-9_-]*[_-])?v?([0-9]+([.][0-9]+)*([.-]?(a|b|rc|alpha|beta|post|dev)[.]?[0-9]*)*([+].*)?)$,\2,p')`

// versionLines returns the shell lines that give the tag's version to those requirements of a build that would ask git.
func versionLines(requirements []string) []string {
	for _, text := range requirements {
		if variable := versionVariables[packageName(text)]; variable != "" {
			return []string{setPythonVersion, "export " + variable + "=${version:-0.0.0}"}
		}
	}
	return nil
}

// backendName matches the module of a build backend, and the object in it (PEP 517).
var backendName = lazyregexp.New(`^([\w.]+)(?::([\w.]+))?$`)

// steadyBackends lists the Python build backends whose sdist does not depend on the date of the build.
var steadyBackends = []string{"flit_core", "hatchling", "poetry"}

// selfDatingBackends lists the Python build backends that give an archive's files a fixed date unless SOURCE_DATE_EPOCH
// is set. Publishers seldom set that variable.
var selfDatingBackends = []string{"hatchling", "poetry"}

// sdistLines returns the shell lines that build the sdist into the directory out. They call the build backend directly,
// so that the build does not need Python's module "build".
func sdistLines(module, object, out string) (steps []string) {
	sdist := func(dir string) []string {
		return []string{"mkdir -p " + dir, fmt.Sprintf(`python3 -c 'import %s as backend; %s.build_sdist("%s")'`, module, strings.TrimSuffix("backend."+object, "."), dir)}
	}
	top, _, _ := strings.Cut(module, ".")
	if slices.Contains(selfDatingBackends, top) {
		steps = []string{"# The backend has fixed dates of its own, which this variable would replace.", "unset SOURCE_DATE_EPOCH"}
	}
	if slices.Contains(steadyBackends, top) {
		return append(steps, sdist(out)...)
	}
	return slices.Concat(steps, sdist("/tmp/made"), repackLines(out))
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

var requirementName = lazyregexp.New(`^[A-Za-z0-9]`)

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
		Outputs: []string{out}, Tree: true, Locks: []string{file}, Tools: []Tool{tool("pip", ""), tool("python3", "")}, weak: true, python: &pythonJobs{},
		Notes: []string{"there is no pyproject.toml or setup.py, so the result is the directory with the packages of " + file},
	}
	const bareFile = "%s has packages without a hash, so the downloads cannot be checked"
	switch {
	case !some:
		p.unfit = fmt.Errorf("%s lists no package", file)
	case bare && file == hashedRequirements:
		p.unfit = fmt.Errorf(bareFile, file)
	case bare:
		p.unfit = fmt.Errorf(bareFile+": run `gavel init --pin` in its directory first, which writes %s", file, hashedRequirements)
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
