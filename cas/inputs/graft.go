package inputs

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

// donor is a recently written tree with its listing.
type donor struct {
	tree    *cachedTree
	listing *tree.Tree
}

// graft is a donor that has left the cache. Its zero value has nothing to give.
type graft struct {
	dir    string          // the caller removes it
	common map[string]bool // the paths of the topmost directories that are equal in both trees
}

// offer remembers a complete tree as a donor; c.mu is held.
func (c *Cache) offer(t *cachedTree, listing *tree.Tree) {
	if !t.volume && t.bytes > smallTreeBytes && listing.Totals.Entries <= donorEntries {
		c.donors = slices.DeleteFunc(c.donors, func(d donor) bool { return c.trees[d.tree.key] != d.tree })
		c.donors = append(c.donors, donor{t, listing})
		c.donors = slices.Delete(c.donors, 0, max(0, len(c.donors)-maxDonors))
	}
}

// takeDonor takes the unused tree out of the cache that has most in common with a new one. That must be more than half
// of the donor, so a small tree never costs a large one.
func (c *Cache) takeDonor(o Options, listing *tree.Tree) (g graft) {
	usable := func(t *cachedTree) bool {
		return c.trees[t.key] == t && t.users == 0 && !t.doubted && t.key.options == o
	}
	c.mu.Lock()
	donors := slices.DeleteFunc(slices.Clone(c.donors), func(d donor) bool { return !usable(d.tree) })
	c.mu.Unlock()
	var best *cachedTree
	var most int64
	for _, d := range donors { // without the lock: the size of a complete tree never changes
		common := map[string]bool{}
		if bytes := compare(listing, d.listing, listing.Root, d.listing.Root, "", common); bytes > max(most, d.tree.bytes/2) {
			best, most, g.common = d.tree, bytes, common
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

// compare adds the equal directories below two directories to common, and returns their disk space.
func compare(a, b *tree.Tree, inA, inB cas.Digest, prefix string, common map[string]bool) (bytes int64) {
	others := b.Directory(inB).Directories
	for _, d := range a.Directory(inA).Directories {
		name := d.Name.String()
		i, found := slices.BinarySearchFunc(others, name, func(n tree.DirectoryNode, name string) int { return strings.Compare(n.Name.String(), name) })
		if found && others[i].Digest == d.Digest {
			common[prefix+name] = true
			bytes += diskBytes(a, d.Digest)
		} else if found {
			bytes += compare(a, b, d.Digest, others[i].Digest, prefix+name+"/", common)
		}
	}
	return bytes
}

// move moves the donor's directory with a path to a new place, and reports whether it did.
func (g graft) move(path, to string) bool {
	return g.common[path] && os.Rename(filepath.Join(g.dir, rootName, path), to) == nil
}
