package detect

import (
	"cmp"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"deps.dev/util/pypi"

	"gavel/internal/base/lazyregexp"
)

// requirementList collects requirements of PEP 508 from the places in which Python projects declare them.
type requirementList struct {
	*tree
	settings table           // of pyproject.toml
	list     []string        // each is valid, and comes from an index
	foreign  []string        // packages that come from a path or an address
	seen     map[string]bool // requirements, files and groups, so that cycles end
}

func (t *tree) readRequirements(settings table) *requirementList {
	return &requirementList{tree: t, settings: settings, seen: map[string]bool{}}
}

// once reports whether it is called for the first time with this kind and name.
func (r *requirementList) once(kind, name string) bool {
	seen := r.seen[kind+" "+name]
	r.seen[kind+" "+name] = true
	return !seen
}

var (
	// indexRequirement matches a name with extras, versions and a marker. pip takes no such text for an option, a path or an address.
	indexRequirement = lazyregexp.New(`^[A-Za-z0-9][\w.-]* *(\[[\w., -]*\])? *(\(? *[<>=!~][\w.*+<>=!~, -]*\)?)? *(;[ -~]*)?$`)
	ownPath          = lazyregexp.New(`^(?:-e *)?\./?(?:\[(.*)\])?$`)
	includedFile     = lazyregexp.New(`^(?:-r|--requirement)[ =]*(?:\{toxinidir\}/)?(\S+)`)
	indexOption      = lazyregexp.New(`(?m)^[ \t]*(?:-[if]|--(?:extra-)?index-url|--find-links)[ =]*(\S+)`)
	lineOptions      = lazyregexp.New(`(^|\s)#.*|\s--.*`)
	quotedText       = lazyregexp.New(`"[^"\n]*"|'[^'\n]*'|#.*`) // also comments, whose apostrophes begin no text
)

// packageName returns the normalised name in a requirement.
func packageName(requirement string) string {
	need, _ := pypi.ParseDependency(requirement) // an invalid one has no name
	return need.Name
}

func (r *requirementList) tool(name string) table { return r.settings.table("tool").table(name) }

// add adds requirements. One that names the project itself stands for its extras.
func (r *requirementList) add(requirements ...string) {
	self := pypi.CanonPackageName(cmp.Or(r.settings.table("project").text("name"), r.tool("poetry").text("name")))
	for _, text := range requirements {
		text = strings.Join(strings.Fields(text), " ")
		if text == "" || !r.once("requirement", text) {
			continue
		}
		need, err := pypi.ParseDependency(text)
		switch {
		case ownPath.MatchString(text):
			r.addExtras(firstGroup(ownPath, text))
		case strings.ContainsAny(text, "/@"):
			r.foreign = append(r.foreign, strings.TrimSpace(strings.Split(text, "@")[0]))
		case err != nil || !indexRequirement.MatchString(text): // the backend says what is wrong
		case need.Name == self:
			r.addExtras(need.Extras)
		case r.hasOtherSource(need.Name):
			r.foreign = append(r.foreign, need.Name)
		default:
			r.list = append(r.list, text)
		}
	}
}

// hasOtherSource reports whether uv or Poetry takes a package from a path or an address. A package of that name on an index
// may be a stranger's. name must be normalised.
func (r *requirementList) hasOtherSource(name string) bool {
	return slices.ContainsFunc(entriesOf(r.tool("uv").table("sources"), name), func(source table) bool { return source["index"] == nil }) ||
		slices.ContainsFunc(entriesOf(r.tool("poetry").table("dependencies"), name), hasPoetrySource)
}

// entriesOf returns the tables that describe a package, under any spelling of its normalised name. A package has several
// tables if they differ by markers.
func entriesOf(packages table, name string) (all []table) {
	for key := range packages {
		if pypi.CanonPackageName(key) != name {
			continue
		}
		all = append(all, packages.tables(key)...)
		if one := packages.table(key); one != nil {
			all = append(all, one)
		}
	}
	return all
}

// toolIndexes returns the indexes in the settings of uv, Poetry and PDM.
func (r *requirementList) toolIndexes() []string {
	uv := r.tool("uv")
	all := slices.Concat([]string{uv.text("index-url")}, uv.texts("extra-index-url"), uv.texts("find-links"))
	for _, source := range slices.Concat(uv.tables("index"), r.tool("poetry").tables("source"), r.tool("pdm").tables("source")) {
		all = append(all, source.text("url"))
	}
	return slices.DeleteFunc(all, func(address string) bool { return address == "" })
}

// addFile adds the requirements of a file that people maintain, and of the files that it includes.
func (r *requirementList) addFile(name string) {
	if isSafePath(name) && r.once("file", name) && !r.isGenerated(name) {
		r.addText(name, r.text(name))
	}
}

