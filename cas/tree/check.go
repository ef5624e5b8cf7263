package tree

import (
	"errors"
	"fmt"
	"math"

	"gavel/cas"
)

// measure contains the total sizes of one distinct directory. They are computed once, from the measures of its
// children. So checking a tree that repeats subtrees takes time only in proportion to its distinct directories.
type measure struct {
	done   bool
	totals Totals
	height int // depth of the directories below it
	path   int // length of the longest path below it
}

type checker struct {
	tree     *Tree
	measures map[cas.Digest]*measure
	sizes    hashSizes
}

func (t *Tree) check(l Limits) error {
	c := &checker{tree: t, measures: make(map[cas.Digest]*measure, len(t.dirs)), sizes: hashSizes{}}
	m, err := c.directory(t.Root, "", 0)
	if err != nil {
		return err
	}
	switch {
	case m.path > MaxPathBytes:
		return fmt.Errorf("%w: a path has %d bytes, at most %d are allowed: %.200q…", cas.ErrTooLarge, m.path, MaxPathBytes, c.dirOfLongestPath(t.Root))
	case m.totals.Entries > l.Entries:
		return fmt.Errorf("%w: the tree has more than %d entries when expanded", cas.ErrTooLarge, l.Entries)
	case m.totals.Bytes > l.Bytes:
		return fmt.Errorf("%w: the tree has more than %d bytes when expanded", cas.ErrTooLarge, l.Bytes)
	}
	t.Totals = m.totals
	return nil
}

// dirOfLongestPath returns the directory part of the longest path below the directory `at`.
func (c *checker) dirOfLongestPath(at cas.Digest) string {
	for _, n := range c.tree.dirs[at].Directories {
		if len(n.Name.name)+1+c.measures[n.Digest].path == c.measures[at].path {
			return n.Name.name + "/" + c.dirOfLongestPath(n.Digest)
		}
	}
	return ""
}

func (c *checker) directory(at cas.Digest, path string, depth int) (*measure, error) {
	if m, seen := c.measures[at]; seen {
		if !m.done {
			// A directory cannot contain its own digest, so whoever delivered this one did not
			// verify it.
			return nil, fmt.Errorf("directory %q contains itself", path)
		}
		if depth+m.height > MaxDepth {
			return nil, tooDeep(path)
		}
		return m, nil
	}
	if depth > MaxDepth {
		return nil, tooDeep(path)
	}
	d := c.tree.dirs[at]
	m := &measure{totals: Totals{Entries: int64(len(d.Files) + len(d.Symlinks))}}
	c.measures[at] = m
	err := errors.Join(c.sizes.add(at), c.files(d, m), c.symlinks(d, m))
	if err != nil {
		return nil, fmt.Errorf("in directory %q: %w", path, err)
	}
	for _, n := range d.Directories {
		below, err := c.directory(n.Digest, path+n.Name.name+"/", depth+1)
		if err != nil {
			return nil, err
		}
		m.add(n.Name, below)
	}
	m.done = true
	return m, nil
}

func tooDeep(path string) error {
	return fmt.Errorf("%w at %q…", ErrTooDeep, path[:min(len(path), 64)])
}

func (m *measure) add(name Component, below *measure) {
	m.totals.Entries = addCapped(m.totals.Entries, addCapped(1, below.totals.Entries))
	m.totals.Bytes = addCapped(m.totals.Bytes, below.totals.Bytes)
	m.height = max(m.height, below.height+1)
	m.path = max(m.path, len(name.name)+1+below.path)
}

func (c *checker) files(d *Directory, m *measure) error {
	for _, f := range d.Files {
		if err := c.sizes.add(f.Digest); err != nil {
			return fmt.Errorf("file %q: %w", f.Name, err)
		}
		m.totals.Bytes = addCapped(m.totals.Bytes, f.Digest.Size)
		m.path = max(m.path, len(f.Name.name))
	}
	return nil
}

func (c *checker) symlinks(d *Directory, m *measure) error {
	for _, s := range d.Symlinks {
		if _, err := climb(s.Target); err != nil {
			return fmt.Errorf("symlink %q: %w", s.Name, err)
		}
		m.path = max(m.path, len(s.Name.name))
	}
	return nil
}

// hashSizes maps each hash that was seen to its size.
type hashSizes map[string]int64

// add refuses a hash that occurs with two sizes, because one of them must be wrong.
func (s hashSizes) add(d cas.Digest) error {
	if size, seen := s[d.Hash]; seen && size != d.Size {
		return fmt.Errorf("hash %s appears with two sizes, %d and %d", d.Hash, size, d.Size)
	}
	s[d.Hash] = d.Size
	return nil
}

// addCapped adds two non-negative numbers. If the sum overflows, it returns math.MaxInt64.
func addCapped(a, b int64) int64 {
	if a > math.MaxInt64-b {
		return math.MaxInt64
	}
	return a + b
}
