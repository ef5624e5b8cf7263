package safegitconfig

import (
	"fmt"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// needed lists the git variables that a build may need: those that decide whether git can read a repository, and how
// git describe, git status and git commit behave. None of them holds a credential.
var needed = strings.Fields(`
	core.repositoryformatversion core.bare core.worktree core.abbrev core.filemode core.symlinks
	core.ignorecase core.precomposeunicode core.autocrlf core.eol core.safecrlf core.trustctime
	core.checkstat core.quotepath core.logallrefupdates core.sparsecheckout core.sparsecheckoutcone
	core.excludesfile core.attributesfile core.usereplacerefs index.sparse
	extensions.objectformat extensions.compatobjectformat extensions.refstorage
	extensions.worktreeconfig extensions.relativeworktrees extensions.submodulepathconfig
	diff.ignoresubmodules status.showuntrackedfiles tag.sort versionsort.suffix user.name user.email
	remote.*.fetch remote.*.promisor remote.*.partialclonefilter branch.*.merge submodule.active
	submodule.*.active submodule.*.path submodule.*.gitdir submodule.*.branch submodule.*.ignore`)

// neededURLs lists the git variables that a build needs and whose values can be URLs, which may contain credentials.
var neededURLs = []string{"remote.*.url", "submodule.*.url", "branch.*.remote", "extensions.partialclone"}

var (
	// lfs matches the filter values that git lfs install writes. Other filters are arbitrary commands, which may contain
	// secrets.
	lfs = lazyregexp.New(`^(?:true|git-lfs (?:clean|smudge|filter-process)(?: --skip| --| %f)*)$`)

	withScheme = lazyregexp.New(`^([A-Za-z][A-Za-z0-9+]*://)([^/?#]*@)?((?:[\w.-]*|\[[0-9A-Fa-f:]+\])(?::\d+)?(?:/[^@?#]*)?)(?:[?#][^@]*)?$`)
	likeSCP    = lazyregexp.New(`^()([^/]*@)?([\w.-]+:[^:@?#]*)$`)
	escaped    = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)
)

// withoutCredentials returns a URL without its user, password and query. It keeps the user name "git", which is the
// same for everybody. ok is false if the URL's form is unknown.
func withoutCredentials(url string) (clean string, ok bool) {
	if !strings.ContainsAny(url, ":@") {
		return url, true // a path, or the name of a remote
	}
	form := likeSCP
	if strings.Contains(url, "://") {
		form = withScheme
	}
	m := form.FindStringSubmatch(url)
	if m == nil {
		return "", false
	}
	if m[2] != "git@" {
		m[2] = ""
	}
	return m[1] + m[2] + m[3], true
}

// Needed returns a git configuration file with only those settings that a repository needs in a build. Its URLs have no
// credentials.
func Needed(settings []Setting) []byte {
	var out []byte
	last := ""
	for _, s := range settings {
		keep := slices.Contains(needed, s.name()) || s.Section == "filter" && s.Subsection == "lfs" && lfs.MatchString(s.Value)
		if slices.Contains(neededURLs, s.name()) {
			s.Value, keep = withoutCredentials(s.Value)
		}
		// The name of a remote can be its URL.
		if !keep || strings.ContainsAny(s.Subsection, ":\n") {
			continue
		}
		section := s.Section
		if s.Subsection != "" {
			section += ` "` + escaped.Replace(s.Subsection) + `"`
		}
		if section != last {
			out, last = fmt.Appendf(out, "[%s]\n", section), section
		}
		value := escaped.Replace(s.Value)
		if strings.ContainsAny(value, "#;\t") || strings.TrimSpace(value) != value {
			value = `"` + value + `"`
		}
		out = fmt.Appendf(out, "\t%s = %s\n", s.Key, value)
	}
	return out
}
