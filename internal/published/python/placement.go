package python

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// placement maps the paths that a wheel installs to their sources in the package's root directory. It contains only the
// files that the build settings select, so a test's mock of another package cannot pass as a part of this one.
type placement struct {
	// modules, data and scripts each map an installed path to a file or directory below the package's root. The installed
	// paths are relative to site-packages, the installation prefix and bin, respectively.
	modules, data, scripts map[string]string
	// guessed is true if setup.py chooses the files, so that only a build can confirm the mapping.
	guessed bool
	// eggBase is the directory in which setuptools writes its .egg-info folder.
	eggBase string
}

// lookUp returns the source of an installed path, using the longest prefix of that path that is a key of places. It
// returns "" if there is none.
func lookUp(places map[string]string, installed string) string {
	for prefix := installed; ; prefix = clean(path.Dir(prefix)) {
		if source, ok := places[prefix]; ok {
			rest, _ := below(installed, prefix)
			return clean(source, rest)
		}
		if prefix == "" || prefix == "/" {
			return ""
		}
	}
}

// locate returns the source path, below the package's root, of an installed module file, or "".
func (p placement) locate(installed string) string { return lookUp(p.modules, installed) }

var licenceName = lazyregexp.New(`(?i)^(licen[cs]e|copying|copyright|notice|authors|unlicense)[^/]*$`)

// dataPath returns the install scheme of a wheel's member, such as "scripts", and its path within that scheme. A member
// outside the .data folder has the scheme purelib.
func (d *distribution) dataPath(member string) (scheme, rest string) {
	inside, ok := strings.CutPrefix(member, strings.TrimSuffix(d.infoDir, ".dist-info")+".data/")
	if !ok {
		return purelib, member
	}
	scheme, rest, _ = strings.Cut(inside, "/")
	if scheme == "platlib" {
		scheme = purelib
	}
	return scheme, rest
}

// source returns the path in the commit for a member of a wheel. It returns "" if the settings choose no file for the member.
func (d *distribution) source(m *manifest, member string) string {
	file := ""
	if name, ok := strings.CutPrefix(member, d.infoDir+"/"); ok {
		if rest, ok := strings.CutPrefix(name, "licenses/"); ok {
			file = rest
		} else if name = strings.TrimPrefix(name, "license_files/"); licenceName.MatchString(name) {
			file = name
		}
	} else {
		scheme, rest := d.dataPath(member)
		file = lookUp(map[string]map[string]string{purelib: m.modules, "data": m.data, "scripts": m.scripts}[scheme], rest)
	}
	if file == "" {
		return ""
	}
	return clean(m.dir, file)
}

func (m *manifest) place() {
	m.modules, m.data, m.scripts = map[string]string{}, map[string]string{}, map[string]string{}
	tool := m.settings.table("tool")
	switch m.backend {
	case "flit_core":
		m.placeModule(m.flitModule(), "", "src")
		if dir := tool.table("flit", "external-data").text("directory"); dir != "" {
			m.data[""] = dir
		}
	case "hatchling":
		m.placeHatch()
	case "poetry":
		m.placePoetry(tool.table("poetry"))
	case "pdm":
		m.placePDM(tool.table("pdm", "build"))
	case "setuptools":
		m.placeSetuptools(tool.table("setuptools"))
	}
}

// importName returns the name of the module that back ends look for by default.
func (m *manifest) importName() string {
	name := cmp.Or(m.settings.table("project").text("name"), m.name)
	name = strings.NewReplacer("-", "_", ".", "_").Replace(name)
	for _, base := range []string{"", "src"} {
		if m.paths.hasDir(clean(m.dir, base, name)) || m.has(clean(base, name+".py")) {
			return name
		}
	}
	return strings.ToLower(name)
}

func (m *manifest) flitModule() string {
	flit := m.settings.table("tool", "flit")
	return cmp.Or(flit.table("module").text("name"), flit.table("metadata").text("module"), strings.ReplaceAll(m.settings.table("project").text("name"), "-", "_"))
}

