package explain

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"gavel/cas"
)

// These are the names of the pseudo-settings under which changes below a .git directory are reported. A submodule's
// path may follow the name.
const (
	commitName   = "commit"
	metadataName = "git metadata"
)

// commitChanged is the single Change that summarises the effects of a new commit in the top repository, apart from
// changed sources.
var commitChanged = Change{Kind: Setting, Name: commitName, How: Changed}

// compareGit summarises the differences between two versions of a .git directory as one change. If HEAD, which holds
// the commit's id, differs, the change is a new commit. Otherwise it is a change of metadata: the tags or the index.
func (w walk) compareGit(ctx context.Context, dirs directories) (Difference, error) {
	before, after, err := w.listBoth(ctx, dirs)
	if errors.Is(err, cas.ErrNotFound) {
		return Difference{Gone: true}, nil
	} else if err != nil {
		return Difference{}, err
	}
	c := commitChanged
	if before["HEAD"].digest == after["HEAD"].digest {
		c.Name = metadataName
	}
	if repository := path.Dir(path.Clean(dirs.path)); repository != "." {
		c.Name += " of " + repository
	}
	return Difference{Changes: []Change{c}}, nil
}

// isGitSetting reports whether a change with this kind and name comes from compareGit.
func isGitSetting(kind, name string) bool {
	name, _, _ = strings.Cut(name, " of ")
	return kind == Setting && (name == commitName || name == metadataName)
}

// comesFromCommit reports whether Gavel takes a variable or a property from the commit.
func comesFromCommit(kind, name string) bool {
	return kind == Variable && (name == "SOURCE_DATE_EPOCH" || name == "GAVEL_GIT_DESCRIBE") || kind == Property && name == "source"
}

// withoutGitEffects drops the changes that are only consequences of other changes in the list. A new commit changes the
// variables and properties that Gavel derives from it, and an edited file changes git's index.
func withoutGitEffects(changes []Change) []Change {
	committed := slices.Contains(changes, commitChanged)
	edited := slices.ContainsFunc(changes, func(c Change) bool { return c.Kind == File && c.Before != oldTime })
	return slices.DeleteFunc(changes, func(c Change) bool {
		return committed && c.How == Changed && comesFromCommit(c.Kind, c.Name) || edited && c.Kind == Setting && c.Name == metadataName
	})
}
