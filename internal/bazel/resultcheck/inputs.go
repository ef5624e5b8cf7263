package resultcheck

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
)

// This file makes the nodes for the inputs of a step or an action. Equal inputs share a node, so a directory of headers that thousands
// of steps read is looked at once.

// inputMode describes how a step uses its inputs, which decides how they are compared with the workspace.
type inputMode struct {
	workspace string // see lineage.Recipe.Workspace
	parts     bool   // the step reads single files of a generated directory
	// Both flags mean that the step may have read files of an earlier commit. Such files must still come from confirmed
	// steps. The flag `pruned` is true if Bazel does not rerun the step when an input changes that the step did not use.
	// The flag `past` is true if this step made such an unused input for another step.
	pruned, past bool
}

// sharedNode returns the node for a key, and creates it on first use. explain fills in the only derivation of a new node.
func (g *graphWalk) sharedNode(key any, explain func(n *node, d *derivation)) *node {
	n := g.nodes[key]
	if n != nil {
		return n
	}
	d := new(derivation)
	n = &node{derivations: []*derivation{d}}
	g.nodes[key] = n
	explain(n, d)
	n.stale = !d.fresh()
	return n
}

// need adds an input node to a derivation. It ignores nil, which stands for an input that needs no check.
func (d *derivation) need(n *node) {
	if n != nil {
		d.needs = append(d.needs, n)
	}
}

// staleNode returns a node for an outdated input. Each derivation that needs the node becomes stale.
func staleNode(format string, args ...any) *node {
	return &node{derivations: []*derivation{{stale: fmt.Sprintf(format, args...)}}, stale: true}
}

func unknownNode(format string, args ...any) *node {
	return &node{derivations: []*derivation{{}}, unknown: fmt.Errorf(format, args...)}
}

// directory returns the node of a directory among a step's inputs. prefix is its path in the input root, and ends with a slash.
func (g *graphWalk) directory(dir lineage.Digest, prefix string, how inputMode) *node {
	type key struct {
		sum    lineage.Sum
		prefix string
		inputMode
	}
	return g.sharedNode(key{dir.SHA256, prefix, how}, func(n *node, d *derivation) {
		entries, err := g.survey.Blobs().Directory(dir) // the survey has read all inputs, within the limits of a proof
		if err != nil {
			n.unknown = err
			return
		}
		for _, f := range entries.Files {
			f.Path = lineage.Usual(how.workspace, prefix+f.Path)
			g.addInput(n, contentOf(f.Path, f), how)
		}
		for _, sub := range entries.Directories {
			if inner := g.subdirectory(sub.Digest, prefix+sub.Path, how); inner != nil {
				d.need(inner)
				n.old = append(n.old, inner.old...)
			}
		}
	})
}

// addInput adds the input c to dir, the node of an input directory. For some steps Bazel keeps the outputs when an
// unused input changes (how.pruned). An input of such a step may be outdated. So if c differs from the file on disk, or
// that file is missing, addInput also lists c in dir.old.
func (g *graphWalk) addInput(dir *node, c content, how inputMode) {
	disk := g.Shipment.disk
	if how.pruned && !how.past && (disk.content(c.path) == nil || disk.differs(c)) {
		how.past = true
		dir.old = append(dir.old, c)
	}
	how.pruned = false
	dir.derivations[0].need(g.input(c, how))
}

func (g *graphWalk) subdirectory(dir lineage.Digest, inRoot string, how inputMode) *node {
	name := strings.TrimSuffix(lineage.Usual(how.workspace, inRoot+"/"), "/")
	a := g.Shipment.graph.artifacts[strings.TrimSuffix(name, ".runfiles")]
	switch {
	case g.Shipment.disk.fetched(name):
		return nil
	case !lineage.Generated(name) || a == nil || a.maker == nil:
		return g.directory(dir, inRoot+"/", how)
	}
	type key struct {
		sum  lineage.Sum
		name string
		inputMode
	}
	return g.sharedNode(key{dir.SHA256, name, how}, func(n *node, d *derivation) {
		files, err := g.survey.Blobs().Inputs(dir)
		switch {
		case err != nil:
			n.unknown = err
		case len(files) == 0: // Bazel 7 puts a step's own output directories among its inputs; missingInputs finds the others
		case a.path == name:
			g.addInput(n, contentOf(name, prefixPaths(name, files)...), how)
		default:
			how.pruned = false
			g.runfiles(a, files, how, d)
		}
	})
}

