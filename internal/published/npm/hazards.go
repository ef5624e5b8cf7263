package npm

import (
	"path"
	"slices"
	"strings"

	"gavel/internal/published/ecosystem"
)

// endings are the suffixes that Node.js's require appends to a path, in the order in which it tries them.
var endings = []string{"", ".js", ".json", ".node", "/package.json", "/index.js", "/index.json", "/index.node"}

// implicitHazards returns a hazard for each file that takes effect although no script or import names it: a top-level .gyp
// file, or a bundled node_modules.
func implicitHazards(published table, shipped ecosystem.Paths) (hazards []ecosystem.Verdict) {
	seen := map[string]bool{}
	for _, name := range shipped {
		if path.Ext(name) == ".gyp" && ecosystem.Dir(name) == "" && published["gypfile"] != false {
			hazards = append(hazards, ecosystem.Judge(ecosystem.Unread, "npm runs node-gyp on %q when it installs the package", name))
		}
		if before, _, ok := strings.Cut("/"+name, "/node_modules/"); ok && !seen[before] {
			seen[before] = true
			hazards = append(hazards, ecosystem.Judge(ecosystem.Unread, "require prefers %q to the installed dependencies", (before + "/node_modules")[1:]))
		}
	}
	return hazards
}

// omissions returns a hazard for each file of the commit whose absence from the package changes which code is loaded.
func omissions(published table, shipped, committed ecosystem.Paths) (hazards []ecosystem.Verdict) {
	add := func(format string, args ...any) {
		hazards = append(hazards, ecosystem.Judge(ecosystem.Unread, format, args...))
	}
	hasCode := map[string]bool{}
	for _, name := range shipped {
		if slices.Contains([]string{".js", ".cjs", ".mjs", ".node"}, path.Ext(name)) {
			for dir := ecosystem.Dir(name); dir != "" && !hasCode[dir]; dir = ecosystem.Dir(dir) {
				hasCode[dir] = true
			}
		}
	}
	main := resolve(committed, path.Clean(ecosystem.Text(published["main"])))
	for _, name := range committed {
		if shipped.Has(name) {
			continue
		}
		switch other := replacement(name, shipped, committed); {
		case other != "":
			add("it lacks %q, so require finds %q in its place", name, other)
		case name == main:
			add("it lacks %q, which its package.json names as main", name)
		case name == "npm-shrinkwrap.json":
			add("it lacks %q, so npm installs other versions of its dependencies", name)
		case path.Base(name) == manifestFile && hasCode[ecosystem.Dir(name)]:
			add("it lacks %q, which says how the code beside it is loaded", name)
		}
	}
	return hazards
}

// installed returns the paths that npm would install from the package. npm does not unpack symbolic links. The result
// omits a link only if that matters, because Node.js or npm would behave differently without it.
func installed(pkg ecosystem.Package) ecosystem.Paths {
	all := ecosystem.Paths(pkg.Paths())
	return slices.DeleteFunc(slices.Clone(all), func(name string) bool {
		if name != "npm-shrinkwrap.json" && path.Base(name) != manifestFile && !hasFallback(all, name) {
			return false
		}
		_, isFile := pkg.Digest(name)
		return !isFile
	})
}

// hasFallback reports whether require would find another of the files if the named file were missing.
func hasFallback(files ecosystem.Paths, name string) bool {
	for i, ending := range endings {
		request, ok := strings.CutSuffix(name, ending)
		if ok && slices.ContainsFunc(endings[i+1:], func(later string) bool { return files.Has(request + later) }) {
			return true
		}
	}
	return false
}

// resolve returns the file that require finds for a path, or "".
func resolve(files ecosystem.Paths, request string) string {
	for _, ending := range endings {
		if name := strings.TrimPrefix(request+ending, "./"); files.Has(name) {
			return name
		}
	}
	return ""
}

// replacement returns the file that Node.js's require would load in place of a missing file, or "" if there is none.
// The argument `omitted` is a path that the commit has and the package lacks. For example, a/index.js can take the
// place of a.js.
func replacement(omitted string, shipped, committed ecosystem.Paths) string {
	for _, ending := range endings {
		if request, ok := strings.CutSuffix(omitted, ending); ok && resolve(committed, request) == omitted {
			if other := resolve(shipped, request); other != "" {
				return other
			}
		}
	}
	return ""
}
