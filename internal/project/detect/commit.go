package detect

import (
	"bytes"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// commitWords lists the variables that a job gets from its commit, and the tools that are known to read the commit.
var commitWords = strings.Fields(`GAVEL_GIT_DESCRIBE SOURCE_DATE_EPOCH __DATE__ __TIME__ __TIMESTAMP__ GIT_EXECUTABLE $(GIT) ${GIT} vcs_tag workspace_status_command
setuptools_scm setuptools-scm use_scm_version hatch-vcs hatch_vcs versioneer versioningit dynamic-versioning dynamic_versioning pbr= "pbr 'pbr "scm"
vergen:: shadow_rs git2 jgit grgit axion-release nebula.release buildnumber-maven husky lefthook docusaurus vitepress`)

// gitUse matches a line that starts git, reads its directory, or names a plugin that does.
var gitUse = lazyregexp.New(`\bgit\b.{0,80}\b(describe|rev-parse|rev-list|log|show|status|ls-files|archive|tag|diff|branch|symbolic-ref|submodule)\b|` +
	`["'\s/]\.git(["'\s/)]|$)|[("']git["']|\bgit[-_.]?(rev|version|Version|describe|commit|properties|hooks)`)

// readsCommit reports whether a file's text shows a use of the commit.
func readsCommit(_ string, text []byte) bool {
	for line := range bytes.Lines(text) {
		if bytes.Contains(line, []byte("git")) && gitUse.Match(line) { // the pattern alone would take seconds for a large project
			return true
		}
	}
	return slices.ContainsFunc(commitWords, func(word string) bool { return bytes.Contains(text, []byte(word)) })
}

// mayReadCommit reports whether a file that a build of this kind may run or compile shows a use of the commit. A wrong yes only
// costs results from the cache, so the search is broad.
func (t *tree) mayReadCommit(kind string) bool {
	wanted := func(name string) bool {
		switch kind {
		case "Go":
			return hasEnding(name, ".go", ".c", ".h")
		case "Rust":
			return hasEnding(name, ".rs", ".c", ".h", "Cargo.toml")
		}
		document := hasEnding(strings.ToLower(name), ".md", ".rst", ".adoc", ".html", ".texi", ".tex", ".po", ".lock", "-lock.json", "-lock.yaml", "readme", "changelog", "news")
		return !document && (name == ".bazelrc" || name[0] != '.') && name != "gavel.toml"
	}
	all := &tree{files: t.files, everywhere: kind != "Go"} // go builds nothing in those directories but vendored modules
	return all.search(".", wanted, readsCommit)
}

// setCommitless sets p.Commitless, and the same field of its Test.
func (p *Project) setCommitless(t *tree) {
	if p.stamped && p.Test == nil || t.mayReadCommit(p.Kind) {
		return
	}
	p.Commitless = !p.stamped
	if p.Test != nil {
		p.Test.Commitless = true
	}
}