// addText adds the requirements in a text with the format of requirements.txt. It comes from the file `name`.
func (r *requirementList) addText(name, text string) {
	for _, m := range indexOption.FindAllStringSubmatch(text, -1) {
		index := m[1]
		beside := path.Join(path.Dir(name), index) // pip looks there first, and then in the project's directory
		if _, err := fs.Stat(r.files, beside); err == nil && !path.IsAbs(index) {
			index = beside
		}
		r.indexes = append(r.indexes, index)
	}
	for line := range strings.Lines(strings.ReplaceAll(text, "\\\n", " ")) {
		line = strings.TrimSpace(lineOptions.ReplaceAllString(strings.TrimSpace(line), ""))
		if file := firstGroup(includedFile, line); file != "" {
			r.addFile(path.Join(path.Dir(name), file))
		} else if !strings.HasPrefix(line, "-") || strings.HasPrefix(line, "-e") {
			r.add(line)
		}
	}
}

// addINI adds the requirements in a value of a file such as setup.cfg.
func (r *requirementList) addINI(file, section, key string) {
	value := r.iniValue(file, section, key)
	if names, ok := strings.CutPrefix(strings.TrimSpace(value), "file:"); ok {
		for name := range strings.SplitSeq(names, ",") {
			r.addFile(strings.TrimSpace(name))
		}
		return
	}
	r.addText(file, toxCondition.ReplaceAllString(value, ""))
}

// toxCondition matches a line that only some environments of tox have, or that has a substitution.
var toxCondition = lazyregexp.New(`(?m)^\s*([\w!,{}.-]+:\s|\{).*`)

func (t *tree) iniValue(file, section, key string) string {
	_, rest, _ := strings.Cut("\n"+t.text(file), "\n["+section+"]")
	rest, _, _ = strings.Cut(rest, "\n[")
	return firstGroup(lazyregexp.New(`(?m)^`+regexp.QuoteMeta(key)+` *=(.*(?:\n(?:[ \t#].*)?)*)`), rest)
}

// addSetup adds the list that setup.py gives to an argument or to a key, directly or through a variable. It returns false if
// setup.py computes that list.
func (r *requirementList) addSetup(key string) bool {
	const list = `[[(](?:[^][()]|\[[^]]*\]|\([^)]*\))*[])]`
	text := r.text("setup.py")
	value := firstGroup(lazyregexp.New(`\b`+regexp.QuoteMeta(key)+`(?:\s*=|["']\s*:)\s*(`+list+`|\w+)`), text)
	if value != "" && !strings.ContainsAny(value, "[(") {
		if value = firstGroup(lazyregexp.New(`(?m)^\s*`+value+`\s*=\s*(`+list+`)`), text); value == "" {
			return false
		}
	}
	if strings.Contains(value, " for ") && strings.Contains(value, " in ") {
		return false
	}
	for _, quoted := range quotedText.FindAllString(value, -1) {
		if quoted[0] != '#' {
			r.add(quoted[1 : len(quoted)-1])
		}
	}
	return true
}

// addBuild adds what the build needs. Many projects name no version of their backend, although their settings need a new one.
func (r *requirementList) addBuild() {
	system, project := r.settings.table("build-system"), r.settings.table("project")
	if system["requires"] == nil {
		r.add("setuptools")
	}
	r.add(system.texts("requires")...)
	r.addSetup("setup_requires")
	r.addINI("setup.cfg", "options", "setup_requires")
	licensed := project.text("license") != "" || project.texts("license-files") != nil // PEP 639
	switch backend, _, _ := strings.Cut(cmp.Or(system.text("build-backend"), "setuptools"), "."); {
	case backend == "setuptools" && licensed:
		r.raise("setuptools", "77")
	case backend == "setuptools":
		if project != nil {
			r.raise("setuptools", "61")
		}
		r.add("wheel")
	case backend == "flit_core" && licensed:
		r.raise("flit-core", "3.11")
	case backend == "poetry" && project != nil && r.tool("poetry")["name"] == nil:
		r.raise("poetry-core", "2")
	}
}

// raise adds a lowest version for a package, unless a requirement has one that is high enough.
func (r *requirementList) raise(name, version string) {
	for _, text := range r.list {
		if need, _ := pypi.ParseDependency(text); need.Name == name && !older(lowest(need.Constraint), version) {
			return
		}
	}
	r.list = append(slices.DeleteFunc(r.list, func(text string) bool {
		return pypi.CanonPackageName(text) == name && !strings.ContainsAny(text, "<>=~;[")
	}), name+">="+version)
}

// addDependencies adds what the project needs when it runs.
func (r *requirementList) addDependencies() {
	project := r.settings.table("project")
	r.add(project.texts("dependencies")...)
	if project["dependencies"] == nil {
		r.addPoetry(r.tool("poetry").table("dependencies"))
	}
	r.addINI("setup.cfg", "options", "install_requires")
	dynamic := r.tool("setuptools").table("dynamic").table("dependencies")
	files := append(dynamic.texts("file"), dynamic.text("file"))
	if !r.addSetup("install_requires") || dynamic == nil && slices.Contains(project.texts("dynamic"), "dependencies") {
		files = append(files, "requirements.txt")
	}
	for _, file := range files {
		r.addFile(file)
	}
}

