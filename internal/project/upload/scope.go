package upload

import (
	"path"
	"slices"
	"strings"

	"gavel/cas/tree"
	"gavel/cas/tree/ignore"
)

// Scope limits what a build gets from its directory. The zero value sets no limit.
type Scope struct {
	// Only, unless nil, selects the files. Results of other builds and added files do not pass through it.
	Only *ignore.Selection
	// Always lists files that are uploaded although Only lacks them.
	Always []string
	// NoCommit leaves out each .git, and the variables that come from the commit.
	NoCommit bool
	// Listing, unless nil, stands in for a new look at the directory. It is used only with NoCommit, because a .git must
	// describe the checkout as it is now.
	Listing *Listing

	dirs map[string]bool // those in which Listing has selected files; nil if it is not used
}

func (s *Scope) listed() bool { return s.NoCommit && s.Listing != nil }

// findDirs notes the directories that a scan must enter.
func (s *Scope) findDirs() {
	if !s.listed() || s.Only == nil {
		return
	}
	s.dirs = map[string]bool{}
	for _, file := range s.Listing.Files {
		dir, unread := strings.CutSuffix(file, "/")
		if unread && s.Only.MayHaveBelow(dir) || s.has(file, false) {
			markAbove(s.dirs, file)
		}
	}
}

// has reports whether a scan must look at a path.
func (s *Scope) has(p string, isDir bool) bool {
	switch {
	case s.NoCommit && path.Base(p) == gitDirectory:
		return false
	case !isDir:
		return s.Only.Has(p) || slices.Contains(s.Always, p)
	case s.dirs != nil:
		return s.dirs[p]
	}
	return s.Only.MayHaveBelow(p) || slices.ContainsFunc(s.Always, func(file string) bool { return strings.HasPrefix(file, p+"/") })
}

// withoutEmptyDirs removes the directories that have no file. A build must not run again because a directory has
// appeared beside its files, or because a commit has removed one that was empty already.
func withoutEmptyDirs(entries []tree.Entry) []tree.Entry {
	needed := map[string]bool{}
	for _, e := range entries {
		if e.Type != tree.Dir {
			markAbove(needed, e.Path)
		}
	}
	return slices.DeleteFunc(entries, func(e tree.Entry) bool { return e.Type == tree.Dir && !needed[e.Path] })
}
