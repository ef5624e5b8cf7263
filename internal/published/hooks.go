package published

import (
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/project/jobfile"
	"gavel/internal/published/gomodule"
)

// A project may rewrite its own files when it packs them, for example to insert a version. A changed file contradicts such a commit
// only if that code has run here, and has left the file alone.

// hookRule recognises one kind of code that runs before or while a package is packed.
type hookRule struct {
	kinds []string // of the archives that it packs
	// file matches the code's path below the package's directory, and text its content. A nil text matches any content.
	file, text *lazyregexp.Regexp
	// byTool is true if the packing tool runs the code, so that it has run in each job that has made the package.
	byTool bool
}

var (
	plainKinds  = []string{KindSources, kindArchive}
	pythonKinds = []string{"sdist", "wheel"}
)

// hookRules has the scripts first, because no job of gavel's guess runs them.
var hookRules = []hookRule{
	{kinds: plainKinds, file: lazyregexp.New(`(?i)^((scripts?|tools?|utils?|bin|build-aux|maint|ci)/)?` +
		`(((make|mk|do|create|build|prepare)[-_]?(release|dist|tarball|tgz)|release)([-_](tarball|archive|dist))?)(\.(sh|bash|py|pl|rb))?$`), text: lazyregexp.New(`\A#!|\bgit archive\b|\bdist\b`)},
	{kinds: plainKinds, file: lazyregexp.New(`(^|/)meson\.build$`), text: lazyregexp.New(`\badd_dist_script\(`)},
	{kinds: plainKinds, file: lazyregexp.New(`(^|/)Makefile\.am$`), text: lazyregexp.New(`(?m)^([\w-]+ +)*dist-hook\b`), byTool: true},
	{kinds: []string{"npm package"}, file: lazyregexp.New(`^package\.json$`), text: lazyregexp.New(`"(prepublish|prepublishOnly)"\s*:\s*"`)},
	{kinds: []string{"npm package"}, file: lazyregexp.New(`^package\.json$`), text: lazyregexp.New(`"(prepack|prepare)"\s*:\s*"`), byTool: true},
	{kinds: pythonKinds, file: lazyregexp.New(`^setup\.py$`), text: lazyregexp.New(`cmdclass|use_scm_version`), byTool: true},
	{kinds: pythonKinds, file: lazyregexp.New(`^(hatch|pdm)_build\.py$`), byTool: true},
	{kinds: pythonKinds, file: lazyregexp.New(`^(pyproject|hatch)\.toml$`), byTool: true,
		text: lazyregexp.New(`(?m)^\[(tool\.hatch\.)?build\.[\w.]*hooks\b|^\[tool\.(setuptools\.cmdclass|setuptools_scm|poetry\.build|poetry-dynamic-versioning|versioningit)\b`)},
}

// unrunHook returns the path of a file of the commit that has code for packing the account's file, if that code has not run. It
// returns "" if there is none.
func (j judgement) unrunHook() string {
	if j.convicts() {
		return ""
	}
	if j.built == nil && !j.Exhausted && j.Kind() != gomodule.Kind && j.hasJobWithOutputs() { // go packs a module without running anything
		return jobfile.Name
	}
	root := strings.TrimPrefix(j.listing.layout.Root+"/", "/")
	for _, rule := range hookRules {
		if !slices.Contains(rule.kinds, j.Kind()) || rule.byTool && j.toolHasRun() {
			continue
		}
		for _, p := range j.commit.paths {
			if below, inRoot := strings.CutPrefix(p, root); inRoot && rule.file.MatchString(below) && j.commit.matches(p, rule.text) {
				return p
			}
		}
	}
	return ""
}

// toolHasRun reports whether a job has made the package with the tool of its kind. A job may pack sources with git archive, and only
// make dist generates a configure.
func (j judgement) toolHasRun() bool {
	return j.built != nil && (j.listing.layout.Kind != "" || j.built.made["configure"] != nil)
}

// hasJobWithOutputs reports whether the commit's gavel.toml has a job that makes files. A file that gavel cannot read may have one.
func (l *Ledger) hasJobWithOutputs() bool {
	text, found := l.commit.Read(path.Join(l.Release.Prefix, jobfile.Name))
	if !found {
		return false
	}
	jobs, err := jobfile.Read(text)
	return err != nil || slices.ContainsFunc(jobs, func(j *jobfile.Job) bool { return len(j.Outputs()) > 0 })
}

// matches reports whether a file's content matches a pattern, which may be nil.
func (c *commit) matches(p string, pattern *lazyregexp.Regexp) bool {
	text, ok := c.Read(p)
	return ok && (pattern == nil || pattern.Match(text))
}
