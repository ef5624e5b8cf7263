package upload

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/farmdir"
)

var (
	// gitHead matches the content of a git directory's HEAD.
	gitHead = lazyregexp.New(`^(?:ref:\s*refs/\S+|[0-9a-f]{40,64})\s*$`)
	// gitData matches the files of a git directory that hold its history, its references and the state of its work tree.
	// Git writes no URL into them.
	gitData = lazyregexp.New(`^(?:(?:ORIG_|MERGE_|CHERRY_PICK_|REVERT_|REBASE_)?HEAD|index|sharedindex\.\w+|packed-refs|shallow|commondir|gitdir|` +
		`(?:objects|refs|reftable|lfs/objects|annex/objects)(?:/.*)?|info|info/(?:exclude|attributes|sparse-checkout|grafts)|modules)$`)
)

// repoLocation says in which git directory and work tree a directory of the upload lies. Its paths are relative to the
// upload's root.
type repoLocation struct {
	gitDir   string // the git directory that it is or is in, or ""
	workTree string // the nearest directory above that has a .git, or the top
}

// locationOf returns the git directory and the work tree in which dir lies.
func (g *gitFiles) locationOf(dir string) repoLocation {
	at, known := g.places[dir]
	if known {
		return at
	}
	at = repoLocation{workTree: "."}
	if dir != "." {
		at = g.locationOf(path.Dir(dir))
	}
	local := filepath.Join(g.top, dir)
	switch {
	case at.gitDir != "" && gitData.MatchString(below(at.gitDir, dir)):
	case isGitDir(local):
		at.gitDir = dir
	case exists(local, gitDirectory): // also a work tree inside a bare repository
		at = repoLocation{workTree: dir}
	}
	g.places[dir] = at
	return at
}

// isGitDir reports whether dir is the git directory of a repository, a submodule or a linked work tree, whatever its
// name.
func isGitDir(dir string) bool {
	if strings.EqualFold(filepath.Base(dir), gitDirectory) {
		return true
	}
	return gitHead.Match(farmdir.Head(filepath.Join(dir, "HEAD"))) &&
		slices.ContainsFunc([]string{"objects", "refs", "commondir"}, func(name string) bool { return exists(dir, name) })
}

func exists(dir, name string) bool {
	_, err := os.Lstat(filepath.Join(dir, name))
	return err == nil
}

// below returns p relative to dir, which must contain p.
func below(dir, p string) string {
	if dir == "." {
		return p
	}
	return strings.TrimPrefix(p, dir+"/")
}

// inGitDir returns p relative to the git directory that contains it, or "" if p is in no git directory.
func (g *gitFiles) inGitDir(p string) string {
	if dir := g.locationOf(path.Dir(p)).gitDir; dir != "" {
		return below(dir, p)
	}
	return ""
}

// underDotGit reports whether any element of p is .git. No commit can have such a path.
func underDotGit(p string) bool {
	return strings.Contains("/"+strings.ToLower(p)+"/", "/"+gitDirectory+"/")
}
