package upload

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/cas/tree"
	"gavel/internal/base/gitcheckout"
	"gavel/internal/display/words"
	"gavel/verify/diff"
)

// reportExcluded tells the user which files were not uploaded.
func (s *selection) reportExcluded(say func(format string, args ...any)) {
	for _, list := range [][]string{s.farms, s.keys, s.keepable, s.proofs, s.secrets, s.histories, s.special, s.links, s.copied} {
		slices.Sort(list) // the scan finds them in any order
	}
	// Files of tests come last, because only the first paths are shown.
	slices.SortStableFunc(s.secrets, func(a, b string) int { return testFileRank(a) - testFileRank(b) })
	for _, doubt := range s.doubts[:min(len(s.doubts), words.ShownPaths)] {
		say("%s", doubt)
	}
	if more := len(s.doubts) - words.ShownPaths; more > 0 {
		say("%d more lines or names of %s files are unclear in similar ways", more, IgnoreName)
	}
	if out := s.describeOmitted(); out != "" {
		say("not uploaded: %s", out)
	}
	if len(s.credentials) > 0 {
		say("git's credentials in these files stay on this machine: %s", words.Paths(s.credentials))
	}
	if len(s.rewritten) > 0 {
		say("git changed these files when it checked them out (mostly the ends of lines). The farm builds them as they are in the commit: %s", words.Paths(s.rewritten))
	}
	if len(s.copied) > 0 {
		say("these links lead to files of this machine, and copies of the files are uploaded: %s", words.Paths(s.copied))
	}
	if paths := s.sendable(); len(paths) > 0 {
		say("%s", howToSend(paths))
	}
}

// reportGitFindings tells the user about the files that git ignores, and about Git LFS files and submodules that the checkout
// has not fetched.
func (s *selection) reportGitFindings(say func(format string, args ...any), entries []tree.Entry) {
	// An ignored path may stay behind for another reason, and git does not list an empty directory either.
	ignored := slices.DeleteFunc(slices.Sorted(slices.Values(s.ignored)), func(p string) bool {
		if s.byGit {
			return isEmptyDir(filepath.Join(s.dir, p))
		}
		at, _ := slices.BinarySearchFunc(entries, p, func(e tree.Entry, p string) int { return strings.Compare(e.Path, p) })
		for ; at < len(entries) && (entries[at].Path == p || strings.HasSuffix(p, "/") && strings.HasPrefix(entries[at].Path, p)); at++ {
			if entries[at].Type != tree.Dir {
				return false
			}
		}
		return true
	})
	switch {
	case len(ignored) == 0:
	case s.byGit:
		say("not uploaded, because git ignores them: %s", words.Paths(ignored))
	default:
		say("git ignores these files, but they are uploaded: %s. --git leaves them out", words.Paths(ignored))
	}
	slices.Sort(s.pointers)
	if len(s.pointers) > 0 {
		say("warning: these files are pointers of Git LFS, so the build does not get their content: %s. `git lfs pull` fetches it", words.Paths(s.pointers))
	}
	if s.checkout != nil && len(s.checkout.Empty) > 0 {
		say("warning: these submodules are empty: %s. `%s` fetches them", words.Paths(s.checkout.Empty), gitcheckout.FetchSubmodules)
	}
}

func isEmptyDir(dir string) bool {
	if info, err := os.Lstat(dir); err != nil || !info.IsDir() {
		return false
	}
	inside, err := os.ReadDir(dir)
	return err == nil && len(inside) == 0
}

// testFileRank returns 1 for a file that belongs to tests, and 0 for any other file. It sorts test files last in messages,
// because secrets in them are rarely real.
func testFileRank(p string) int {
	parts := strings.Split(strings.ToLower(p), "/")
	if slices.ContainsFunc(parts[:len(parts)-1], func(d string) bool {
		return slices.Contains([]string{"testdata", "test", "tests", "__tests__", "fixtures", "examples"}, d)
	}) {
		return 1
	}
	return 0
}

// pathOr returns p if it can be written literally in .gavelignore. If p has special characters, it returns the
// placeholder `word`.
func pathOr(p, word string) string {
	if strings.ContainsAny(p, `*?[\`) || diff.QuoteWhole(p) != p {
		return word
	}
	return p
}

// describeOmitted returns a list of the paths that were not uploaded, grouped by reason. It returns "" if there are none.
func (s *selection) describeOmitted() string {
	var kinds []string
	if len(s.farms) > 0 {
		kinds = append(kinds, words.Paths(s.farms)+" (a farm's directory)")
	}
	if len(s.keys) > 0 {
		kinds = append(kinds, words.Paths(s.keys)+" (gavel's private keys and other secrets)")
	}
	if len(s.secrets) > 0 {
		kinds = append(kinds, words.Paths(s.secrets)+" (secrets that git does not track)")
	}
	if len(s.histories) > 0 {
		kinds = append(kinds, words.Paths(s.histories)+" (git repositories without a work tree)")
	}
	if len(s.unreadGit) > 0 {
		kinds = append(kinds, words.Paths(s.unreadGit)+" (git cannot read this, so git describe fails in the build)")
	}
	if len(s.proofs) > 0 {
		kinds = append(kinds, words.Paths(s.proofs)+" (proofs of earlier builds)")
	}
	if len(s.unclear) > 0 {
		kinds = append(kinds, words.Paths(s.unclear)+" (gavel cannot read this as a configuration of git, and it may have credentials)")
	}
	if len(s.unneeded) > 0 {
		kinds = append(kinds, words.Paths(s.unneeded)+" (included by git's configuration, so it may have credentials)")
	}
	if len(s.special) > 0 {
		kinds = append(kinds, words.Paths(s.special)+" (sockets, pipes or devices)")
	}
	if len(s.links) > 0 {
		kinds = append(kinds, words.Paths(s.links)+" (links that lead out of the directory: if the build needs these files, copy them into the directory)")
	}
	if s.named > 0 {
		kinds = append(kinds, fmt.Sprintf("%s named in %s", words.Count(s.named, "path"), IgnoreName))
	}
	return strings.Join(kinds, "; ")
}
