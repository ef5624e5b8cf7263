package tree

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"gavel/cas"
	"gavel/internal/store/memcache"
)

// ErrTooDeep says that a tree has more than MaxDepth levels. It wraps cas.ErrTooLarge.
var ErrTooDeep = fmt.Errorf("%w: directories are nested deeper than %d levels", cas.ErrTooLarge, MaxDepth)

// Totals are the sizes of an expanded tree.
type Totals struct {
	Entries int64 // files, directories and symlinks below the root
	Bytes   int64 // of all files
}

// Tree is a checked directory tree; see the package comment.
type Tree struct {
	Root   cas.Digest
	Totals Totals
	dirs   map[cas.Digest]*Directory
	order  []cas.Digest // keys of dirs, level by level from the root
}

// Load fetches all directories of the tree under root, and checks them and the limits l. It asks for
// one level at a time, through from's method Tree if it has one. It fetches no files. If the tree is
// refused, the error wraps cas.ErrMalformed or cas.ErrTooLarge.
func Load(ctx context.Context, from cas.Fetcher, root cas.Digest, l Limits) (*Tree, error) {
	t := &Tree{Root: root, dirs: map[cas.Digest]*Directory{}}
	l = l.orDefault()
	if err := t.fetch(ctx, memcache.ForTree(from, root), l, nil); err != nil {
		return nil, fmt.Errorf("loading tree %s: %w", root, err)
	}
	if err := t.check(l); err != nil {
		return nil, fmt.Errorf("tree %s refused: %w", root, cas.Malformed(err))
	}
	return t, nil
}

// Missing returns the directories and files of the tree under root that a store lacks. It cannot see below a missing
// directory. The tree must be within DefaultLimits.
func Missing(ctx context.Context, from interface {
	cas.Fetcher
	Missing(context.Context, []cas.Digest) ([]cas.Digest, error)
}, root cas.Digest) (missing []cas.Digest, _ error) {
	t := &Tree{Root: root, dirs: map[cas.Digest]*Directory{}}
	err := t.fetch(ctx, from, DefaultLimits, func(level []cas.Digest) ([]cas.Digest, error) {
		gone, err := from.Missing(ctx, level)
		for _, d := range gone {
			t.dirs[d] = &Directory{}
		}
		missing = append(missing, gone...)
		return slices.DeleteFunc(slices.Clone(level), func(d cas.Digest) bool { return t.dirs[d] != nil }), err
	})
	if err != nil {
		return nil, err
	}
	gone, err := from.Missing(ctx, t.Files())
	return cas.Unique(append(missing, gone...)), err
}

// fetch loads the tree's directories into t.dirs, level by level. If choose is not nil, it returns which directories of
// a level to fetch, and must add the level's other directories to t.dirs itself.
func (t *Tree) fetch(ctx context.Context, from cas.Fetcher, l Limits, choose func([]cas.Digest) ([]cas.Digest, error)) (err error) {
	budget := &Budget{limits: l}
	if err := budget.Admit(t.Root); err != nil {
		return err
	}
	level := []cas.Digest{t.Root}
	for depth := 0; len(level) > 0; depth++ {
		if depth > MaxDepth {
			return tooDeep(t.pathOf(level[0]))
		}
		chosen := level
		if choose != nil {
			if chosen, err = choose(level); err != nil {
				return err
			}
		}
		if err := t.fetchLevel(ctx, from, chosen, budget); err != nil {
			return err
		}
		var next []cas.Digest
		seen := map[cas.Digest]struct{}{}
		for _, d := range level {
			for _, child := range t.dirs[d].Directories {
				_, known := t.dirs[child.Digest]
				if _, queued := seen[child.Digest]; !known && !queued {
					if err := budget.Admit(child.Digest); err != nil {
						return fmt.Errorf("at %q: %w", t.pathOf(d)+child.Name.name, err)
					}
					seen[child.Digest] = struct{}{}
					next = append(next, child.Digest)
				}
			}
		}
		t.order = append(t.order, level...)
		level = next
	}
	return nil
}

func (t *Tree) fetchLevel(ctx context.Context, from cas.Fetcher, level []cas.Digest, budget *Budget) error {
	var mu sync.Mutex
	return from.Fetch(ctx, level, func(d cas.Digest, r io.Reader) error {
		raw := make([]byte, d.Size)
		if _, err := io.ReadFull(r, raw); err != nil {
			return err
		}
		dir, err := budget.parse(raw)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			return fmt.Errorf("in %q, directory %s: %w", cmp.Or(t.pathOf(d), "."), d, err)
		}
		t.dirs[d] = dir
		return nil
	})
}

// pathOf returns the path of the directory with the digest d, with a slash at its end. For the root it returns "". If
// the directory occurs several times in the tree, pathOf returns the first path. The directory's parent must be in
// t.order.
func (t *Tree) pathOf(d cas.Digest) string {
	if d == t.Root {
		return ""
	}
	for _, at := range t.order {
		for _, n := range t.dirs[at].Directories {
			if n.Digest == d {
				return t.pathOf(at) + n.Name.name + "/"
			}
		}
	}
	return ""
}

// Directories lists the distinct directories, root first. The caller must not change it.
func (t *Tree) Directories() []cas.Digest { return t.order }

// Directory returns the content of a directory that Directories lists.
func (t *Tree) Directory(d cas.Digest) *Directory { return t.dirs[d] }

// TypeOf returns the type of the entry at a clean relative path, or 0 if there is none. If a parent in the path is a
// file or a symlink, TypeOf returns that parent's type.
func (t *Tree) TypeOf(path string) Type {
	d := t.dirs[t.Root]
	for name := range strings.SplitSeq(path, "/") {
		is, i := d.find(name)
		if is != Dir {
			return is
		}
		d = t.dirs[d.Directories[i].Digest]
	}
	return Dir
}

// Files lists the distinct files, in a fixed order.
func (t *Tree) Files() []cas.Digest {
	var files []cas.Digest
	for _, d := range t.order {
		for _, f := range t.dirs[d].Files {
			files = append(files, f.Digest)
		}
	}
	return cas.Unique(files)
}

// Walk calls visit for every entry of the expanded tree below the root, for a directory before its
// content.
func (t *Tree) Walk(visit func(Entry) error) error { return t.walk("", t.Root, visit) }

func (t *Tree) walk(prefix string, at cas.Digest, visit func(Entry) error) error {
	d := t.dirs[at]
	for _, f := range d.Files {
		if err := visit(Entry{Path: prefix + f.Name.name, Type: File, Executable: f.Executable, Digest: f.Digest, OffsetSeconds: f.OffsetSeconds}); err != nil {
			return err
		}
	}
	for _, s := range d.Symlinks {
		if err := visit(Entry{Path: prefix + s.Name.name, Type: Symlink, Target: s.Target}); err != nil {
			return err
		}
	}
	for _, c := range d.Directories {
		path := prefix + c.Name.name
		if err := visit(Entry{Path: path, Type: Dir}); err != nil {
			return err
		}
		if err := t.walk(path+"/", c.Digest, visit); err != nil {
			return err
		}
	}
	return nil
}
