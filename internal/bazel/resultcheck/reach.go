package resultcheck

import (
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
)

// This file answers what the caller of Bazel must know about a run's graph: what more to query, and which tests to repeat.

// reach is a set of artifacts that is closed under the inputs of their actions.
type reach struct {
	artifacts map[*artifact]bool
	sets      map[*depset]bool
}

// reachOf returns the artifacts on which the outputs and the tests of a run depend, including these themselves.
func (g *Graph) reachOf(run *Run) reach {
	r := reach{map[*artifact]bool{}, map[*depset]bool{}}
	for _, o := range run.Outputs {
		r.add(g.artifactAt(o.Path))
	}
	onDisk, _ := g.aspectOutputs(run)
	for _, a := range onDisk {
		r.add(a)
	}
	for test := range g.testsOf(run) {
		r.add(test.outputs[0])
	}
	return r
}

// withAllAspects adds to r the outputs of top-level aspects that Bazel may have built without downloading them. It returns r.
func (g *Graph) withAllAspects(r reach, run *Run) reach {
	_, perhapsBuilt := g.aspectOutputs(run)
	for _, a := range perhapsBuilt {
		r.add(a)
	}
	return r
}

func (r reach) add(a *artifact) {
	if a == nil || r.artifacts[a] {
		return
	}
	r.artifacts[a] = true
	if a.maker != nil {
		r.addSets(a.maker.inputs)
	}
}

func (r reach) addSets(sets []*depset) {
	for _, set := range sets {
		if r.sets[set] {
			continue
		}
		r.sets[set] = true
		r.addSets(set.sets)
		for _, a := range set.files {
			r.add(a)
		}
	}
}

// textsInGraph are the mnemonics of Bazel's own actions for which --include_file_write_contents adds nothing to the graph.
var textsInGraph = slices.Concat(linksInput, gathersRunfile, []string{"TemplateExpand", "SymlinkTree", "UnresolvedSymlink", "CppModuleMap", "BaselineCoverage"})

// WantedTexts returns the paths whose contents belong into Run.Texts. It leaves out the files that the run has not built, because
// Bazel fails if it is asked for a manifest with a link that does not exist.
func (g *Graph) WantedTexts(run *Run) (paths []string) {
	built := g.reachOf(run)
	for a := range built.artifacts {
		if a.maker != nil && !a.maker.command() && !a.maker.is(textsInGraph) {
			paths = append(paths, a.path)
		}
	}
	for a := range g.withAllAspects(built, run).artifacts {
		if a.maker != nil && a.maker.is([]string{"FileWrite"}) { // Bazel knows such a text without building anything
			paths = append(paths, a.path)
		}
	}
	return sortedSet(paths)
}

// MissingPackages returns the packages that make generated inputs of a run, although the graph lacks their actions. These are the
// packages of tools that only a top-level aspect uses, because deps() does not lead to them.
func (g *Graph) MissingPackages(run *Run) (packages []string) {
	d := &disk{workspace: run.Workspace, execRoot: run.ExecRoot}
	for a := range g.withAllAspects(g.reachOf(run), run).artifacts {
		if a.maker != nil || !needsStep(a.path) {
			continue
		}
		if pkg, found := d.packageThatMakes(a.path); found {
			packages = append(packages, pkg)
		}
	}
	return sortedSet(packages)
}

// packageThatMakes returns the label of the nearest package above a generated file, such as //tools or @@rules_lint+//lint.
func (d *disk) packageThatMakes(name string) (label string, found bool) {
	repository, rest := splitRepository(shortPath(name))
	root := ""
	label = "//"
	if repository != "" {
		root = lineage.External + repository
		label = "@@" + repository + "//"
	}
	for dir := rest; dir != ""; {
		dir = dir[:max(0, strings.LastIndex(dir, "/"))]
		if slices.ContainsFunc(d.candidatePaths(path.Join(root, dir, "BUILD")), isBuildFile) {
			return label + dir, true
		}
	}
	return "", false
}

// isBuildFile reports whether a local file named BUILD exists, or else its twin BUILD.bazel.
func isBuildFile(local string) bool {
	return slices.ContainsFunc([]string{local, local + ".bazel"}, func(name string) bool {
		info, err := os.Stat(name)
		return err == nil && info.Mode().IsRegular()
	})
}

// IsReport reports whether a test writes the file at a path.
func (g *Graph) IsReport(name string) bool {
	a := g.artifactAt(name)
	return a != nil && a.maker != nil && a.maker.test()
}

// TestsWith returns the labels of a run's tests that write one of these outputs as a report, or that depend on one.
func (g *Graph) TestsWith(run *Run, outputs []string) []string {
	depends := dependence{}
	for _, name := range outputs {
		depends[g.artifactAt(name)] = true
	}
	labels := map[string]bool{}
	for test, label := range g.testsOf(run) {
		if slices.ContainsFunc(test.outputs, depends.artifact) {
			labels[label] = true
		}
	}
	return slices.Sorted(maps.Keys(labels))
}

// dependence records for artifacts and depsets whether they depend on one of some outputs.
type dependence map[any]bool

func (d dependence) artifact(a *artifact) bool {
	if _, known := d[a]; !known {
		d[a] = false // a graph with a cycle must not hang the gate
		d[a] = a.maker != nil && slices.ContainsFunc(a.maker.inputs, d.set)
	}
	return d[a]
}

func (d dependence) set(s *depset) bool {
	if _, known := d[s]; !known {
		d[s] = false
		d[s] = slices.ContainsFunc(s.files, d.artifact) || slices.ContainsFunc(s.sets, d.set)
	}
	return d[s]
}
