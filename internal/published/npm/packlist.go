package npm

import (
	"path"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/published/ecosystem"
)

// maxAlternatives limits the patterns into which the braces of one pattern expand.
const maxAlternatives = 64

// neverPacked lists what npm, yarn or pnpm leave out by themselves, besides hidden files.
var neverPacked = strings.Fields("node_modules CVS *.orig npm-debug.log config.gypi package-lock.json yarn.lock pnpm-lock.yaml bun.lock bun.lockb /archived-packages")

// packlist decides which files of a directory of the commit belong into its package. The packers differ in details, so
// it demands only the files that all of them pack.
type packlist struct {
	commit  ecosystem.Commit
	root    string
	files   []string            // the patterns of the key "files"; nil without it
	ignores map[string][]string // the patterns of .npmignore or .gitignore, by directory of the commit
}

// missingFiles returns a hazard if a package lacks files that a packer takes from the directory root.
func missingFiles(pkg ecosystem.Package, commit ecosystem.Commit, root string) []ecosystem.Verdict {
	own, _ := readManifest(commit, path.Join(root, manifestFile)) // a damaged manifest has no key "files"
	p := &packlist{commit: commit, root: root, files: filePatterns(own), ignores: map[string][]string{}}
	var missing []string
	for _, file := range ecosystem.Below(commit.Paths(), root) {
		if ecosystem.Has(pkg.Paths(), file) || !p.demands(file) {
			continue
		}
		if pkg.Top == packedTop || commit.Exports(path.Join(root, file)) { // git archive may have made any other tar
			missing = append(missing, file)
		}
	}
	return ecosystem.Lacks(missing, "which npm packs")
}

func (p *packlist) demands(file string) bool {
	switch {
	case ecosystem.IsHidden(file), ecosystem.IsListed(neverPacked, file), p.commit.Links[path.Join(p.root, file)]:
		return false
	case p.files == nil && ecosystem.IsAccessory(file), p.files != nil && !ecosystem.IsListed(p.files, file):
		return false
	}
	return !p.ignored(file) && !ecosystem.InNestedPackage(file, p.isPackage)
}

// isPackage reports whether a subdirectory is a package of its own, which yarn leaves out.
func (p *packlist) isPackage(dir string) bool {
	t, _ := readManifest(p.commit, path.Join(p.root, dir, manifestFile)) // most directories have none
	return t["name"] != nil && p.files == nil
}

// ignored reports whether an ignore file lists a file. With the key "files" only those of subdirectories count.
func (p *packlist) ignored(file string) bool {
	full := path.Join(p.root, file)
	for dir := ecosystem.Dir(full); dir != p.root || p.files == nil; dir = ecosystem.Dir(dir) {
		if ecosystem.IsListed(p.ignoresIn(dir), strings.TrimPrefix(full, dir+"/")) {
			return true
		}
		if dir == "" {
			break
		}
	}
	return false
}

func (p *packlist) ignoresIn(dir string) []string {
	if patterns, known := p.ignores[dir]; known {
		return patterns
	}
	lines, ok := ecosystem.IgnoreFile(p.commit, path.Join(dir, ".npmignore"))
	if !ok {
		lines, _ = ecosystem.IgnoreFile(p.commit, path.Join(dir, ".gitignore"))
	}
	var patterns []string
	for _, line := range lines {
		patterns = append(patterns, expand(line)...)
	}
	p.ignores[dir] = patterns
	return patterns
}

// extendedGlob matches a group such as @(test|spec).
var extendedGlob = lazyregexp.New(`[@+*?]?\([^()/]*\)`)

// filePatterns returns the key "files" as patterns for ecosystem.IsListed, or nil if the manifest lacks it.
func filePatterns(t table) []string {
	if t["files"] == nil {
		return nil
	}
	var chosen, negated []string
	for _, entry := range ecosystem.Texts(t["files"]) {
		if rest, ok := strings.CutPrefix(entry, "!"); ok {
			negated = append(negated, expand("!"+extendedGlob.ReplaceAllString(strings.TrimPrefix(rest, "./"), "*"))...)
		} else {
			chosen = append(chosen, ecosystem.Anchored(expand(entry)...)...)
		}
	}
	for _, pattern := range negated { // a negated directory takes its files along
		chosen = append(chosen, pattern, "!"+below(pattern[1:]))
	}
	return append(chosen, "/"+manifestFile)
}

// below returns the pattern for all files below the directories that a pattern matches.
func below(pattern string) string {
	pattern = strings.TrimSuffix(pattern, "/")
	if !strings.Contains(pattern, "/") {
		pattern = "**/" + pattern
	}
	return pattern + "/**"
}

var braces = lazyregexp.New(`^(.*)\{([^{}]*)\}(.*)$`)

// expand turns a pattern such as *.{js,ts} into one pattern for each alternative.
func expand(pattern string) (patterns []string) {
	for queue := []string{pattern}; len(queue) > 0; queue = queue[1:] {
		parts := braces.FindStringSubmatch(queue[0])
		if parts == nil || len(queue)+len(patterns) > maxAlternatives {
			patterns = append(patterns, queue[0])
			continue
		}
		for choice := range strings.SplitSeq(parts[2], ",") {
			queue = append(queue, parts[1]+choice+parts[3])
		}
	}
	return patterns
}
