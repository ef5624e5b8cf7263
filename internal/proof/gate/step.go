package gate

import (
	"path"
	"path/filepath"
	"strings"

	"gavel/internal/proof/lineage"
	"gavel/internal/proof/walk"
)

// This file compares a step's inputs with those of the action in Bazel's graph.

// wayOf returns the way in which a step ran the node's command.
func (d *descent) wayOf(n *node, s *walk.Step) *way {
	how := reading{workspace: s.Recipe.Workspace(), parts: n.action.template(), pruned: n.action.prunes, past: n.past}
	root := d.directory(s.Recipe.InputRoot, "", how)
	command := d.compare(n, s)
	w := &way{step: s, needs: []*node{root}, stale: command.differs, uncompared: command.unknown}
	switch {
	case len(root.old) > 0:
		d.unread = append(d.unread, prunedWay{w, n.path, root.old})
	case !how.past && !how.parts && !how.pruned:
		d.missingInputs(n.action, s.Recipe, w)
	}
	return w
}

// missingInputs adds to w the action's inputs that the step lacks. A source was then added since. A generated directory was empty,
// which needs a step like any other content. Java's compiler is given only some of its jars.
func (d *descent) missingInputs(a *action, r *lineage.Recipe, w *way) {
	for _, in := range allInputs(a) {
		source := in.maker == nil && filepath.IsLocal(in.path) && !lineage.Generated(in.path) && !strings.HasPrefix(in.path, lineage.External)
		switch {
		case in.tree && !d.hasInput(r, in.path):
			w.need(d.input(content{path: in.path}, reading{}))
		case source && path.Ext(in.path) != ".jar" && !d.hasInput(r, in.path) && d.Shipment.disk.content(in.path) != nil:
			w.need(stale("without %s", in.path))
		}
	}
}

// entry is a file or a directory among a step's inputs.
type entry struct {
	lineage.Digest
	dir bool
}

// inputAt returns what a step has at a path of the workspace.
func (d *descent) inputAt(r *lineage.Recipe, name string) (_ entry, found bool) {
	at := entry{r.InputRoot, true}
	for part := range strings.SplitSeq(path.Join(r.Workspace(), name), "/") {
		if !at.dir {
			return entry{}, false
		}
		if at, found = d.entriesOf(at.Digest)[part]; !found {
			return entry{}, false
		}
	}
	return at, true
}

// hasInput reports whether a step has a file at or below a path of the workspace.
func (d *descent) hasInput(r *lineage.Recipe, name string) bool {
	at, found := d.inputAt(r, name)
	if !at.dir {
		return found
	}
	files, _ := d.survey.Blobs().Inputs(at.Digest) // descent.directory reports an error
	return len(files) > 0
}

func (d *descent) entriesOf(digest lineage.Digest) map[string]entry {
	entries, known := d.dirs[digest.SHA256]
	if known {
		return entries
	}
	entries = map[string]entry{}
	if dir, err := d.survey.Blobs().Directory(digest); err == nil {
		for _, f := range dir.Files {
			entries[f.Path] = entry{f.Digest, false}
		}
		for _, sub := range dir.Directories {
			entries[sub.Path] = entry{sub.Digest, true}
		}
	}
	d.dirs[digest.SHA256] = entries
	return entries
}
