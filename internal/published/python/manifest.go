package python

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/published/ecosystem"
)

// manifest describes a Python package as the pyproject.toml, setup.cfg and setup.py in one directory of the commit
// declare it.
type manifest struct {
	commit ecosystem.Commit
	paths  listing // of the commit
	dir    string
	file   string // the main one, by its path in the commit

	settings table  // pyproject.toml
	config   config // setup.cfg
	script   string // setup.py, unless it only calls setup()
	backend  string // the first part of the module's name

	// name is the package's canonical name. It is "" if the build computes it. If it comes from setup.py, it is only a
	// guess.
	name string
	// declared holds the metadata that the manifest states literally. It lacks the aspects that the build computes.
	declared facts
	// rewritten marks the declared aspects that the build back end may rewrite, so that only a build shows their published
	// form.
	rewritten map[aspect]bool
	// versionFromTag is true if the build back end takes the version from git.
	versionFromTag bool
	placement
}

// findRoot returns the manifest that has a package's name and version.
func findRoot(c ecosystem.Commit, name, version string) (*manifest, []ecosystem.Verdict) {
	paths := listing(c.Paths())
	var dirs []string
	for _, file := range paths {
		if base := path.Base(file); base == "pyproject.toml" || base == "setup.py" || base == "setup.cfg" {
			dirs = append(dirs, clean(path.Dir(file)))
		}
	}
	var named, fitting, unnamed []*manifest
	others := false
	for _, dir := range set(dirs) {
		switch m := readManifest(c, paths, dir); {
		case m.file == "":
		case m.name == "":
			unnamed = append(unnamed, m)
		case m.name != name:
			others = true
		default:
			named = append(named, m)
			if declared, known := m.declared[projectVersion]; !known || declared[0] == version {
				fitting = append(fitting, m)
			}
		}
	}
	candidates := fitting
	if len(candidates) == 0 {
		candidates = named
	}
	if len(candidates) == 0 {
		candidates = unnamed
	}
	if len(candidates) == 0 {
		outcome := ecosystem.Unread
		if others {
			outcome = ecosystem.Contradicts
		}
		return &manifest{commit: c, paths: paths}, []ecosystem.Verdict{verdict(outcome, "no manifest of the commit has the name %.100q", name)}
	}
	root := candidates[0]
	var rivals []*manifest
	if root.name != "" || root.dir != "" { // a build of the top shows the name that it computes
		rivals = slices.Clone(candidates[1:])
	}
	for _, m := range slices.Concat(named, unnamed) { // the root may be a fixture or an old copy of the real package
		_, inside := below(root.dir, m.dir)
		isAsHigh := m.name != "" && strings.Count(m.file, "/") <= strings.Count(root.file, "/")
		if m != root && (inside || isAsHigh) {
			rivals = append(rivals, m)
		}
	}
	if len(rivals) > 0 {
		return root, []ecosystem.Verdict{verdict(ecosystem.Unread, "both %.200q and %.200q may be the manifest of %.100q", root.file, rivals[0].file, name)}
	}
	return root, nil
}

// emptyScript matches a setup.py that leaves everything to the other files.
var emptyScript = lazyregexp.New(`^(?:\s|#.*\n|import setuptools|from setuptools import setup|if __name__ == ["']__main__["']:|(?:setuptools\.)?setup\(\))*$`)

// readManifest reads the Python manifest in a directory of the commit. The result's file is empty if the directory
// defines no package, for example because it has only settings for other tools.
func readManifest(c ecosystem.Commit, paths listing, dir string) *manifest {
	m := &manifest{commit: c, paths: paths, dir: dir, declared: facts{}, rewritten: map[aspect]bool{}}
	text := m.text("pyproject.toml")
	if len(text) > maxManifestBytes || toml.Unmarshal([]byte(text), &m.settings) != nil {
		m.file = clean(dir, "pyproject.toml")
		return m
	}
	m.config, _ = parseConfig(m.text("setup.cfg")) // a damaged file declares nothing
	if script := m.text("setup.py"); !emptyScript.MatchString(script) {
		m.script = script
	}
	m.backend, _, _ = strings.Cut(cmp.Or(m.settings.table("build-system").text("build-backend"), "setuptools"), ".")
	file := "pyproject.toml"
	switch {
	case m.settings.table("project").text("name") != "":
		m.readProject()
	case m.backend == "poetry":
		m.readPoetry()
	case m.backend != "setuptools":
		m.name = canonicalName(m.config.get("metadata", "name"))
	case m.script != "" && strings.Contains(m.script, "setup("):
		file = "setup.py"
		m.name = canonicalName(cmp.Or(m.config.get("metadata", "name"), nameInScript(m.script)))
	case m.script == "" && m.config.get("metadata", "name") != "":
		file = "setup.cfg"
		m.readConfig()
	default:
		return m
	}
	m.file = clean(dir, file)
	m.place()
	if _, known := m.declared[projectVersion]; !known {
		m.readVersion()
	}
	m.declareTags()
	return m
}

