package python

import (
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/published/ecosystem"
)

// startupFile matches the paths below site-packages that Python runs at each start. Some file systems ignore case.
var startupFile = lazyregexp.New(`(?i)^([^/]*\.(pth|start)|(site|user)customize(/__init__)?\.([^/]*\.)?(py|pyc|so|pyd))$`)

// hazards returns a verdict for each file that Python runs automatically at its start, and for the omitted files that
// belong into the package, or that change an import or the build.
func (d *distribution) hazards(m *manifest) (all []ecosystem.Verdict) {
	for _, member := range d.paths {
		if installed, _ := d.installation(m, member); startupFile.MatchString(installed) {
			all = append(all, verdict(ecosystem.Unread, "Python runs %.200q at each start", member))
		}
	}
	return slices.Concat(all, d.omissions(m), d.missingFiles(m))
}

// omissions returns a verdict for each file of the commit whose absence from the package changes which code Python
// imports, or how the package is built.
func (d *distribution) omissions(m *manifest) (all []ecosystem.Verdict) {
	shipped := map[string]bool{} // the files with code that get installed, by their paths in the commit
	for _, member := range d.paths {
		if _, source := d.installation(m, member); source != "" && path.Ext(member) == ".py" {
			shipped[source] = true
		}
	}
	present := map[string]bool{}
	for _, member := range d.paths {
		if d.wheel {
			present[d.source(m, member)] = true
		} else {
			present[clean(m.dir, member)] = true
		}
	}
	omitted := map[string]bool{}
	for file := range shipped {
		for _, rival := range m.foundBefore(file) {
			if m.paths.has(rival) && !present[rival] {
				omitted[rival] = true
			}
		}
	}
	for _, file := range slices.Sorted(maps.Keys(omitted)) {
		all = append(all, verdict(ecosystem.Unread, "the package leaves out %.200q, which changes what an import finds", file))
	}
	for _, file := range []string{"pyproject.toml", "setup.py", "setup.cfg", "hatch.toml", "pdm_build.py"} {
		read := file == "pyproject.toml" || strings.HasPrefix(file, "setup.") == (m.backend == "setuptools")
		if !d.wheel && read && m.has(file) && !d.paths.has(file) {
			all = append(all, verdict(ecosystem.Unread, "the sdist leaves out %q, which changes how it is built", file))
		}
	}
	return all
}

// installation returns a member's path below site-packages and its path in the commit. Each is "" if the member has none.
func (d *distribution) installation(m *manifest, member string) (installed, source string) {
	if d.wheel {
		scheme, rest := d.dataPath(member)
		if scheme == purelib {
			return rest, d.source(m, member)
		}
		if at := strings.LastIndex(strings.ToLower(rest), "-packages/"); at >= 0 { // data can reach lib/python3.N/site-packages
			return rest[at+len("-packages/"):], ""
		}
		return "", ""
	}
	longest := -1
	for prefix, dir := range m.modules {
		if rest, ok := below(member, dir); ok && len(dir) > longest {
			installed, source, longest = clean(prefix, rest), clean(m.dir, member), len(dir)
		}
	}
	if installed == "" && !strings.Contains(member, "/") { // the build runs in this directory
		installed = member
	}
	return installed, source
}

// foundBefore returns the paths that could run first, or instead, when Python imports the module at the path `file`.
// For pkg/a.py these include pkg/a/__init__.py, a compiled pkg/a.so, and pkg/__init__.py. The paths are those of the
// commit, and need not exist.
func (m *manifest) foundBefore(file string) (rivals []string) {
	module := strings.TrimSuffix(file, ".py")
	rivals = append(rivals, module+"/__init__.py")
	for _, other := range m.paths.withPrefix(module + ".") {
		if ext := path.Ext(other); (ext == ".so" || ext == ".pyd") && path.Dir(other) == path.Dir(file) {
			rivals = append(rivals, other)
		}
	}
	for dir := clean(path.Dir(file)); len(dir) > len(m.dir) && dir != "/"; dir = clean(path.Dir(dir)) {
		if base, ok := m.modules[""]; ok && dir == clean(m.dir, base) {
			break
		}
		if m.paths.has(dir + "/__init__.py") {
			rivals = append(rivals, dir+"/__init__.py")
		} else {
			rivals = append(rivals, dir+".py") // a module comes before a folder without __init__.py
		}
	}
	return rivals
}