// addExtras adds the project's extras, whose names are separated by commas.
func (r *requirementList) addExtras(names string) {
	for name := range strings.SplitSeq(names, ",") {
		if name = strings.TrimSpace(name); !fileName.MatchString(name) || len(r.seen) > maxEntries || !r.once("extra", name) {
			continue
		}
		r.add(r.settings.table("project").table("optional-dependencies").texts(name)...)
		r.addINI("setup.cfg", "options.extras_require", name)
		if strings.Contains(r.text("setup.py"), "extras_require") {
			r.addSetup(name)
		}
	}
}

// addGroup adds the extra and the groups of dependencies that have this name, in the formats of all common tools.
func (r *requirementList) addGroup(name string) {
	if !r.once("group", name) {
		return
	}
	r.addExtras(name)
	groups := r.settings.table("dependency-groups")
	r.add(groups.texts(name)...)
	for _, entry := range groups.tables(name) {
		r.addGroup(entry.text("include-group"))
	}
	r.addPoetry(r.tool("poetry").table("group").table(name).table("dependencies"))
	r.add(r.tool("pdm").table("dev-dependencies").texts(name)...)
	hatch := r.tool("hatch").table("envs").table(name)
	r.add(append(hatch.texts("dependencies"), hatch.texts("extra-dependencies")...)...)
}

// testRequirements lists the usual names of the file with the packages that tests need. The files for all of development come last.
var testRequirements = slices.Concat(groupFiles("test"), groupFiles("tests"), groupFiles("testing"), groupFiles("dev"))

func groupFiles(group string) []string {
	return []string{"requirements-" + group + ".txt", "requirements_" + group + ".txt", group + "-requirements.txt", "requirements/" + group + ".txt", group + "/requirements.txt"}
}

// addTests adds the project's dependencies, and the groups for its tests without unused tools. Groups for all of development also have linters and
// tools for documentation, so it takes only pytest, its plug-ins and the imported modules from them. It returns the modules
// for which it knows no package. A package on an index that has a module's name may be a stranger's, so it does not guess.
func (r *requirementList) addTests(y *pythonTests, isPackage bool) (unknown []string) {
	r.addDependencies()
	if !isPackage {
		r.addFile("requirements.txt")
	}
	groups := r.readRequirements(r.settings)
	groups.addSetup("tests_require")
	for _, name := range []string{"test", "tests", "testing", "hatch-test"} {
		groups.addGroup(name)
		for _, file := range groupFiles(name) {
			groups.addFile(file)
		}
	}
	r.foreign = append(r.foreign, groups.foreign...)
	development := r.development()
	usesPytest := slices.ContainsFunc(r.list, func(text string) bool { return packageName(text) == "pytest" })
	plugins := slices.DeleteFunc(slices.Clone(development), func(text string) bool { return !usesPytest || !strings.HasPrefix(packageName(text)+"-", "pytest-") })
	unused := map[string]bool{}
	for _, name := range sideTools {
		unused[name] = y.leavesOut(name)
	}
	r.add(slices.DeleteFunc(slices.Concat(groups.list, plugins), func(text string) bool { return unused[packageName(text)] })...)
	others := slices.Concat(groups.list, development)
	for _, module := range y.otherModules() {
		provides := func(text string) bool { return providesModule(packageName(text), module) }
		if slices.ContainsFunc(r.list, provides) {
			continue
		}
		if at := slices.IndexFunc(others, provides); at >= 0 {
			r.add(others[at])
		} else if name := packageOfModule[module]; name != "" {
			r.add(name)
		} else {
			unknown = append(unknown, module)
		}
	}
	return unknown
}

// development returns the requirements of the groups for all of development.
func (r *requirementList) development() []string {
	d := r.readRequirements(r.settings)
	d.addGroup("dev")
	d.addGroup("default") // of Hatch
	d.addPoetry(r.tool("poetry").table("dev-dependencies"))
	d.add(r.tool("uv").texts("dev-dependencies")...)
	for _, file := range groupFiles("dev") {
		d.addFile(file)
	}
	d.addINI("tox.ini", "testenv", "deps")
	return d.list
}

// packageOfModule names the packages of well-known modules, for tests that import them without declaring them.
var packageOfModule = map[string]string{
	"attr": "attrs", "attrs": "attrs", "bs4": "beautifulsoup4", "dateutil": "python-dateutil", "freezegun": "freezegun", "hypothesis": "hypothesis",
	"mock": "mock", "numpy": "numpy", "packaging": "packaging", "PIL": "pillow", "pkg_resources": "setuptools", "pytest": "pytest", "pytz": "pytz",
	"requests": "requests", "setuptools": "setuptools", "six": "six", "typing_extensions": "typing-extensions", "yaml": "pyyaml",
}

// providesModule reports whether a package's name shows that it has a module.
func providesModule(name, module string) bool {
	plain := pypi.CanonPackageName(module)
	return slices.Contains([]string{plain, "py" + plain, "python-" + plain, packageOfModule[module]}, name) || strings.HasPrefix(name, plain+"-") && plain != "pytest"
}