func (m *manifest) has(file string) bool { return m.paths.has(clean(m.dir, file)) }

func (m *manifest) text(file string) string {
	if !m.has(file) {
		return ""
	}
	content, _ := m.commit.Read(clean(m.dir, file))
	return string(content)
}

var scriptName = lazyregexp.New(`(?s)\bsetup\((?:[^()]*?[\s,])?name\s*=\s*["'](` + namePattern + `)["']\s*[,)]`)

func nameInScript(script string) string {
	if found := scriptName.FindStringSubmatch(script); found != nil {
		return found[1]
	}
	return ""
}

func (m *manifest) declareName(name, version string) {
	m.name = canonicalName(name)
	m.declared[projectName] = []string{m.name}
	m.declareVersion(version)
}

func (m *manifest) declareVersion(version string) {
	if version != "" {
		m.declared[projectVersion] = []string{canonicalVersion(version)}
	}
}

// The following methods declare nothing if they cannot read a value. A build then decides.

func (m *manifest) declarePython(text string) {
	if specifiers, err := canonicalSpecifiers(text); err == nil {
		m.declared[pythonVersions] = specifiers
	}
}

func (m *manifest) declareEntryPoints(groups map[string][]string) {
	if all, err := entryPointsOf(groups); err == nil {
		m.declared[entryPoints] = all
	}
}

func (m *manifest) declareDependencies(groups map[string][]string) {
	all, err := dependenciesOf(groups)
	if err != nil {
		return
	}
	var names []string
	for group := range groups {
		if name, _, _ := strings.Cut(group, ":"); name != "" {
			names = append(names, name)
		}
	}
	m.declared[dependencies], m.declared[extras] = all, canonicalNames(names)
	// Hatchling replaces a dependency on the package's own extras by their requirements.
	if slices.ContainsFunc(all, func(entry string) bool { return packageOf(entry) == m.name }) {
		m.rewritten[dependencies] = true
	}
}

// packageOf returns the name in an entry of a dependencyList.
func packageOf(entry string) string {
	name, _, _ := strings.Cut(entry, " ")
	return name
}

// readProject reads the table [project] of PEP 621.
func (m *manifest) readProject() {
	project := m.settings.table("project")
	// Before version 69, setuptools took a missing key from its own files, even if the key was not listed as dynamic.
	lenient := m.backend == "setuptools" && (m.script != "" || m.config["options"] != nil || m.config["options.entry_points"] != nil || m.config["options.extras_require"] != nil)
	static := func(keys ...string) bool {
		return !slices.ContainsFunc(keys, func(key string) bool { return slices.Contains(project.texts("dynamic"), key) })
	}
	m.declareName(project.text("name"), project.text("version"))
	if static("requires-python") {
		m.declarePython(project.text("requires-python"))
	}
	if static("dependencies", "optional-dependencies") {
		groups := map[string][]string{"": project.texts("dependencies")}
		for extra := range project.table("optional-dependencies") {
			groups[extra] = project.table("optional-dependencies").texts(extra)
		}
		m.declareDependencies(groups)
	}
	if static("scripts", "gui-scripts", "entry-points") {
		groups := map[string][]string{"console_scripts": project.table("scripts").pairs(), "gui_scripts": project.table("gui-scripts").pairs()}
		for group := range project.table("entry-points") {
			groups[group] = append(groups[group], project.table("entry-points", group).pairs()...)
		}
		m.declareEntryPoints(groups)
	}
	poetry := m.settings.table("tool", "poetry")
	for key, aspects := range map[string][]aspect{
		"requires-python": {pythonVersions}, "dependencies": {dependencies}, "optional-dependencies": {dependencies, extras}, "scripts": {entryPoints}, "entry-points": {entryPoints},
	} {
		for _, a := range aspects {
			if project[key] == nil && lenient {
				m.rewritten[a] = true
			}
		}
	}
	if m.backend == "poetry" { // it also falls back on its own table
		m.rewritten[pythonVersions], m.rewritten[dependencies] = true, true
		if project["dependencies"] == nil && poetry["dependencies"] != nil {
			delete(m.declared, dependencies)
			delete(m.declared, extras)
		}
		m.rewritten[entryPoints] = poetry["scripts"] != nil || poetry["plugins"] != nil
	}
}

