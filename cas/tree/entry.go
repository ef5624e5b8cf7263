package tree

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"gavel/cas"
)

// Type is the type of an entry.
type Type uint8

// The types of entries.
const (
	File    Type = 1
	Dir     Type = 2
	Symlink Type = 3
)

// Entry is one path of an expanded tree.
type Entry struct {
	Path       string // clean, slash-separated, relative to the tree's root
	Type       Type
	Executable bool       // of a File
	Target     string     // of a Symlink
	Digest     cas.Digest // of a File; the zero Digest of others
	// OffsetSeconds is how much later than EpochSeconds a File was modified.
	OffsetSeconds int64
}

// CheckEntries returns an error unless es is a valid flat list of a tree. The entries must be valid, sorted bytewise by
// path, and without repeats. No entry may lie below a file or symlink. Files with the same hash must have the same
// size. A directory need not be listed unless it is empty.
//
// Symlinks must pass CheckLink. They then stay inside the directory to which the tree is written, whatever else that
// directory contains.
func CheckEntries(es []Entry, l Limits) error { return checkEntries(es, l, CheckLink) }

// CheckCollected is like CheckEntries, for outputs that a sandbox has collected. It also allows a symlink target with
// ".." after a name, such as "a/../b". The sandbox has followed such links already. That check cannot be repeated here,
// because the path may lead through files that are not in es.
func CheckCollected(es []Entry, l Limits) error { return checkEntries(es, l, checkTarget) }

func checkEntries(es []Entry, l Limits, link func(path, target string) error) error {
	l = l.orDefault()
	if int64(len(es)) > l.Entries {
		return fmt.Errorf("list of %d entries: %w: at most %d are allowed", len(es), cas.ErrTooLarge, l.Entries)
	}
	leaves := make(map[string]struct{}, len(es))
	sizes := hashSizes{}
	var bytes int64
	for i, e := range es {
		if i > 0 && es[i-1].Path >= e.Path {
			return fmt.Errorf("entry %q is out of order or listed twice", e.Path)
		}
		if err := e.check(link); err != nil {
			return err
		}
		if bytes = addCapped(bytes, e.Digest.Size); bytes > l.Bytes {
			return fmt.Errorf("list of entries: %w: the files total more than %d bytes", cas.ErrTooLarge, l.Bytes)
		}
		if e.Type == File {
			if err := sizes.add(e.Digest); err != nil {
				return fmt.Errorf("file %q: %w", e.Path, err)
			}
		}
		if e.Type != Dir {
			leaves[e.Path] = struct{}{}
		}
		// A path is sorted after its parents, so they are known already.
		for at, c := range e.Path {
			if c != '/' {
				continue
			}
			if _, leaf := leaves[e.Path[:at]]; leaf {
				return fmt.Errorf("entry %q is below %q, which is not a directory", e.Path, e.Path[:at])
			}
		}
	}
	return nil
}

func (e Entry) check(link func(path, target string) error) error {
	if _, err := checkPath(e.Path); err != nil {
		return err
	}
	var zero cas.Digest
	switch {
	case e.Type < File || e.Type > Symlink:
		return fmt.Errorf("entry %q has unknown type %d", e.Path, e.Type)
	case e.Type != File && (e.Executable || e.Digest != zero || e.OffsetSeconds != 0):
		return fmt.Errorf("entry %q is not a file, but has a digest, an executable bit or a time offset", e.Path)
	case e.Type != Symlink && e.Target != "":
		return fmt.Errorf("entry %q is not a symlink, but has a target", e.Path)
	case e.Type == File:
		if err := errors.Join(e.Digest.Validate(), checkOffset(e.OffsetSeconds)); err != nil {
			return fmt.Errorf("file %q: %w", e.Path, err)
		}
	case e.Type == Symlink:
		if err := link(e.Path, e.Target); err != nil {
			return fmt.Errorf("symlink %q: %w", e.Path, err)
		}
	}
	return nil
}

// Directories returns the root and all encoded Directory messages of the tree
// that es lists; es must pass CheckEntries.
func Directories(es []Entry) (root cas.Digest, encoded map[cas.Digest][]byte, err error) {
	top := &node{}
	for _, e := range es {
		top.insert(strings.Split(e.Path, "/"), e)
	}
	encoded = map[cas.Digest][]byte{}
	root, err = top.encode(encoded)
	return root, encoded, err
}

// node is a directory to which entries are added.
type node struct {
	own  Directory
	subs map[string]*node
}

func (n *node) insert(names []string, e Entry) {
	name := Component{names[0]} // checked with its path
	switch {
	case len(names) > 1 || e.Type == Dir:
		if n.subs == nil {
			n.subs = map[string]*node{}
		}
		if n.subs[name.name] == nil {
			n.subs[name.name] = &node{}
		}
		if len(names) > 1 {
			n.subs[name.name].insert(names[1:], e)
		}
	case e.Type == File:
		n.own.Files = append(n.own.Files, FileNode{name, e.Digest, e.Executable, e.OffsetSeconds})
	default:
		n.own.Symlinks = append(n.own.Symlinks, SymlinkNode{name, e.Target})
	}
}

func (n *node) encode(into map[cas.Digest][]byte) (cas.Digest, error) {
	for name, sub := range n.subs {
		d, err := sub.encode(into)
		if err != nil {
			return cas.Digest{}, fmt.Errorf("%s/: %w", name, err)
		}
		n.own.Directories = append(n.own.Directories, DirectoryNode{Component{name}, d})
	}
	raw, err := n.own.Encode() // sorts
	if err != nil {
		return cas.Digest{}, err
	}
	d := cas.Of(raw)
	into[d] = raw
	return d, nil
}

func sortEntries(es []Entry) {
	slices.SortFunc(es, func(a, b Entry) int { return cmp.Compare(a.Path, b.Path) })
}
