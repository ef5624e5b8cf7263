package tree

import (
	"fmt"
	"slices"
	"strings"

	"gavel/cas"
	"gavel/internal/base/symlinks"
)

// checkWinding follows the links that have ".." after a name. Where one leads depends on the place of its directory, so
// it looks at each place. The tree has passed all other checks.
func (c *checker) checkWinding() error {
	w := &symlinks.Walker[*Directory]{Enter: func(d *Directory, name string) (*Directory, string) {
		if d == nil {
			return nil, ""
		}
		switch is, i := d.find(name); is {
		case Symlink:
			return nil, d.Symlinks[i].Target
		case Dir:
			return c.tree.dirs[d.Directories[i].Digest], ""
		}
		return nil, ""
	}}
	var visit func(above []*Directory, names []string, at cas.Digest) error
	visit = func(above []*Directory, names []string, at cas.Digest) error {
		m := c.measures[at]
		if !m.winds {
			return nil
		}
		dirs := append(above, c.tree.dirs[at])
		for _, s := range m.winding {
			if err := w.Check(dirs, s.Target); err != nil {
				return linkError(strings.Join(append(names, s.Name.name), "/"), s.Target, err)
			}
		}
		for _, n := range c.tree.dirs[at].Directories {
			if err := visit(dirs, append(names, n.Name.name), n.Digest); err != nil {
				return err
			}
		}
		return nil
	}
	return visit(nil, make([]string, 0, MaxDepth), c.tree.Root)
}

// CheckAlone is CheckEntries for a tree beside which nothing else lies. It allows a link with ".." after a name, if that
// stays inside when it is followed through the entries.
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
			return linkError(e.Path, e.Target, err)
		}
	}
	return nil
}

func linkError(path, target string, why error) error {
	return fmt.Errorf("symlink %q: its target %q %v", path, target, why)
}

// Unusual describes something in the tree that the releases up to c4bcb39 refuse, or returns "" if it has nothing such.
func (t *Tree) Unusual() string {
	for _, at := range t.order {
		d := t.dirs[at]
		if d.properties {
			return "node properties"
		}
		for _, s := range d.Symlinks {
			if symlinks.Winds(s.Target) {
				return fmt.Sprintf("the link %q to %q, with .. after a name", s.Name, s.Target)
			}
		}
	}
	return ""
}
