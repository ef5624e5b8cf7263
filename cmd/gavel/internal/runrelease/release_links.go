package runrelease

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/api/words"
	"gavel/cas/tree"
)

// maxLinkHops ends the search for a link's target in a cycle of links. Linux has the same limit.
const maxLinkHops = 40

// releasedOutputs holds the outputs of all released jobs, by their paths in the project.
type releasedOutputs map[string]tree.Entry

// checkLinks handles the outputs that are symbolic links, which a flat folder leaves out. It refuses a new release
// unless the folder has each link's target. A rebuild must give the same folder as the release, and refuses nothing.
func (r *run) checkLinks() error {
	if !r.release.commit.Flat || r.release.first != nil {
		return nil
	}
	outputs := releasedOutputs{}
	for _, t := range r.released() {
		for _, m := range t.outputs {
			outputs[path.Join(t.Dir, m.Path)] = m.Entry
		}
	}
	aliases, lost := outputs.links()
	if len(lost) > 0 {
		return fmt.Errorf("nothing was written, because a flat folder has no links, and the release lacks the targets of these: %s. "+
			"Let the job copy each target with cp -L, or pack its outputs into an archive. Then commit, and tag the new commit", words.Paths(lost))
	}
	if len(aliases) > 0 {
		r.term.Say("a flat folder has only files, so it gets the targets of these links, and not the links: %s", words.Paths(aliases))
	}
	return nil
}

// links returns the sorted paths of all links. An alias leads to another output, and a lost link does not.
func (o releasedOutputs) links() (aliases, lost []string) {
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
func (o releasedOutputs) resolve(p string) (target string) {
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
func (o releasedOutputs) has(target string) bool {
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
