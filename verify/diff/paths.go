package diff

import (
	"bytes"
	"path"
	"slices"
	"strings"
)

// roots lists the known pairs of directories in which the two sides were built. A path below the first directory of a
// pair corresponds to the same relative path below the second. It is not safe for concurrent use.
type roots []root

// root is a pair of corresponding build directories, one for each side. Neither has a trailing slash.
type root struct{ a, b string }

// same reports whether two strings are equal, or are the same relative path below a pair of build directories. It may
// learn a new pair from two build paths that end in the same name. If directories is true, the strings are build
// directories themselves, and their last names may differ.
func (r *roots) same(a, b string, directories bool) bool {
	if a == b {
		return true
	}
	for _, known := range *r {
		if known.corresponds(a, b) {
			return true
		}
	}
	if !strings.HasPrefix(a, "/") || !strings.HasPrefix(b, "/") || otherPath(a, b) != BuildPath {
		return false
	}
	return (directories || path.Base(a) == path.Base(b)) && r.add(rootOf(a, b))
}

// corresponds reports whether a is below r.a, and b is the same relative path below r.b.
func (r *root) corresponds(a, b string) bool {
	restA, okA := strings.CutPrefix(a, r.a)
	restB, okB := strings.CutPrefix(b, r.b)
	return okA && okB && restA == restB && (restA == "" || restA[0] == '/')
}

// add records a pair of build directories, and reports whether it did. It records at most maxRoots pairs. It rejects a
// pair that contradicts a known pair: a directory cannot correspond to two different directories, or contain another
// build directory.
func (r *roots) add(p root) bool {
	if len(*r) >= maxRoots {
		return false
	}
	for _, known := range *r {
		if below(p.a, known.a) || below(known.a, p.a) || below(p.b, known.b) || below(known.b, p.b) {
			return false
		}
	}
	*r = append(*r, p)
	return true
}

func below(name, dir string) bool { return name == dir || strings.HasPrefix(name, dir+"/") }

// rootOf returns the pair of build directories for two paths, by removing their common trailing elements. It never
// removes a path's first element.
func rootOf(a, b string) root {
	for path.Base(a) == path.Base(b) {
		i, j := strings.LastIndexByte(a, '/'), strings.LastIndexByte(b, '/')
		if i <= 0 || j <= 0 {
			break
		}
		a, b = a[:i], b[:j]
	}
	return root{a, b}
}

// sameStrings compares two tables of NUL-terminated strings. The tables must have the same strings, in any order. Two
// paths count as the same if they differ only in a pair of build directories that r lists.
func (r *roots) sameStrings(x, y []byte) error {
	p, q, err := splitStringTables(x, y)
	if err != nil {
		return err
	}
	onlyA, onlyB := apartStrings(p, q), apartStrings(q, p)
	if len(onlyA) != len(onlyB) || len(onlyA) > maxPairs {
		return errOther
	}
	for _, a := range onlyA {
		i := slices.IndexFunc(onlyB, func(b string) bool {
			return slices.ContainsFunc(*r, func(known root) bool { return known.corresponds(a, b) })
		})
		if i < 0 {
			return errOther
		}
		onlyB = slices.Delete(onlyB, i, i+1)
	}
	return nil
}

// sameInOrder compares two tables of NUL-terminated strings, which must match in the same order, apart from their build
// directories. It is used for strings whose references cannot be checked.
func (r *roots) sameInOrder(x, y []byte) error {
	p, q, err := splitStringTables(x, y)
	if err != nil {
		return err
	}
	if len(p) != len(q) {
		return errOther
	}
	for i := range p {
		if !r.same(p[i], q[i], false) {
			return errOther
		}
	}
	return nil
}

// splitStringTables returns the strings of two tables.
func splitStringTables(x, y []byte) (p, q []string, err error) {
	end := []byte{0}
	switch {
	case bytes.Count(x, end) > maxTableStrings:
		return nil, nil, errUnread
	case bytes.Count(y, end) > maxTableStrings:
		return nil, nil, errOther
	}
	return strings.Split(string(x), "\x00"), strings.Split(string(y), "\x00"), nil
}
