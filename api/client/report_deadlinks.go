package client

import (
	"fmt"
	"path"
	"strings"

	"gavel/internal/display/words"
	"gavel/raftfsm/build"
	"gavel/verify/diff"
)

// DeadLink is a symlink among a build's outputs whose target is not an output.
type DeadLink struct {
	Path   string `json:"path"`
	Target string `json:"target"`
}

// DeadLinks returns the symlinks in a result that point to a path outside the result.
func DeadLinks(m *build.Manifest) (dead []DeadLink) {
	there, links := map[string]bool{".": true}, map[string]string{}
	for _, o := range m.Outputs {
		if o.Type == build.OutputSymlink {
			links[o.Path] = o.Target
		}
		for p := o.Path; !there[p]; p = path.Dir(p) {
			there[p] = true
		}
	}
	for _, o := range m.Outputs {
		if o.Type != build.OutputSymlink {
			continue
		}
		if to := resolveSymlinks(links, o.Path); !there[to] {
			dead = append(dead, DeadLink{o.Path, to})
		}
	}
	return dead
}

// resolveSymlinks resolves a chain of symlinks and returns the final target. For a symlink loop it returns p
// itself, so the link is not reported: it was already broken during the build, and no extra --output would fix it.
func resolveSymlinks(links map[string]string, p string) string {
	const maximum = 40 // the most links that Linux follows
	begun, at, rest := p, ".", strings.Split(p, "/")
	for n := 0; len(rest) > 0; {
		next := path.Join(at, rest[0])
		rest = rest[1:]
		target, isLink := links[next]
		if !isLink {
			at = next
			continue
		}
		if n++; n > maximum {
			return begun
		}
		rest = append(strings.Split(target, "/"), rest...)
	}
	return at
}

// DeadLinkLines returns messages that tell the user which --output flag would add each link's target. Only the first few links are named.
func DeadLinkLines(dead []DeadLink) (lines []string) {
	for _, l := range dead[:min(len(dead), words.ShownPaths)] {
		lines = append(lines, fmt.Sprintf("the link %s leads to nothing in the result, because its target is not an --output. If the command creates that target, add --output %s", diff.QuoteWhole(l.Path), diff.QuoteWhole(l.Target)))
	}
	if more := len(dead) - len(lines); more > 0 {
		lines = append(lines, "the result also lacks the target of "+words.Count(more, "more link"))
	}
	return lines
}
