package tree

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"gavel/cas"
)

// WithDirectories computes the tree that results from adding directories to t at the given clean relative paths. It
// returns the new root, and the encoded directories that t does not have. A path that is blocked by a file or symlink
// is skipped. A rewritten directory loses the node properties that ParseDirectory ignores.
//
// The paths and the entries must be within the limits of a tree. maxGrownDirectories and maxGrownBytes also limit the
// work, because a few bytes of paths can require many directories.
func (t *Tree) WithDirectories(paths []string) (root cas.Digest, added map[cas.Digest][]byte, err error) {
	need, budget := &branch{}, &Budget{limits: Limits{Directories: maxGrownDirectories + 1, ListBytes: maxGrownBytes}}
	for _, d := range t.order {
		budget.limits.ListBytes += d.Size
	}
	budget.entries.Store(t.Totals.Entries)
	var branches int64
	for _, p := range paths {
		if _, err := checkPath(p); err != nil {
			return root, nil, cas.Malformed(err)
		}
		at := need
		for name := range strings.SplitSeq(p, "/") {
			if at.below[name] == nil {
				if branches++; branches > maxGrownDirectories {
					return root, nil, fmt.Errorf("%w: the paths lead through more than %d directories", cas.ErrTooLarge, maxGrownDirectories)
				}
				if at.below == nil {
					at.below = map[string]*branch{}
				}
				at.below[name] = &branch{}
			}
			at = at.below[name]
		}
	}
	added = map[cas.Digest][]byte{}
	root, err = t.grow(t.Root, need, added, budget)
	return root, added, err
}

// branch is a directory that WithDirectories must ensure, with its required subdirectories.
type branch struct{ below map[string]*branch }

// grow adds the subdirectories in need to the directory `of`, and returns the resulting digest. If t has no such
// directory, grow starts with an empty one.
func (t *Tree) grow(of cas.Digest, need *branch, added map[cas.Digest][]byte, budget *Budget) (cas.Digest, error) {
	old := t.dirs[of]
	if old == nil {
		old = &Directory{} // new
	} else if len(need.below) == 0 {
		return of, nil
	}
	d := &Directory{Files: old.Files, Directories: slices.Clone(old.Directories), Symlinks: old.Symlinks}
	for _, name := range slices.Sorted(maps.Keys(need.below)) {
		is, i := old.find(name)
		if is == File || is == Symlink {
			continue
		}
		if is != Dir {
			if err := budget.addEntries(1); err != nil {
				return of, err
			}
			i = len(d.Directories)
			d.Directories = append(d.Directories, DirectoryNode{Name: Component{name}}) // checked with its path
		}
		below, err := t.grow(d.Directories[i].Digest, need.below[name], added, budget)
		if err != nil {
			return of, err
		}
		d.Directories[i].Digest = below
	}
	raw, err := d.Encode() // sorts
	if err != nil {
		return of, err
	}
	grown := cas.Of(raw)
	// A large directory that the tree has at many places is written anew for each.
	if err := budget.Admit(grown); err != nil {
		return of, err
	}
	if t.dirs[grown] == nil {
		added[grown] = raw
	}
	return grown, nil
}
