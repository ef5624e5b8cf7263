package inputcache

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/cas"
	"gavel/cas/tree"
)

// The actions of one library have nearly the same inputs. So a new tree takes the directories that it has in common
// with an unused one, which leaves the cache. A directory moves whole, at the moment when it would have been created.
// So its entries keep their order, and no file is in two trees.

// donor is a recently written tree, with its listing. A new tree may take over its directories instead of writing them
// again.
type donor struct {
	tree    *cachedTree
	listing *tree.Tree
}

// graft is an old tree that was removed from the cache so that a new tree can take over their common directories. The
// zero graft has no directories.
type graft struct {
	dir    string          // the caller removes it
	common map[string]bool // the paths of the topmost directories that are equal in both trees
}

// addDonor remembers a complete tree as a candidate whose directories a later tree may take over. It skips volumes, small
// trees and trees with too many entries. c.mu must be held.
func (c *Cache) addDonor(t *cachedTree, listing *tree.Tree) {
	if !t.volume && t.bytes > smallTreeBytes && listing.Totals.Entries <= donorEntries {
		c.donors = slices.DeleteFunc(c.donors, func(d donor) bool { return c.trees[d.tree.key] != d.tree })
		c.donors = append(c.donors, donor{t, listing})
		c.donors = slices.Delete(c.donors, 0, max(0, len(c.donors)-maxDonors))
	}
}

// takeDonor finds the unused tree that has the most in common with a new tree, and removes it from the cache for reuse.
// The common part must be more than half of the old tree, so that a small tree never destroys a large one.
func (c *Cache) takeDonor(o Options, listing *tree.Tree) (g graft) {
	usable := func(t *cachedTree) bool {
		return c.trees[t.key] == t && t.users == 0 && !t.doubted && t.key.options == o
	}
	c.mu.Lock()
	donors := slices.DeleteFunc(slices.Clone(c.donors), func(d donor) bool { return !usable(d.tree) })
	c.mu.Unlock()
	var best *cachedTree
	var maximum int64
	for _, d := range donors { // without the lock: the size of a complete tree never changes
		common := map[string]bool{}
		if bytes := findCommonDirs(listing, d.listing, listing.Root, d.listing.Root, "", common); bytes > max(maximum, d.tree.bytes/2) {
			best, maximum, g.common = d.tree, bytes, common
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if best == nil || !usable(best) {
		return graft{}
	}
	var err error
	if g.dir, err = c.takeOut(best); err != nil {
		return graft{} // the new tree is written whole
	}
	return g
}

// findCommonDirs adds to common the paths of the subdirectories that are equal below inA and inB. It returns their disk space.
func findCommonDirs(a, b *tree.Tree, inA, inB cas.Digest, prefix string, common map[string]bool) (bytes int64) {
	others := b.Directory(inB).Directories
	for _, d := range a.Directory(inA).Directories {
		name := d.Name.String()
		i, found := slices.BinarySearchFunc(others, name, func(n tree.DirectoryNode, name string) int { return strings.Compare(n.Name.String(), name) })
		if found && others[i].Digest == d.Digest {
			common[prefix+name] = true
			bytes += diskBytes(a, d.Digest)
		} else if found {
			bytes += findCommonDirs(a, b, d.Digest, others[i].Digest, prefix+name+"/", common)
		}
	}
	return bytes
}

// move moves the old tree's directory at path to `to`, if both trees have that directory in common. It reports whether
// it moved the directory.
func (g graft) move(path, to string) bool {
	return g.common[path] && os.Rename(filepath.Join(g.dir, rootName, path), to) == nil
}