// prefixPaths prefixes the paths of the files with dir, in place.
func prefixPaths(dir string, files []lineage.File) []lineage.File {
	for i := range files {
		files[i].Path = path.Join(dir, files[i].Path)
	}
	return files
}

// input returns the node of a file or directory that a step read. It returns nil for a source that matches the
// workspace.
func (g *graphWalk) input(c content, how inputMode) *node {
	a := g.Shipment.graph.artifactAt(c.path)
	switch {
	case !lineage.Generated(c.path):
		return g.source(c, how)
	case a != nil && a.maker != nil:
		return g.generated(a, c, how)
	case a != nil:
		g.noteByName(c)
		return withoutAction(a)
	case !needsStep(c.path): // a file of arguments, which is in no graph
		return nil
	case how.past: // the target has gone since
		return g.command(new(action), c, false, true)
	}
	return staleNode("from %s, which the graph does not have", c.path)
}

// source checks a source that a step read. It returns a stale node if the workspace has another version or has lost the
// file, and otherwise nil.
func (g *graphWalk) source(c content, how inputMode) *node {
	disk := g.Shipment.disk
	switch {
	case how.past || disk.fetched(c.path):
	case disk.differs(c):
		return staleNode("from another version of %s", c.path)
	case disk.content(c.path) == nil && !strings.HasPrefix(c.path, lineage.External) && !g.Shipment.graph.hasSource(c.path):
		return staleNode("from %s, which is gone", c.path)
	}
	return nil
}

// withoutAction returns the node of an artifact that no action of the graph makes.
func withoutAction(a *artifact) *node {
	if !needsStep(a.path) {
		return nil
	}
	return unknownNode("%w", lacksAction(a.path))
}

func lacksAction(name string) error {
	return fmt.Errorf("the graph lacks the action that makes %s: query with deps(), as in 'deps(//...)'", name)
}

// noteByName notes the files of a generated input for checkNamedLikeBazels, if their names exempt them.
func (g *graphWalk) noteByName(c content) {
	for _, f := range c.files {
		if name := (lineage.Output{Path: f.Path, Sum: f.SHA256}); !needsStep(f.Path) && !slices.Contains(g.byName, name) {
			g.byName = append(g.byName, name)
		}
	}
}

// generated returns the node for a generated file or directory a, whose bytes are c. For a directory, c may have only
// some of its files.
func (g *graphWalk) generated(a *artifact, c content, how inputMode) *node {
	maker := a.maker
	switch {
	case maker.test():
		return staleNode("from a report of the test %s", maker.target)
	case maker.gathers():
		return nil // it only stands for runfiles, which the step has read one by one
	case !how.past && (maker.is(writesText) || maker.command()) && g.Shipment.disk.differs(c):
		return staleNode("from another version of %s", c.path)
	case !how.past && !maker.command() && g.Shipment.otherText(a, c):
		return staleNode("from another text of %s than the graph has", c.path)
	case !maker.command():
		return g.ownOutput(a, c, how)
	case c.single() || !how.parts && !maker.template():
		return g.command(maker, c, c.path == a.path, how.past)
	}
	d := new(derivation)
	if maker.template() && !how.past {
		g.templateInputs(maker, len(c.files) > 0, d)
	}
	for _, f := range c.files {
		d.need(g.command(maker, contentOf(f.Path, f), false, how.past))
	}
	return &node{derivations: []*derivation{d}}
}

// templateInputs adds the input directories of a Bazel action template to the inputs that d needs. A template runs one
// step for each file in a directory, so no single step proves that the directory is complete. If the template has
// steps, templateInputs skips a directory that is neither on disk nor among the results that the farm sent to Bazel.
func (g *graphWalk) templateInputs(template *action, hasSteps bool, d *derivation) {
	for _, tree := range g.Shipment.graph.treesOf(template) {
		if !hasSteps || g.Shipment.disk.content(tree.path) != nil || len(g.recorded[tree.path]) > 0 {
			d.need(g.current(tree))
		}
	}
}

// command returns the node for the content c, which the action `maker` writes. The steps that may have made c are added
// to the node later, by findDerivations.
func (g *graphWalk) command(maker *action, c content, whole, past bool) *node {
	type key struct {
		sum  lineage.Sum
		past bool
	}
	k := key{c.sum(), past}
	if g.nodes[k] == nil {
		g.nodes[k] = &node{content: c, action: maker, whole: whole, past: past}
	}
	return g.nodes[k]
}

