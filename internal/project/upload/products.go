package upload

import (
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/cas/tree"
)

// Made is a file, symlink or directory from an earlier build's result, which another build gets as an input.
type Made struct {
	tree.Entry
	Local string // where a file's content is
}

func (s *selection) isProduct(p string) bool {
	return !s.tracked(p) && slices.ContainsFunc(s.products, func(product string) bool { return p == product || strings.HasPrefix(p, product+"/") })
}

// markAbove adds the directories above p to a set.
func markAbove(dirs map[string]bool, p string) {
	for p = path.Dir(p); p != "." && !dirs[p]; p = path.Dir(p) {
		dirs[p] = true
	}
}

// replaceProducts removes the directories that held only results of earlier builds (Inputs.Products), and adds the
// entries of Inputs.Made.
func (o *Inputs) replaceProducts(s *selection, entries []tree.Entry) []tree.Entry {
	if len(s.products)+len(o.Made) == 0 {
		return entries
	}
	holders := map[string]bool{}
	for _, p := range s.products {
		markAbove(holders, p)
	}
	all := map[string]tree.Entry{}
	var newest int64
	for _, e := range entries {
		newest = max(newest, e.OffsetSeconds)
		if e.Type != tree.Dir || !holders[e.Path] {
			all[e.Path] = e
		}
	}
	for _, m := range o.Made {
		if m.Type == tree.File {
			m.OffsetSeconds = newest // so that make does not build it again
			s.replace(m.Path, tree.Instead{File: m.Local})
		}
		all[m.Path] = m.Entry
	}
	needed := map[string]bool{}
	for p := range all {
		markAbove(needed, p)
	}
	for dir := range needed {
		all[dir] = tree.Entry{Path: dir, Type: tree.Dir}
	}
	return slices.SortedFunc(maps.Values(all), func(a, b tree.Entry) int { return strings.Compare(a.Path, b.Path) })
}
