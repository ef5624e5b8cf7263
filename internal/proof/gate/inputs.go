package gate

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
)

// This file makes the nodes for the inputs of a step or an action. Equal inputs share a node, so a directory of headers that thousands
// of steps read is looked at once.

// reading says how a step reads its inputs.
type reading struct {
	workspace string // see lineage.Recipe.Workspace
	parts     bool   // the step reads single files of a generated directory
	// pruned says that Bazel keeps the step's outputs when an input changes that the command did not use. past says that the step
	// made such an input. Either step may have read files of an earlier commit, and these need confirmed steps all the same.
	pruned, past bool
}

// shared returns the node with a key. If there is none, it has explain give a new node its only way.
func (d *descent) shared(key any, explain func(n *node, w *way)) *node {
	n := d.nodes[key]
	if n != nil {
		return n
	}
	w := new(way)
	n = &node{ways: []*way{w}}
	d.nodes[key] = n
	explain(n, w)
	n.stale = !w.fresh()
	return n
}

// need adds a node to a way. A nil node needs no explanation.
func (w *way) need(n *node) {
	if n != nil {
		w.needs = append(w.needs, n)
	}
}

// stale returns a node that fails each way that needs it.
func stale(format string, args ...any) *node {
	return &node{ways: []*way{{stale: fmt.Sprintf(format, args...)}}, stale: true}
}

func unknown(format string, args ...any) *node {
	return &node{ways: []*way{{}}, unknown: fmt.Errorf(format, args...)}
}

// directory returns the node of a directory among a step's inputs. prefix is its path in the input root, and ends with a slash.
func (d *descent) directory(dir lineage.Digest, prefix string, how reading) *node {
	type key struct {
		sum    lineage.Sum
		prefix string
		reading
	}
	return d.shared(key{dir.SHA256, prefix, how}, func(n *node, w *way) {
		entries, err := d.survey.Blobs().Directory(dir) // the survey has read all inputs, within the limits of a proof
		if err != nil {
			n.unknown = err
			return
		}
		for _, f := range entries.Files {
			f.Path = lineage.Usual(how.workspace, prefix+f.Path)
			d.addInput(n, contentOf(f.Path, f), how)
		}
		for _, sub := range entries.Directories {
			if inner := d.subdirectory(sub.Digest, prefix+sub.Path, how); inner != nil {
				w.need(inner)
				n.old = append(n.old, inner.old...)
			}
		}
	})
}

// addInput adds an input to the node of a directory. A pruned step's input is today's only if the disk shows that.
func (d *descent) addInput(dir *node, c content, how reading) {
	disk := d.Shipment.disk
	if how.pruned && !how.past && (disk.content(c.path) == nil || disk.differs(c)) {
		how.past = true
		dir.old = append(dir.old, c)
	}
	how.pruned = false
	dir.ways[0].need(d.input(c, how))
}

func (d *descent) subdirectory(dir lineage.Digest, inRoot string, how reading) *node {
	name := strings.TrimSuffix(lineage.Usual(how.workspace, inRoot+"/"), "/")
	a := d.Shipment.graph.artifacts[strings.TrimSuffix(name, ".runfiles")]
	switch {
	case d.Shipment.disk.fetched(name):
		return nil
	case !lineage.Generated(name) || a == nil || a.maker == nil:
		return d.directory(dir, inRoot+"/", how)
	}
	type key struct {
		sum  lineage.Sum
		name string
		reading
	}
	return d.shared(key{dir.SHA256, name, how}, func(n *node, w *way) {
		files, err := d.survey.Blobs().Inputs(dir)
		switch {
		case err != nil:
			n.unknown = err
		case len(files) == 0: // Bazel 7 puts a step's own output directories among its inputs; missingInputs finds the others
		case a.path == name:
			d.addInput(n, contentOf(name, below(name, files)...), how)
		default:
			how.pruned = false
			d.runfiles(a, files, how, w)
		}
	})
}

// below puts the paths of some files below a directory.
func below(dir string, files []lineage.File) []lineage.File {
	for i := range files {
		files[i].Path = path.Join(dir, files[i].Path)
	}
	return files
}

