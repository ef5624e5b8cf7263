package tree

import (
	"fmt"
	"slices"
	"strings"

	"gavel/internal/base/symlinks"
)

// CheckAlone is like CheckEntries, for a tree that is written to an empty directory. It also allows a symlink target
// with ".." after a name, if following the link through the entries stays inside the tree.
func CheckAlone(es []Entry, l Limits) error {
	if err := CheckCollected(es, l); err != nil {
		return err
	}
	w := &symlinks.Walker[string]{Enter: func(dir, name string) (string, string) {
		if i, ok := slices.BinarySearchFunc(es, dir+name, func(e Entry, p string) int { return strings.Compare(e.Path, p) }); ok && es[i].Type == Symlink {
			return "", es[i].Target
		}
		return dir + name + "/", ""
	}}
	for _, e := range es {
		if !symlinks.Winds(e.Target) {
			continue
		}
		dirs := []string{""}
		for i := range len(e.Path) {
			if e.Path[i] == '/' {
				dirs = append(dirs, e.Path[:i+1])
			}
		}
		if err := w.Check(dirs, e.Target); err != nil {
			return fmt.Errorf("symlink %q: its target %q %v", e.Path, e.Target, err)
		}
	}
	return nil
}
