package verifying

import (
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/cas/tree"
)

// maxLinkHops ends the search for a link's target in a cycle of links. Linux has the same limit.
const maxLinkHops = 40

// ReleasedOutputs holds the outputs of all released jobs, by their paths in the project.
type ReleasedOutputs map[string]tree.Entry

// Links returns the sorted paths of all links. An alias leads to another output, and a lost link does not.
func (o ReleasedOutputs) Links() (aliases, lost []string) {
	for _, p := range slices.Sorted(maps.Keys(o)) {
		switch {
		case o[p].Type != tree.Symlink:
		case o.has(o.resolve(p)):
			aliases = append(aliases, p)
		default:
			lost = append(lost, p)
		}
	}
	return aliases, lost
}

// resolve follows all links in a path. It returns "" for a cycle or an absolute link.
func (o ReleasedOutputs) resolve(p string) (target string) {
	rest := strings.Split(p, "/")
	for hops := 0; len(rest) > 0; {
		next := path.Join(target, rest[0])
		rest = rest[1:]
		e, isOutput := o[next]
		switch {
		case !isOutput || e.Type != tree.Symlink:
			target = next
		case hops == maxLinkHops || path.IsAbs(e.Target):
			return ""
		default:
			rest = append(strings.Split(e.Target, "/"), rest...)
			hops++
		}
	}
	return target
}

// has reports whether a path is an output, or a directory with outputs.
func (o ReleasedOutputs) has(target string) bool {
	if _, isOutput := o[target]; isOutput {
		return true
	}
	for p := range o {
		if strings.HasPrefix(p, target+"/") {
			return true
		}
	}
	return false
}
