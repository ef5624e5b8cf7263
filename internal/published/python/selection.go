package python

import (
	"path"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"gavel/internal/published/ecosystem"
)

// selector reports whether a back end packs a file that the placement has. source is the file's path below the
// package's root, and installed its path below site-packages.
//
// A wheel may be built from the commit or from the sdist. So a selector accepts only the files that both ways pack.
type selector func(source, installed string) bool

// missingFiles returns a hazard if the package lacks files that the commit's settings put into a wheel. If the settings
// do not choose the files, a wheel needs a build anyway, and the comparison with that build finds the missing ones.
func (d *distribution) missingFiles(m *manifest) []ecosystem.Verdict {
	switch {
	case m.file == "", d.wheel && m.guessed:
		return nil
	case !d.wheel && (m.guessed || len(m.modules) == 0) && !m.declaresNoCode():
		missing := slices.DeleteFunc(m.likelyModules(), func(file string) bool { return ecosystem.Has(d.paths, file) })
		return ecosystem.Lacks(missing, "which the build seems to install")
	}
	if missing := d.lacked(m); len(missing) > 0 {
		return ecosystem.Lacks(missing, "which the commit's settings put into the package")
	}
	installs := slices.ContainsFunc(d.paths, func(member string) bool { return !strings.HasPrefix(member, d.infoDir+"/") })
	if d.wheel && !installs && !m.declaresNoCode() {
		return []ecosystem.Verdict{verdict(ecosystem.Unread, "the wheel has no code, and %.200q does not say that it has none", m.file)}
	}
	return nil
}

// likelyModules returns the modules that a build probably installs, by their paths below the root. They are those of the
// Python package with the project's name, or else those of all Python packages that are no accessories.
func (m *manifest) likelyModules() []string {
	var named, others []string
	own, template := m.importName(), m.manifestTemplate()
	for _, base := range set([]string{"", "src", "python", m.eggBase}) {
		prefix := strings.TrimPrefix(clean(m.dir, base)+"/", "/")
		for _, file := range m.paths.withPrefix(prefix) {
			installed := file[len(prefix):]
			source := clean(base, installed)
			top, _, _ := strings.Cut(installed, "/")
			switch {
			case path.Ext(file) != ".py", template.removes(source), strings.Contains(installed, "/tests/"), strings.Contains(installed, "/test/"):
			case top == own || top == own+".py":
				named = append(named, source)
			case m.has(clean(base, top, "__init__.py")) && !ecosystem.IsAccessory(installed):
				others = append(others, source)
			}
		}
	}
	if len(named) > 0 {
		return named
	}
	return others
}

// declaresNoCode reports whether the settings ask for a wheel that only has dependencies.
func (m *manifest) declaresNoCode() bool {
	tool := m.settings.table("tool", "setuptools")
	_, inConfig := m.config["options"]["packages"]
	isEmpty := func(key string) bool { return tool.list(key) != nil && len(tool.list(key)) == 0 }
	return m.hatchSetting("bypass-selection") == true || isEmpty("packages") || isEmpty("py-modules") || inConfig && m.config.get("options", "packages") == ""
}

// lacked returns the files of the commit that the back end installs, and that the package does not have.
func (d *distribution) lacked(m *manifest) (missing []string) {
	shipped := map[string][]string{} // of a wheel, by install scheme
	for _, member := range d.paths {
		scheme, rest := d.dataPath(member)
		shipped[scheme] = append(shipped[scheme], rest)
	}
	selects := m.selector()
	for scheme, places := range map[string]map[string]string{purelib: m.modules, "data": m.data, "scripts": m.scripts} {
		slices.Sort(shipped[scheme])
		for prefix, from := range places {
			for _, file := range m.paths.withPrefix(clean(m.dir, from)) {
				rest, ok := below(file, clean(m.dir, from))
				source, installed := clean(from, rest), clean(prefix, rest)
				switch {
				case !ok, ecosystem.IsHidden(rest), isCompiled(file), lookUp(places, installed) != source:
				case d.wheel && ecosystem.Has(shipped[scheme], installed):
				case !d.wheel && (ecosystem.Has(d.paths, source) || strings.HasPrefix(source, "../")):
				case scheme != purelib || selects(source, installed):
					missing = append(missing, file)
				}
			}
		}
	}
	return missing
}

