package tree

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"gavel/internal/base/symlinks"
)

// Component is one name in a path. It cannot be "", "." or "..", contain a slash or a NUL, have
// more than MaxNameBytes bytes, or be anything but UTF-8. The zero Component is not a name.
type Component struct{ name string }

// NewComponent returns a Component after checking the name.
func NewComponent(name string) (Component, error) {
	switch {
	case name == "":
		return Component{}, fmt.Errorf("a name is empty")
	case name == "." || name == "..":
		return Component{}, fmt.Errorf("%q is not a valid file name", name)
	case len(name) > MaxNameBytes:
		return Component{}, fmt.Errorf("name %q… has %d bytes, but file systems allow at most %d", name[:32], len(name), MaxNameBytes)
	case strings.ContainsAny(name, "/\x00"):
		return Component{}, fmt.Errorf("name %q contains a slash or a NUL", name)
	case !utf8.ValidString(name):
		return Component{}, fmt.Errorf("name %q is not UTF-8", name)
	}
	return Component{name}, nil
}

// String returns the name.
func (c Component) String() string { return c.name }

// checkPath returns the number of names in p, or an error if p is not a clean relative path.
func checkPath(p string) (depth int, err error) {
	if len(p) > MaxPathBytes {
		return 0, fmt.Errorf("path %q… has %d bytes, but the limit is %d", p[:64], len(p), MaxPathBytes)
	}
	for name := range strings.SplitSeq(p, "/") {
		if _, err := NewComponent(name); err != nil {
			return 0, fmt.Errorf("path %q: %w", p, err)
		}
		depth++
	}
	if depth > MaxDepth {
		return 0, fmt.Errorf("path %q… is nested deeper than %d levels", p[:min(len(p), 64)], MaxDepth)
	}
	return depth, nil
}

// climb returns the number of ".." elements at the beginning of a symlink's target. That is how many directories the
// link leads upwards from its own directory. For an absolute target it returns MaxDepth+1, which is above the root of
// every tree.
//
// A ".." after a name is not counted. If a target has no such "..", the rest of it leads only downwards, perhaps
// through other links that obey the same rule. Such a link stays inside the tree unless it climbs above the root.
func climb(target string) (int, error) {
	switch {
	case target == "":
		return 0, fmt.Errorf("its target is empty")
	case len(target) > MaxTargetBytes:
		return 0, fmt.Errorf("its target has %d bytes, but the limit is %d", len(target), MaxTargetBytes)
	case strings.ContainsRune(target, 0) || !utf8.ValidString(target):
		return 0, fmt.Errorf("its target %q contains a NUL or is not UTF-8", target)
	}
	ups, down := 0, false
	for name := range strings.SplitSeq(target, "/") {
		switch {
		case name == "" || name == ".":
		case name == ".." && down:
		case name == "..":
			ups++
		case len(name) > MaxNameBytes:
			return 0, fmt.Errorf("a name in its target has %d bytes, but the limit is %d", len(name), MaxNameBytes)
		default:
			down = true
		}
	}
	if target[0] == '/' {
		return MaxDepth + 1, nil
	}
	return ups, nil
}

// CheckLink returns an error if a symbolic link at path cannot be uploaded or downloaded: its target leads out
// of the tree, or might, or is not valid text.
func CheckLink(path, target string) error {
	if err := checkTarget(path, target); err != nil || !symlinks.Winds(target) {
		return err
	}
	return fmt.Errorf("its target %q has .. after a name, as in a/../b; write the target without that step", target)
}

// checkTarget is like CheckLink, but ignores a ".." that follows a name in the target.
func checkTarget(path, target string) error {
	ups, err := climb(target)
	if err != nil {
		return err
	}
	if target[0] == '/' {
		return fmt.Errorf("its target %q is absolute; make it relative", target)
	}
	if ups > strings.Count(path, "/") {
		return fmt.Errorf("its target %q leads out of the tree", target)
	}
	return nil
}
