package gate

import (
	"path"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
	"gavel/internal/proof/walk"
)

// This file holds a step against the graph's action.

// wayOf returns the way in which a step ran the node's command.
func (d *descent) wayOf(n *node, s *walk.Step) *way {
	how := reading{workspace: s.Recipe.Workspace(), parts: n.action.template(), test: n.action.test(), pruned: n.action.prunes, past: n.past}
	w := &way{step: s, needs: []*node{d.directory(s.Recipe.InputRoot, "", how)}}
	switch {
	case how.past, how.parts:
	case how.pruned:
		d.namedInputs(s.Recipe, w)
	default:
		d.emptyTrees(n.action, s.Recipe, w)
	}
	return w
}

// namedInputs adds to w the inputs that a command names, as today's files. A compiler does use its source, whichever headers it skips.
func (d *descent) namedInputs(r *lineage.Recipe, w *way) {
	for _, arg := range r.Argv {
		if d.graph.artifacts[arg] == nil {
			continue
		}
		if files := d.filesAt(r, arg); len(files) > 0 {
			w.need(d.input(contentOf(arg, files...), reading{}))
		}
	}
}

// emptyTrees adds to w the generated directories that the action reads, and of which the step has no file. A forged directory may be empty.
func (d *descent) emptyTrees(a *action, r *lineage.Recipe, w *way) {
	for _, tree := range d.graph.treesOf(a) {
		if len(d.filesAt(r, tree.path)) == 0 {
			w.need(d.input(content{path: tree.path}, reading{}))
		}
	}
}

// filesAt returns the inputs of a step at or below a path of the workspace.
func (d *descent) filesAt(r *lineage.Recipe, name string) []lineage.File {
	blobs, at := d.survey.Blobs(), r.InputRoot
	for part := range strings.SplitSeq(path.Join(r.Workspace(), name), "/") {
		dir, err := blobs.Directory(at)
		if err != nil {
			return nil
		}
		named := func(f lineage.File) bool { return f.Path == part }
		if i := slices.IndexFunc(dir.Files, named); i >= 0 {
			dir.Files[i].Path = name
			return dir.Files[i : i+1]
		}
		i := slices.IndexFunc(dir.Directories, named)
		if i < 0 {
			return nil
		}
		at = dir.Directories[i].Digest
	}
	files, _ := blobs.Inputs(at) // descent.directory reports an error
	return below(name, files)
}

// otherCommand reports whether a step's arguments differ from those of the graph's action. Bazel moves long arguments into a file, and
// lists the files of a directory only when it runs the command. The arguments of such a step cannot be compared.
func (d *descent) otherCommand(n *node, s *walk.Step) bool {
	a := n.action
	if n.past || a.template() || slices.Equal(a.argv, s.Recipe.Argv) {
		return false
	}
	return !slices.ContainsFunc(s.Recipe.Argv, lineage.WrittenByBazel) && len(d.graph.treesOf(a)) == 0
}
