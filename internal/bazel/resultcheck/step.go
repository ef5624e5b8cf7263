package resultcheck

import (
	"path"
	"path/filepath"
	"strings"

	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
)

// This file compares a step's inputs with those of the action in Bazel's graph.

// derivationOf returns the derivation of a node by a step. It compares the step's inputs and arguments with the action in
// Bazel's graph.
func (g *graphWalk) derivationOf(n *node, s *gather.Step) *derivation {
	how := inputMode{workspace: s.Recipe.Workspace(), parts: n.action.template(), pruned: n.action.prunes, past: n.past}
	root := g.directory(s.Recipe.InputRoot, "", how)
	command := g.compareCommand(n, s)
	d := &derivation{step: s, needs: []*node{root}, stale: command.differs, uncompared: command.unknown}
	if len(root.old) > 0 {
		g.unread = append(g.unread, pendingHeaders{d, n.path, root.old})
	}
	if !how.past && !how.parts {
		g.missingInputs(n.action, s.Recipe, d)
	}
	return d
}

// missingInputs adds to a derivation the inputs that the action has in Bazel's graph but the step lacks. A missing
// source was added after the step ran. A missing generated directory was empty, and must be confirmed like any other
// content. Java's compiler is an exception, because Bazel passes it only some of its jars.
//
// An action that prunes its inputs may lack sources, and may have read the empty directory of an earlier commit.
func (g *graphWalk) missingInputs(a *action, r *lineage.Recipe, d *derivation) {
	if a.prunes {
		for _, tree := range g.Shipment.graph.treesOf(a) {
			if lineage.Generated(tree.path) && !g.hasInput(r, tree.path) {
				d.need(g.input(content{path: tree.path}, inputMode{past: true}))
			}
		}
		return
	}
	for _, in := range allInputs(a) {
		source := in.maker == nil && filepath.IsLocal(in.path) && !lineage.Generated(in.path) && !strings.HasPrefix(in.path, lineage.External)
		switch {
		case in.tree && !g.hasInput(r, in.path):
			d.need(g.input(content{path: in.path}, inputMode{}))
		case source && path.Ext(in.path) != ".jar" && !g.hasInput(r, in.path) && g.Shipment.disk.content(in.path) != nil:
			d.need(staleNode("without %s", in.path))
		}
	}
}

// entry is a file or a directory among a step's inputs.
type entry struct {
	lineage.Digest
	dir bool
}

// inputAt returns what a step has at a path of the workspace.
func (g *graphWalk) inputAt(r *lineage.Recipe, name string) (_ entry, found bool) {
	at := entry{r.InputRoot, true}
	for part := range strings.SplitSeq(path.Join(r.Workspace(), name), "/") {
		if !at.dir {
			return entry{}, false
		}
		if at, found = g.entriesOf(at.Digest)[part]; !found {
			return entry{}, false
		}
	}
	return at, true
}

// hasInput reports whether a step has a file at or below a path of the workspace.
func (g *graphWalk) hasInput(r *lineage.Recipe, name string) bool {
	at, found := g.inputAt(r, name)
	if !at.dir {
		return found
	}
	files, _ := g.survey.Blobs().Inputs(at.Digest) // graphWalk.directory reports an error
	return len(files) > 0
}

func (g *graphWalk) entriesOf(digest lineage.Digest) map[string]entry {
	entries, known := g.dirs[digest.SHA256]
	if known {
		return entries
	}
	entries = map[string]entry{}
	if dir, err := g.survey.Blobs().Directory(digest); err == nil {
		for _, f := range dir.Files {
			entries[f.Path] = entry{f.Digest, false}
		}
		for _, sub := range dir.Directories {
			entries[sub.Path] = entry{sub.Digest, true}
		}
	}
	g.dirs[digest.SHA256] = entries
	return entries
}