// placeModule adds a package or a module to the placement. Its source is the first of the directories in bases that
// contains it.
func (m *manifest) placeModule(module string, bases ...string) {
	if module == "" {
		return
	}
	name := strings.ReplaceAll(module, ".", "/")
	for _, base := range bases {
		switch {
		case m.paths.hasDir(clean(m.dir, base, name)):
			m.modules[name] = clean(base, name)
			return
		case m.has(clean(base, name+".py")):
			m.modules[name+".py"] = clean(base, name+".py")
			return
		}
	}
}

// placePattern records that the wheel may install the files that a glob pattern selects. It uses only the part of the
// pattern before the first wildcard. The pattern is relative to the directory `base`, whose content is installed into
// site-packages.
func (m *manifest) placePattern(base, pattern string) {
	if fixed := fixedPart(pattern); fixed != "" {
		m.modules[fixed] = clean(base, fixed)
	}
}

func fixedPart(pattern string) string {
	if at := strings.IndexAny(pattern, "*?[!"); at >= 0 {
		pattern, _ = path.Split(pattern[:at])
	}
	return clean(strings.TrimPrefix(pattern, "/"))
}

// children returns the names in a directory of the root.
func (m *manifest) children(base string) (names []string) {
	prefix := strings.TrimPrefix(clean(m.dir, base)+"/", "/")
	for _, file := range m.paths.withPrefix(prefix) {
		name, _, _ := strings.Cut(file[len(prefix):], "/")
		names = append(names, name)
	}
	return set(names)
}

func (m *manifest) hatchSetting(key string) any {
	build := m.settings.table("tool", "hatch", "build")
	if value, ok := build.table("targets", "wheel")[key]; ok {
		return value
	}
	return build[key]
}

func (m *manifest) placeHatch() {
	s := table{}
	for _, key := range []string{"packages", "sources", "only-include", "include", "force-include", "shared-data", "shared-scripts"} {
		s[key] = m.hatchSetting(key)
	}
	renamed := map[string]string{} // the installed path of a directory
	for _, dir := range s.texts("sources") {
		renamed[clean(dir)] = ""
	}
	for dir := range s.table("sources") {
		renamed[clean(dir)] = s.table("sources").text(dir)
	}
	for _, dir := range s.texts("packages") {
		renamed[fixedPart(dir)] = path.Base(dir)
	}
	chosen := slices.Concat(s.texts("packages"), s.texts("only-include"), s.texts("include"))
	for _, pattern := range chosen {
		if source := fixedPart(pattern); source != "" {
			installed := source
			for _, dir := range slices.Sorted(maps.Keys(renamed)) {
				if rest, ok := below(source, dir); ok {
					installed = clean(renamed[dir], rest)
				}
			}
			m.modules[installed] = source
		}
	}
	if len(chosen) == 0 {
		m.placeModule(m.importName(), "", "src")
	}
	for key, places := range map[string]map[string]string{"force-include": m.modules, "shared-data": m.data, "shared-scripts": m.scripts} {
		for _, source := range slices.Sorted(maps.Keys(s.table(key))) {
			places[fixedPart(s.table(key).text(source))] = source
		}
	}
}

func (m *manifest) placePoetry(poetry table) {
	for _, item := range poetry.list("packages") {
		entry, _ := item.(map[string]any)
		if fixed := fixedPart(table(entry).text("include")); fixed != "" {
			m.modules[clean(table(entry).text("to"), fixed)] = clean(table(entry).text("from"), fixed)
		}
	}
	if poetry["packages"] == nil {
		m.placeModule(m.importName(), "", "src")
	}
}

func (m *manifest) placePDM(build table) {
	base := clean(build.text("package-dir"))
	if build["package-dir"] == nil && m.paths.hasDir(clean(m.dir, "src")) {
		base = "src"
	}
	for _, pattern := range build.texts("includes") {
		if rest, ok := below(clean(pattern), base); ok && rest == "" {
			m.modules[""] = base
		} else if ok {
			m.placePattern(base, rest)
		} else {
			m.placePattern("", pattern)
		}
	}
	if build["includes"] != nil {
		return
	}
	for _, name := range m.children(base) {
		if name != "tests" && m.has(clean(base, name, "__init__.py")) {
			m.placeModule(name, base)
		}
	}
	m.placeModule(m.importName(), base)
}