func isCompiled(file string) bool {
	return path.Ext(file) == ".pyc" || path.Ext(file) == ".pyo" || strings.Contains(file, "__pycache__/")
}

func (m *manifest) selector() selector {
	tool := m.settings.table("tool")
	switch m.backend {
	case "hatchling":
		return m.hatchSelector()
	case "poetry":
		return poetrySelector(tool.table("poetry"))
	case "pdm":
		build := tool.table("pdm", "build")
		return byPatterns(ecosystem.Anchored(build.texts("includes")...), ecosystem.Anchored(slices.Concat(build.texts("excludes"), build.texts("source-includes"), []string{"tests", "build"})...))
	case "setuptools":
		return m.setuptoolsSelector(m.setuptoolsSettings(tool.table("setuptools")))
	}
	return byPatterns(nil, ecosystem.Anchored(tool.table("flit", "sdist").texts("exclude")...))
}

// byPatterns selects the files that include lists, or all without it, unless one of the excludes lists them.
func byPatterns(include []string, excludes ...[]string) selector {
	return func(source, _ string) bool {
		lists := func(patterns []string) bool { return ecosystem.IsListed(patterns, source) }
		return (len(include) == 0 || lists(include)) && !slices.ContainsFunc(excludes, lists)
	}
}

// gitIgnores reports whether a .gitignore above a file lists it. Hatchling then leaves it out.
func (m *manifest) gitIgnores(source string) bool {
	file := clean(m.dir, source)
	for dir := file; dir != "" && dir != "/"; {
		dir = clean(path.Dir(dir))
		patterns, _ := ecosystem.IgnoreFile(m.commit, clean(dir, ".gitignore"))
		if rest, _ := below(file, dir); ecosystem.IsListed(patterns, rest) {
			return true
		}
	}
	return false
}

func (m *manifest) hatchSelector() selector {
	var own table
	if text := m.text("hatch.toml"); len(text) <= maxManifestBytes {
		_ = toml.Unmarshal([]byte(text), &own) // a damaged file excludes nothing
	}
	var excludes [][]string
	onlyPackages := false
	for _, build := range []table{m.settings.table("tool", "hatch", "build"), own.table("build")} {
		for _, t := range []table{build, build.table("targets", "wheel"), build.table("targets", "sdist")} {
			excludes = append(excludes, t.texts("exclude"))
			onlyPackages = onlyPackages || t["only-packages"] == true
		}
	}
	s := table{}
	for _, key := range []string{"include", "packages", "only-include", "force-include"} {
		s[key] = m.hatchSetting(key)
	}
	var forced []string
	for source := range s.table("force-include") {
		forced = append(forced, ecosystem.Anchored(source)...)
	}
	selects := byPatterns(slices.Concat(s.texts("include"), ecosystem.Anchored(s.texts("packages")...), ecosystem.Anchored(s.texts("only-include")...)), excludes...)
	return func(source, installed string) bool {
		inPackage := !onlyPackages || m.has(clean(path.Dir(source), "__init__.py"))
		return ecosystem.IsListed(forced, source) || selects(source, installed) && inPackage && !m.gitIgnores(source)
	}
}

func poetrySelector(poetry table) selector {
	var include []string
	for _, item := range poetry.list("packages") {
		entry, _ := item.(map[string]any)
		if formats := append(table(entry).texts("format"), table(entry).text("format")); entry["format"] == nil || slices.Contains(formats, "wheel") {
			include = append(include, ecosystem.Anchored(clean(table(entry).text("from"), table(entry).text("include")))...)
		}
	}
	return byPatterns(include, ecosystem.Anchored(poetry.texts("exclude")...))
}

