package check

import (
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
)

// An input that equals a step's whole declared output, at that output's path, comes from that step. A step that has only
// made the same bytes elsewhere does not count then, so a liar cannot hide behind a copy, or behind an older directory.

// wholeKey finds the steps that made a whole. The output's path is part of it, because a content needs only one of its steps.
type wholeKey struct {
	name lineage.Sum
	path string
}

// producedWholes records the whole outputs of a step.
func (g *graph) producedWholes(s *step) {
	for _, w := range lineage.Wholes(s.result) {
		for _, name := range w.Names() {
			key := wholeKey{name, w.Path}
			if g.wholes[key] == nil {
				g.wholes[key] = &content{node: node{either: true}, wholePath: w.Path}
				g.wholesByName[name] = append(g.wholesByName[name], g.wholes[key])
			}
			g.wholes[key].addProducer(s)
		}
	}
}

// findWhole returns the steps whose whole output the input is, or nil. It prefers the input's own path, and then the
// longest path that ends alike. It appends all steps with such an output to found, because a walk takes them all.
func (g *graph) findWhole(input lineage.Whole, found *[]*content) (best *content) {
	for _, name := range input.Names() {
		for _, c := range g.wholesByName[name] {
			if g.work.spend(1) != nil {
				return nil
			}
			*found = append(*found, c)
			better := best == nil || best.wholePath != input.Path && len(c.wholePath) > len(best.wholePath)
			if better && lineage.EndsAlike(c.wholePath, input.Path) {
				best = c
			}
		}
	}
	return best
}

// coverFile returns the steps whose whole output contains a file or a link, or nil.
func (g *graph) coverFile(at place, found *[]*content) *content {
	name, ok := lineage.SourcePath(at.tree.beside, at.path)
	f := lineage.File{Path: name, Digest: lineage.Digest{SHA256: at.sum}, Executable: at.executable, Target: at.target}
	if !ok || !at.tree.takesWholes && !f.Anonymous() {
		return at.cover
	}
	return at.tree.noteWhole(name, at.cover, g.findWhole(f.AsWhole(), found))
}

// coverDirectory returns the steps whose whole output contains a directory, or nil.
func (g *graph) coverDirectory(at place, depth int, found *[]*content) (*content, error) {
	name, ok := lineage.SourcePath(at.tree.beside, strings.TrimSuffix(at.path, "/"))
	if !ok || !at.tree.takesWholes {
		return at.cover, nil
	}
	shape, err := g.shapes.Of(at.sum, depth)
	if err != nil {
		return nil, err
	}
	return at.tree.noteWhole(name, at.cover, g.findWhole(lineage.Whole{Path: name, Shape: shape}, found)), nil
}

// noteWhole records that the input at a path is a whole output, unless own is nil. It returns the outermost whole.
func (t *tree) noteWhole(name string, outer, own *content) *content {
	if own != nil && t.takesWholes {
		t.wholes[name] = own
	}
	if outer != nil {
		return outer
	}
	return own
}

// ignorePassers is for a check without a commit. A step that has returned an input unchanged, such as a formatter, has
// not made it. Such a step is in the proof for a reader whose commit says that a job needs it.
func (g *graph) ignorePassers() {
	for _, t := range g.trees {
		for _, in := range slices.Concat(t.inputs, t.standIns) {
			if in.made == nil || in.made.wholePath == "" || !in.made.onlyPassedOn() {
				continue
			}
			passers := in.made.producers
			in.made = g.contents[in.identity]
			if in.made != nil && (in.sum == lineage.EmptySum || len(in.made.producers) == len(passers)) {
				in.made = nil
			}
		}
	}
}

// onlyPassedOn reports whether each step that made a whole output had it as an input too.
func (c *content) onlyPassedOn() bool {
	return !slices.ContainsFunc(c.producers, func(s *step) bool { return s.tree == nil || s.tree.wholes[c.wholePath] != c })
}