// input returns the node of a file or directory that a step read. It returns nil for a source that the workspace has too.
func (d *descent) input(c content, how reading) *node {
	a := d.Shipment.graph.holding(c.path)
	switch {
	case !lineage.Generated(c.path):
		return d.source(c, how)
	case a != nil && a.maker != nil:
		return d.generated(a, c, how)
	case a != nil:
		return withoutAction(a)
	case lineage.WrittenByBazel(c.path): // a file of arguments, which is in no graph
		return nil
	case how.past: // the target has gone since
		return d.command(new(action), c, false, true)
	}
	return stale("from %s, which the graph does not have", c.path)
}

// source returns nil, unless a step has read another source than today's.
func (d *descent) source(c content, how reading) *node {
	disk := d.Shipment.disk
	switch {
	case how.past || disk.fetched(c.path):
	case disk.differs(c):
		return stale("from another version of %s", c.path)
	case disk.content(c.path) == nil && !strings.HasPrefix(c.path, lineage.External) && !d.Shipment.graph.hasSource(c.path):
		return stale("from %s, which is gone", c.path)
	}
	return nil
}

// withoutAction returns the node of an artifact that no action of the graph makes.
func withoutAction(a *artifact) *node {
	if !lineage.Generated(a.path) || lineage.WrittenByBazel(a.path) {
		return nil
	}
	return unknown("the graph lacks the action that makes %s: query with deps(), as in 'deps(//...)'", a.path)
}

// generated returns the node of an artifact with a content. The content may be a part of a directory.
func (d *descent) generated(a *artifact, c content, how reading) *node {
	maker := a.maker
	switch {
	case maker.test():
		return stale("from a report of the test %s", maker.target)
	case maker.gathers():
		return nil // it only stands for runfiles, which the step has read one by one
	case !how.past && (maker.is(writesText) || maker.command()) && d.Shipment.disk.differs(c):
		return stale("from another version of %s", c.path)
	case !how.past && !maker.command() && d.Shipment.otherText(a, c):
		return stale("from another text of %s than the graph has", c.path)
	case !maker.command():
		return d.ownOutput(a, c, how)
	case c.single() || !how.parts && !maker.template():
		return d.command(maker, c, c.path == a.path, how.past)
	}
	w := new(way)
	if maker.template() && !how.past {
		d.templateInputs(maker, len(c.files) > 0, w)
	}
	for _, f := range c.files {
		w.need(d.command(maker, contentOf(f.Path, f), false, how.past))
	}
	return &node{ways: []*way{w}}
}

// templateInputs adds to w the directories that a template of commands reads. Each of its steps has read only one file, and so none shows
// that a directory is whole. If Bazel has not downloaded a directory, and the record lacks it, those steps must be enough.
func (d *descent) templateInputs(template *action, hasSteps bool, w *way) {
	for _, tree := range d.Shipment.graph.treesOf(template) {
		if !hasSteps || d.Shipment.disk.content(tree.path) != nil || len(d.recorded[tree.path]) > 0 {
			w.need(d.current(tree))
		}
	}
}

// command returns the node of a command's output. It has no way until descent.gather has looked for some.
func (d *descent) command(maker *action, c content, whole, past bool) *node {
	type key struct {
		sum  lineage.Sum
		past bool
	}
	k := key{c.sum(), past}
	if d.nodes[k] == nil {
		d.nodes[k] = &node{content: c, action: maker, whole: whole, past: past}
	}
	return d.nodes[k]
}

// ownOutput returns the node of a file that Bazel made itself. A link has the content of its input.
func (d *descent) ownOutput(a *artifact, c content, how reading) *node {
	if !a.maker.is(linksInput) {
		return d.current(a)
	}
	type key struct {
		sum lineage.Sum
		reading
	}
	return d.shared(key{c.sum(), how}, func(_ *node, w *way) {
		inputs := allInputs(a.maker)
		if len(inputs) != 1 {
			w.need(d.current(a))
			return
		}
		w.need(d.input(c.at(inputs[0].path+strings.TrimPrefix(c.path, a.path)), how))
	})
}