// ownOutput returns the node of a file that Bazel made itself. A link has the content of its input.
func (g *graphWalk) ownOutput(a *artifact, c content, how inputMode) *node {
	if !a.maker.is(linksInput) {
		return g.current(a)
	}
	type key struct {
		sum lineage.Sum
		inputMode
	}
	return g.sharedNode(key{c.sum(), how}, func(_ *node, d *derivation) {
		inputs := allInputs(a.maker)
		if len(inputs) != 1 {
			d.need(g.current(a))
			return
		}
		d.need(g.input(c.at(inputs[0].path+strings.TrimPrefix(c.path, a.path)), how))
	})
}

// current returns the node of an artifact whose content no step has recorded, such as the input of a local command. It
// takes the content from disk. If Bazel has not downloaded the file, it takes the content from this invocation's
// answers.
func (g *graphWalk) current(a *artifact) *node {
	if a.maker == nil {
		return withoutAction(a)
	}
	return g.sharedNode(a, func(n *node, d *derivation) {
		if a.maker.is(writesText) {
			g.textInputs(a.maker, d)
			return
		}
		if !a.maker.command() {
			d.needs = g.localDerivation(a.maker).needs
			return
		}
		if c := g.Shipment.disk.content(a.path); c != nil {
			d.need(g.generated(a, *c, inputMode{}))
			return
		}
		n.derivations = nil
		for _, s := range g.recorded[a.path] {
			n.derivations = append(n.derivations, &derivation{needs: []*node{g.generated(a, g.outputsOf(s).contentAt(a.path), inputMode{})}})
		}
		if len(n.derivations) == 0 {
			n.derivations = []*derivation{d}
			n.unknown = fmt.Errorf("%s is not on disk, so the gate cannot tell which step made it: build with --remote_download_all", a.path)
			n.missing = a.maker
		}
	})
}

// textInputs adds the inputs of a text file that Bazel wrote to a derivation. It skips the outputs of action templates:
// a parameter file holds only their names, and the command that gets the file reads them itself.
func (g *graphWalk) textInputs(a *action, d *derivation) {
	for _, in := range allInputs(a) {
		if in.maker == nil || !in.maker.template() {
			d.need(g.current(in))
		}
	}
}

func (g *graphWalk) depset(set *depset) *node {
	return g.sharedNode(set, func(_ *node, d *derivation) {
		for _, a := range set.files {
			d.need(g.current(a))
		}
		for _, inner := range set.sets {
			d.need(g.depset(inner))
		}
	})
}

// runfiles adds the nodes of a program's runfiles to a derivation. A runfile's path is normally its artifact's path
// without bazel-out/CONFIGURATION/bin. A rule may choose other paths, so an artifact that is not found among files is
// checked with its current content. If a command made that content, the step must have read it at some path.
func (g *graphWalk) runfiles(program *artifact, files []lineage.File, how inputMode, d *derivation) {
	gatherers := slices.DeleteFunc(slices.Clone(g.Shipment.graph.runfiles[program.maker.target]), func(a *action) bool {
		return configurationOf(a.outputs[0].path) != configurationOf(program.path)
	})
	if len(gatherers) == 0 {
		d.need(unknownNode("the graph lacks the runfiles of %s: query with deps(), as in 'deps(//...)'", program.path))
		return
	}
	artifacts := allInputs(gatherers...)
	byShortPath := map[string]*artifact{}
	hidden := map[string]bool{} // Bazel keeps one of several runfiles with the same path
	for _, a := range artifacts {
		short := shortPath(a.path)
		hidden[short] = byShortPath[short] != nil
		byShortPath[short] = a
	}
	staged := map[*artifact]bool{}
	for _, a := range allInputs(slices.DeleteFunc(gatherers, (*action).gathersHeaders)...) {
		staged[a] = !hidden[shortPath(a.path)]
	}
	found := map[*artifact][]lineage.File{}
	read := map[lineage.File]bool{}
	for _, f := range files {
		read[lineage.File{Digest: lineage.Digest{SHA256: f.SHA256}, Target: f.Target}] = true
		if a, rest := runfileArtifact(byShortPath, f.Path); a != nil {
			f.Path = a.path + rest
			found[a] = append(found[a], f)
		}
	}
	for _, a := range artifacts {
		switch files := found[a]; {
		case files != nil:
			d.need(g.input(contentOf(a.path, slices.Compact(files)...), how))
		case staged[a] && !how.past && a.maker != nil && a.maker.command() && g.Shipment.disk.hasOtherThan(a.path, read):
			d.need(staleNode("from another version of %s", a.path))
		default:
			d.need(g.current(a))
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