var scriptPackageDir = lazyregexp.New(`package_dir\s*=\s*\{\s*(?:""|'')\s*:\s*["']([\w./-]+)["']`)

// setuptoolsSettings returns the settings of setup.cfg in the form of the table [tool.setuptools]. Values in tool,
// which is that table, override them.
func (m *manifest) setuptoolsSettings(tool table) table {
	s := table{}
	put := func(into map[string]any, key, value string) {
		var items []any
		for _, item := range configList(value, ",") {
			items = append(items, item)
		}
		if items != nil {
			into[key] = items
		}
	}
	put(s, "py-modules", m.config.get("options", "py_modules"))
	put(s, "script-files", m.config.get("options", "scripts"))
	if packages := strings.TrimSpace(m.config.get("options", "packages")); strings.HasSuffix(packages, ":") {
		find := map[string]any{"namespaces": packages == "find_namespace:"}
		for _, key := range []string{"where", "include", "exclude"} {
			put(find, key, m.config.get("options.packages.find", key))
		}
		s["packages"] = map[string]any{"find": find}
	} else {
		put(s, "packages", packages)
	}
	dirs := map[string]any{}
	for _, pair := range configList(m.config.get("options", "package_dir"), ",") {
		name, dir, _ := strings.Cut(pair, "=")
		dirs[strings.TrimSpace(name)] = strings.TrimSpace(dir)
	}
	if found := scriptPackageDir.FindStringSubmatch(m.script); found != nil {
		dirs[""] = found[1]
	}
	s["package-dir"] = dirs
	maps.Copy(s, tool)
	return s
}

func (m *manifest) placeSetuptools(tool table) {
	s := m.setuptoolsSettings(tool)
	dirs, find := s.table("package-dir"), s.table("packages", "find")
	base := clean(dirs.text(""))
	for _, name := range slices.Concat(s.texts("packages"), s.texts("py-modules")) {
		m.placeModule(name, base)
	}
	places := find.texts("where")
	if places == nil && find != nil {
		places = []string{base}
	}
	for _, where := range places {
		for _, name := range m.children(where) {
			if findsPackage(find, name) && (find["namespaces"] != false || m.has(clean(where, name, "__init__.py"))) {
				m.placeModule(name, where)
			}
		}
	}
	if s["packages"] == nil && s["py-modules"] == nil {
		m.guessed = m.script != ""
		if dirs[""] == nil && m.paths.hasDir(clean(m.dir, "src")) && !strings.Contains(m.script, "packages") && !strings.Contains(m.script, "py_modules") {
			base = "src"
		}
		if base != "" || m.guessed {
			m.modules[""] = base
		} else {
			m.placeModule(m.importName(), "")
		}
	}
	if len(places) == 1 && base == "" {
		base = places[0]
	}
	m.eggBase = clean(cmp.Or(m.config.get("egg_info", "egg_base"), base))
	for name := range dirs {
		if name != "" {
			m.modules[strings.ReplaceAll(name, ".", "/")] = clean(dirs.text(name))
		}
	}
	for _, file := range s.texts("script-files") {
		m.scripts[path.Base(file)] = file
	}
	for dir := range s.table("data-files") {
		for _, file := range s.table("data-files").texts(dir) {
			m.data[clean(dir, path.Base(file))] = file
		}
	}
}

// findsPackage reports whether the settings of setuptools' find allow packages below a top-level name.
func findsPackage(find table, name string) bool {
	matches := func(pattern string) bool {
		ok, _ := path.Match(pattern, name) // a damaged pattern matches nothing
		return ok
	}
	included := find["include"] == nil || slices.ContainsFunc(find.texts("include"), func(pattern string) bool {
		first, _, _ := strings.Cut(pattern, ".")
		return matches(first)
	})
	return included && !strings.Contains(name, ".") && !slices.ContainsFunc(find.texts("exclude"), matches)
}