// setuptoolsSelector selects the modules of the packages that the settings name or find, and the data files that the
// settings name.
func (m *manifest) setuptoolsSelector(s table) selector {
	template := m.manifestTemplate()
	return func(source, installed string) bool {
		if source == "setup.py" || template.removes(source) {
			return false
		}
		module, isModule := strings.CutSuffix(installed, ".py")
		if !isModule {
			return m.isPackageData(s, source, installed, m.includesPackageData(s) && template.adds(source))
		}
		return slices.Contains(s.texts("py-modules"), dotted(module)) || m.isPackage(s, path.Dir(source), path.Dir(installed))
	}
}

func dotted(installed string) string { return strings.ReplaceAll(installed, "/", ".") }

// isPackage reports whether setuptools packs the modules of a directory.
func (m *manifest) isPackage(s table, source, installed string) bool {
	find := s.table("packages", "find")
	switch {
	case s["packages"] == nil && s["py-modules"] == nil: // it discovers all directories that Python can import
		return installed == "." || !strings.ContainsAny(installed, ".- ")
	case find == nil:
		return slices.Contains(s.texts("packages"), dotted(installed))
	case strings.Contains(installed, "."):
		return false
	}
	for dir, name := source, installed; name != "." && name != "/" && find["namespaces"] == false; dir, name = path.Dir(dir), path.Dir(name) {
		if !m.has(clean(dir, "__init__.py")) {
			return false
		}
	}
	return (find["include"] == nil || ecosystem.IsListed(find.texts("include"), dotted(installed))) && !ecosystem.IsListed(find.texts("exclude"), dotted(installed))
}

// includesPackageData reports whether a wheel gets the files that MANIFEST.in adds to its packages.
func (m *manifest) includesPackageData(s table) bool {
	if value := m.config.get("options", "include_package_data"); value != "" {
		return value == "1" || strings.EqualFold(value, "true")
	}
	return m.settings["project"] != nil && m.script == "" && s["include-package-data"] != false
}

// isPackageData reports whether a file is data of a package, because the table package-data names it or because it is
// included.
func (m *manifest) isPackageData(s table, source, installed string, included bool) bool {
	for dir, name := path.Dir(source), path.Dir(installed); name != "." && name != "/"; dir, name = path.Dir(dir), path.Dir(name) {
		rest := strings.TrimPrefix(installed, name+"/")
		names := func(key, section string) bool {
			globs := slices.Concat(s.table(key).texts("*"), s.table(key).texts(dotted(name)), configList(m.config[section]["*"], ","), configList(m.config[section][dotted(name)], ","))
			return slices.ContainsFunc(globs, func(glob string) bool { return ecosystem.Matches(glob, rest) })
		}
		if names("exclude-package-data", "options.exclude_package_data") {
			return false
		}
		if (included || names("package-data", "options.package_data")) && m.isPackage(s, dir, name) {
			return true
		}
	}
	return false
}

// template is a MANIFEST.in, whose lines add files to an sdist and remove files from it.
type template []templateLine

type templateLine struct {
	removes bool
	globs   []string
}

func (m *manifest) manifestTemplate() (t template) {
	for text := range strings.Lines(m.text("MANIFEST.in")) {
		text, _, _ = strings.Cut(text, "#")
		words := strings.Fields(text)
		if len(words) < 2 {
			continue
		}
		dir, globs := "", words[1:]
		if strings.HasPrefix(words[0], "global-") {
			dir = "**"
		} else if strings.HasPrefix(words[0], "recursive-") {
			dir = globs[0] + "/**"
			globs = globs[1:]
		}
		line := templateLine{removes: words[0] == "prune" || strings.HasSuffix(words[0], "exclude")}
		for _, glob := range globs {
			if words[0] == "graft" || words[0] == "prune" {
				glob += "/**"
			}
			line.globs = append(line.globs, path.Join(dir, glob))
		}
		t = append(t, line)
	}
	return t
}

// last returns the last line that names a file, or nil.
func (t template) last(file string) *templateLine {
	for _, line := range slices.Backward(t) {
		if slices.ContainsFunc(line.globs, func(glob string) bool { return ecosystem.Matches(glob, file) }) {
			return &line
		}
	}
	return nil
}

func (t template) adds(file string) bool {
	line := t.last(file)
	return line != nil && !line.removes
}

func (t template) removes(file string) bool {
	line := t.last(file)
	return line != nil && line.removes
}
