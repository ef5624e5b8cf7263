// Package symlinks decides whether a symbolic link stays inside its tree. The caller supplies the lookup of names, so
// the same rule serves trees in the store and on a disk. The number of lookups is limited, because a few links can
// cause very many.
package symlinks

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

const (
	// maxHops is how many links Linux follows in one path.
	maxHops = 40
	// maxSteps bounds the names that are looked up for all links of one tree. A usual link needs a few.
	maxSteps = 4 << 20
)

// The errors of Walker.Check. Each completes a sentence about a link's target.
var (
	ErrEscapes = errors.New("leads out of the tree")
	ErrLoop    = fmt.Errorf("leads through more than %d links", maxHops)
	ErrTooLong = fmt.Errorf("cannot be checked: links with .. after a name pass through more than %d names in total; remove the .. from their targets", maxSteps)
)

// Winds reports whether a link's target has ".." after a name. That name may be a link itself, so the text alone does
// not show where the target leads.
func Winds(target string) bool {
	down := false
	for name := range strings.SplitSeq(target, "/") {
		if name == ".." && down {
			return true
		}
		down = down || name != "" && name != "." && name != ".."
	}
	return false
}

// Walker follows the links of one tree, whose directories are values of D.
type Walker[D any] struct {
	// Enter looks up name in dir. For a link it returns the target. Otherwise it returns the subdirectory and "". Anything
	// other than a link or a directory counts as an empty directory, because somebody may create one there.
	Enter func(dir D, name string) (below D, target string)

	steps int
}

// Check returns an error unless the target of a link stays inside the tree. dirs lead from the root to the link's
// directory. Check follows the target up to its last "..". The rest leads only downwards, or to links that the caller
// checks too.
func (w *Walker[D]) Check(dirs []D, target string) error {
	names := strings.Split(target, "/")
	for len(names) > 0 && names[len(names)-1] != ".." {
		names = names[:len(names)-1]
	}
	if strings.HasPrefix(target, "/") {
		return ErrEscapes
	}
	dirs = slices.Clone(dirs)
	w.steps += len(dirs) + strings.Count(target, "/")
	for hops := 0; len(names) > 0; {
		name := names[0]
		names = names[1:]
		if w.steps > maxSteps {
			return ErrTooLong
		}
		switch name {
		case "", ".":
		case "..":
			if dirs = dirs[:len(dirs)-1]; len(dirs) == 0 {
				return ErrEscapes
			}
		default:
			below, link := w.Enter(dirs[len(dirs)-1], name)
			if link == "" {
				dirs = append(dirs, below)
				continue
			}
			if strings.HasPrefix(link, "/") {
				return ErrEscapes
			}
			if hops++; hops > maxHops {
				return ErrLoop
			}
			names = append(strings.Split(link, "/"), names...)
			w.steps += len(names)
		}
	}
	return nil
}
