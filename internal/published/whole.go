package published

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/internal/published/ecosystem"
)

// packageManifests are the files by which an installer builds a source archive, besides buildFiles.
var packageManifests = []string{"setup.py", "pyproject.toml", "package.json", "Cargo.toml"}

// partFindings returns the reasons why an archive of no ecosystem is only a part of the commit. Such an archive may
// lack single files, accessories, and the files that git archive leaves out.
func (c *commit) partFindings(l *listing) []ecosystem.Verdict {
	var shipped, lacked []string // without accessories
	folders := map[string]bool{} // at the top of the archive; "" stands for the files there
	for _, p := range l.paths {
		folders[firstFolder(p)] = true
		if !ecosystem.IsAccessory(p) {
			shipped = append(shipped, p)
		}
	}
	all, _ := c.leftOut(l)
	all = slices.DeleteFunc(all, func(p string) bool { return c.isUnexported(p) || ecosystem.IsHidden(p) || ecosystem.Has(l.paths, p) })
	var essential []string
	for _, p := range all {
		if ecosystem.IsAccessory(p) {
			continue
		}
		lacked = append(lacked, p)
		if folder := firstFolder(p); folder != "" && !folders[folder] {
			essential = append(essential, folder)
		} else if slices.Contains(buildFiles, p) || slices.Contains(packageManifests, p) {
			essential = append(essential, p)
		}
	}
	const reason = "so it is only a part of the commit"
	hasTopFile := slices.ContainsFunc(shipped, func(p string) bool { return firstFolder(p) == "" })
	switch {
	case len(l.paths) == 0: // containerFindings says so
		return nil
	case len(folders) == 1 && !folders[""]:
		return ecosystem.Lacks(all, fmt.Sprintf("and holds only the folder %.200q", firstFolder(l.paths[0])))
	case !hasTopFile || len(lacked) > len(shipped):
		return ecosystem.Lacks(lacked, reason)
	}
	return ecosystem.Lacks(essential, reason)
}

// firstFolder returns the first folder of a path with a slash at its end, or "" for a file at the top.
func firstFolder(p string) string { return p[:strings.IndexByte(p, '/')+1] }

// confirmsPart reports whether a job packs the same part of the commit as the published archive. The job's archive
// must have the published file's name, or else be more than a copy of the commit's files. c may be nil.
func (c *counterpart) confirmsPart(published *listing) bool {
	if c == nil || c.fit == 0 && !c.generates() {
		return false
	}
	return !slices.ContainsFunc(c.paths, func(p string) bool { return published.members[p] == nil })
}

// codeSuffixes are the suffixes of the files that Python, Node.js and cargo load.
var codeSuffixes = []string{".py", ".so", ".pyd", ".js", ".cjs", ".mjs", ".node", ".wasm", ".rs"}

// missingCode returns a finding if a published package lacks code that the built one has. Only a build shows generated
// modules, and those that a setup.py chooses. c may be nil.
func (c *counterpart) missingCode(published *listing) []ecosystem.Verdict {
	if c == nil || published.layout.Kind == "" {
		return nil
	}
	var missing []string
	for _, p := range c.paths {
		if published.members[p] == nil && slices.Contains(codeSuffixes, path.Ext(p)) && !ecosystem.IsAccessory(p) {
			missing = append(missing, p)
		}
	}
	return ecosystem.Lacks(missing, fmt.Sprintf("which job %s puts into %.200q", c.job, c.name))
}

// isUnexported reports whether git archive leaves a file out. It knows export-ignore only where a line of a
// .gitattributes names it, and not in a macro.
func (c *commit) isUnexported(p string) bool {
	if c.inSubmodule(p) {
		return true
	}
	for dir := p; dir != "." && dir != "/"; {
		dir = path.Dir(dir)
		if _, known := c.unexported[dir]; !known {
			c.unexported[dir] = c.exportIgnores(path.Join(dir, attributesName))
		}
		if ecosystem.IsListed(c.unexported[dir], strings.TrimPrefix(p, dir+"/")) {
			return true
		}
	}
	return false
}

// exportIgnores returns the lines of a .gitattributes about export-ignore, as the patterns of a .gitignore.
func (c *commit) exportIgnores(attributes string) (patterns []string) {
	lines, _ := ecosystem.IgnoreFile(c, attributes)
	for _, line := range lines {
		words := strings.Fields(line)
		if slices.Contains(words[1:], "export-ignore") {
			patterns = append(patterns, words[0])
		} else if slices.Contains(words[1:], "-export-ignore") || slices.Contains(words[1:], "!export-ignore") {
			patterns = append(patterns, "!"+words[0])
		}
	}
	return patterns
}