// current returns the node of an artifact whose content no step tells, such as a template or the input of a local command.
// The content is that on disk. If Bazel has not downloaded the file, it is that of the invocation's answer.
func (d *descent) current(a *artifact) *node {
	if a.maker == nil {
		return withoutAction(a)
	}
	return d.shared(a, func(n *node, w *way) {
		if a.maker.is(writesText) {
			d.textInputs(a.maker, w)
			return
		}
		if !a.maker.command() {
			w.needs = d.withoutStep(a.maker).needs
			return
		}
		if c := d.Shipment.disk.content(a.path); c != nil {
			w.need(d.generated(a, *c, reading{}))
			return
		}
		n.ways = nil
		for _, s := range d.recorded[a.path] {
			n.ways = append(n.ways, &way{needs: []*node{d.generated(a, d.outputsOf(s).contentAt(a.path), reading{})}})
		}
		if len(n.ways) == 0 {
			n.ways = []*way{w}
			n.unknown = fmt.Errorf("%s is not on disk, so the gate cannot tell which step made it: build with --remote_download_all", a.path)
			n.missing = a.maker
		}
	})
}

// textInputs adds to w the inputs of a text that Bazel wrote. A file of arguments has only the names of the files that a template of
// commands has made, and the command that gets these arguments reads those files too.
func (d *descent) textInputs(a *action, w *way) {
	for _, in := range allInputs(a) {
		if in.maker == nil || !in.maker.template() {
			w.need(d.current(in))
		}
	}
}

func (d *descent) depset(set *depset) *node {
	return d.shared(set, func(_ *node, w *way) {
		for _, a := range set.files {
			w.need(d.current(a))
		}
		for _, inner := range set.sets {
			w.need(d.depset(inner))
		}
	})
}

// runfiles adds to w the nodes of a program's runfiles. A runfile's path is that of its artifact without bazel-out/CONFIGURATION/bin. A
// rule may choose other paths, so an artifact that is not found among the files is taken with its current content.
func (d *descent) runfiles(program *artifact, files []lineage.File, how reading, w *way) {
	gatherers := slices.DeleteFunc(slices.Clone(d.Shipment.graph.runfiles[program.maker.target]), func(a *action) bool {
		return configurationOf(a.outputs[0].path) != configurationOf(program.path)
	})
	if len(gatherers) == 0 {
		w.need(unknown("the graph lacks the runfiles of %s: query with deps(), as in 'deps(//...)'", program.path))
		return
	}
	artifacts := allInputs(gatherers...)
	byShortPath := map[string]*artifact{}
	for _, a := range artifacts {
		byShortPath[shortPath(a.path)] = a
	}
	found := map[*artifact][]lineage.File{}
	for _, f := range files {
		if a, rest := runfileArtifact(byShortPath, f.Path); a != nil {
			f.Path = a.path + rest
			found[a] = append(found[a], f)
		}
	}
	for _, a := range artifacts {
		if files := found[a]; files != nil {
			w.need(d.input(contentOf(a.path, slices.Compact(files)...), how))
		} else {
			w.need(d.current(a))
		}
	}
}

// runfileArtifact returns the artifact of a runfile, and the runfile's path below that artifact. The path of a runfile begins with the
// name of its repository.
func runfileArtifact(byShortPath map[string]*artifact, runfile string) (_ *artifact, rest string) {
	_, inMain, _ := strings.Cut(runfile, "/")
	if strings.HasPrefix(inMain, lineage.External) {
		return nil, "" // a second copy, for programs that look for other repositories there
	}
	for _, short := range []string{lineage.External + runfile, inMain} {
		for at := short; at != "." && at != "/" && at != ""; at = path.Dir(at) {
			if a := byShortPath[at]; a != nil {
				return a, strings.TrimPrefix(short, at)
			}
		}
	}
	return nil, ""
}

// shortPath returns an artifact's path without bazel-out/CONFIGURATION/bin.
func shortPath(name string) string {
	if parts := strings.SplitN(name, "/", 4); lineage.Generated(name) && len(parts) == 4 {
		return parts[3]
	}
	return name
}

// configurationOf returns the name of the directory below bazel-out/ in which a generated file lies.
func configurationOf(name string) string {
	configuration, _, _ := strings.Cut(strings.TrimPrefix(name, "bazel-out/"), "/")
	return configuration
}