// readConfig reads a setup.cfg that no setup.py overrides.
func (m *manifest) readConfig() {
	c := m.config
	version := c.get("metadata", "version")
	if strings.Contains(version, ":") { // attr: or file:
		version = ""
	}
	m.declareName(c.get("metadata", "name"), version)
	m.declarePython(c.get("options", "python_requires"))
	groups := map[string][]string{"": configList(c.get("options", "install_requires"), ";")}
	for extra, value := range c["options.extras_require"] {
		groups[extra] = configList(value, ";")
	}
	m.declareDependencies(groups)
	if c.get("options", "entry_points") == "" {
		groups = map[string][]string{}
		for group, value := range c["options.entry_points"] {
			groups[group] = configList(value, ",")
		}
		m.declareEntryPoints(groups)
	}
}

var versionFromGit = lazyregexp.New(`(?i)setuptools.scm|hatch.vcs|flit.scm|versioneer|versioningit|dynamic.versioning|git.versioning`)

// readVersion finds a version that the back end reads from a file.
func (m *manifest) readVersion() {
	tool := m.settings.table("tool")
	requires := strings.Join(m.settings.table("build-system").texts("requires"), " ")
	if versionFromGit.MatchString(requires+m.script) || tool.table("pdm", "version").text("source") == "scm" {
		m.versionFromTag = true
		return
	}
	switch hatch, pdm := tool.table("hatch", "version"), tool.table("pdm", "version"); {
	case m.backend == "flit_core":
		m.declareVersion(m.literalInModule(m.flitModule(), "__version__"))
	case m.backend == "hatchling" && hatch["pattern"] == nil && cmp.Or(hatch.text("source"), "regex") == "regex":
		m.declareVersion(literal(m.text(hatch.text("path")), "(?i:__version__|VERSION)"))
	case m.backend == "pdm" && pdm["pattern"] == nil && pdm.text("source") == "file":
		m.declareVersion(literal(m.text(pdm.text("path")), "__version__"))
	case m.backend == "poetry":
		m.declareVersion(tool.table("poetry").text("version"))
	case m.backend == "setuptools" && m.script == "":
		dynamic := tool.table("setuptools", "dynamic", "version")
		kind, target, _ := strings.Cut(m.config.get("metadata", "version"), ":")
		old := map[string]string{kind: strings.TrimSpace(target)}
		if attr := cmp.Or(dynamic.text("attr"), old["attr"]); strings.Contains(attr, ".") {
			at := strings.LastIndex(attr, ".")
			m.declareVersion(m.literalInModule(attr[:at], regexp.QuoteMeta(attr[at+1:])))
		} else if file := cmp.Or(dynamic.text("file"), strings.Join(dynamic.texts("file"), ","), old["file"]); file != "" {
			m.declareVersion(strings.TrimSpace(m.text(file)))
		}
	}
}

func (m *manifest) literalInModule(module, variable string) string {
	file := strings.ReplaceAll(module, ".", "/")
	return literal(cmp.Or(m.text(m.locate(file+"/__init__.py")), m.text(m.locate(file+".py"))), variable)
}

var stringLiteral = lazyregexp.New(`^\s*(?:"([\w.+!-]+)"|'([\w.+!-]+)')\s*(?:#.*)?$`)

// literal returns the text that a module assigns to a variable, if it does so exactly once. variable is a regular expression.
func literal(code, variable string) string {
	assignment, err := regexp.Compile(`(?m)^` + variable + `[ \t]*(?::[^=\n]*)?=(.*)$`)
	if err != nil {
		return ""
	}
	found := assignment.FindAllStringSubmatch(code, 2)
	if len(found) != 1 {
		return ""
	}
	if text := stringLiteral.FindStringSubmatch(found[0][1]); text != nil {
		return text[1] + text[2]
	}
	return ""
}

var excludesPython2 = lazyregexp.New(`^(>=?|~=|==)3`)

// declareTags records the tags that the wheel must have. It does so only if the build back end runs no code of the
// project, which could change them.
func (m *manifest) declareTags() {
	tool := m.settings.table("tool")
	universal := !slices.ContainsFunc(m.declared[pythonVersions], excludesPython2.MatchString)
	hooks := false
	switch m.backend {
	case "flit_core":
	case "hatchling":
		hooks = m.hatchSetting("hooks") != nil || m.has("hatch.toml")
	case "poetry":
		hooks = tool.table("poetry")["build"] != nil
	case "pdm":
		hooks = m.has("pdm_build.py") || tool.table("pdm", "build")["custom-hook"] != nil || tool.table("pdm", "build")["run-setuptools"] != nil
	case "setuptools":
		hooks = m.script != "" || tool.table("setuptools")["ext-modules"] != nil || tool.table("setuptools")["cmdclass"] != nil
		universal = slices.Contains([]string{"1", "true"}, strings.ToLower(m.config.get("bdist_wheel", "universal")))
	default:
		hooks = true
	}
	if hooks {
		return
	}
	m.declared[wheelTags] = []string{purelib, "py3-none-any"}
	if universal {
		m.declared[wheelTags] = []string{purelib, "py2-none-any", "py3-none-any"}
	}
}
