package resultcheck

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
)

// Run describes one run of Bazel, from its build events. The run must have a new invocation id, so that all answers
// under that id belong to it.
type Run struct {
	Workspace, ExecRoot string
	// WorkingDirectory is where Bazel was called. Accepted labels may be relative to it.
	WorkingDirectory string
	// Outputs are the files of the top-level targets. A directory is listed as well as the files in it.
	Outputs []Output
	// Tests maps the label of each test of the run to the directories of its logs, as far as the events name them.
	Tests map[string][]string
	// Configurations maps the label of each top-level target to the checksum of its configuration.
	Configurations map[string]string
	// Aspects are the names of the top-level aspects, such as //tools:lint.bzl%lint.
	Aspects []string
	// Texts has the contents of files that Bazel writes itself, by their paths. They replace those of the graph.
	Texts map[string]string
	// Variables has the values that commands may get from Bazel's caller or from its flags.
	Variables map[string][]string
	// ActionVariables are the names in Variables that come from --action_env.
	ActionVariables []string
}

// Output is a file that Bazel says it has built. Its path is relative to the execution root. Sum is zero if the build
// events lack the digest.
type Output struct {
	Path string
	Sum  lineage.Sum
	// Group names the output group, such as "default". The events leave out the groups whose names begin with an underscore.
	// Of a directory in such a group, only the directory itself is listed.
	Group string
}

func (o Output) hidden() bool { return strings.HasPrefix(o.Group, "_") }

// ShipmentOf returns the shipment of a run: each top-level output with its runfiles, and the run's tests. The graph may have more tests,
// such as a manual test that is another test's data.
func ShipmentOf(g *Graph, run *Run, accepted []string) (_ *Shipment, err error) {
	d := openDisk(run.Workspace)
	d.workspace = run.Workspace
	if d.execRoot, err = filepath.EvalSymlinks(run.ExecRoot); err != nil {
		return nil, fmt.Errorf("finding Bazel's outputs: %w", err)
	}
	s, err := newShipment(g, d, cmp.Or(run.WorkingDirectory, run.Workspace), accepted)
	if err != nil {
		return nil, err
	}
	s.run = run
	for name, text := range run.Texts {
		if a := g.artifacts[name]; a != nil && a.maker != nil {
			a.maker.text.FileContents = text
		}
	}
	s.compareConfigurations()
	s.chooseTests()
	var artifacts, hidden []*artifact
	hidden, s.ifAnswered = g.aspectOutputs(run)
	listed := map[*artifact][]Output{}
	for _, o := range run.Outputs {
		a := g.artifactAt(o.Path)
		switch {
		case a == nil || a.maker == nil:
			s.omit("Bazel has built %s, but its graph lacks the action that makes this file", o.Path)
		case o.hidden():
			hidden = append(hidden, a)
		case listed[a] == nil:
			artifacts = append(artifacts, a)
			fallthrough
		default:
			listed[a] = append(listed[a], o)
		}
	}
	for _, a := range artifacts {
		if err := s.addOutput(a, listed[a]); err != nil {
			return nil, err
		}
	}
	for _, a := range hidden {
		if err := s.addHidden(a); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// compareConfigurations makes sure that the graph is the run's. A query with other options would describe other commands.
func (s *Shipment) compareConfigurations() {
	for _, label := range sortedKeys(s.run.Configurations) {
		t := s.graph.targets[plainLabel(label)]
		if t != nil && len(t.configurations) > 0 && !t.configurations[s.run.Configurations[label]] {
			s.omit("bazel aquery has analysed %s in another configuration than the build. A line of .bazelrc or a wrapper of Bazel may treat these commands differently", t.label)
			return
		}
	}
}

// aspectOutputs returns the outputs of the commands of top-level aspects, divided into those on disk and the others. Bazel does not tell
// which files an aspect has in hidden output groups, such as that of validations. But a command that ran locally has left its
// outputs on disk, and the farm has a record of those that it ran for this run. Only an output that Bazel has taken from
// another cache or an earlier run, without downloading it, stays unseen.
func (g *Graph) aspectOutputs(run *Run) (onDisk, others []*artifact) {
	topLevel := func(name string) bool { return slices.ContainsFunc(run.Aspects, sameAspectAs(name)) }
	for _, a := range g.ofAspects {
		if !a.command() || !slices.ContainsFunc(a.aspects, topLevel) {
			continue
		}
		for _, o := range a.outputs {
			if hasContent(filepath.Join(run.ExecRoot, o.path)) {
				onDisk = append(onDisk, o)
			} else {
				others = append(others, o)
			}
		}
	}
	return onDisk, others
}

// hasContent reports whether there is a file, a link or a directory with entries at a local path.
func hasContent(local string) bool {
	if entries, err := os.ReadDir(local); err == nil {
		return len(entries) > 0
	}
	_, err := os.Lstat(local)
	return err == nil
}

// testsOf returns the graph's tests that belong to a run, each with its label in the run.
func (g *Graph) testsOf(run *Run) map[*action]string {
	inRun := map[string]string{} // by the graph's label
	for label := range run.Tests {
		inRun[g.labelOf(label)] = label
	}
	tests := map[*action]string{}
	for _, test := range g.tests {
		label, found := inRun[test.target]
		dirs := run.Tests[label]
		inConfiguration := func(dir string) bool { return configurationOf(dir) == configurationOf(test.logDir()) }
		if found && (len(dirs) == 0 || slices.ContainsFunc(dirs, inConfiguration)) {
			tests[test] = label
		}
	}
	return tests
}

// chooseTests keeps the graph's tests that belong to the run.
func (s *Shipment) chooseTests() {
	ofRun := s.graph.testsOf(s.run)
	s.tests = slices.DeleteFunc(slices.Clone(s.tests), func(test *action) bool { return ofRun[test] == "" })
	for _, test := range s.tests {
		s.tested[test.target] = true
	}
	for _, label := range sortedKeys(s.run.Tests) {
		if label = s.graph.labelOf(label); !s.tested[label] {
			s.omit("the graph lacks the test %s", label)
		}
	}
}

// addHidden adds an output that the events do not name. It may stand for all runfiles of a program, and so for the program itself.
func (s *Shipment) addHidden(a *artifact) error {
	switch {
	case !a.maker.gathers():
		return s.addEachRunfile([]*artifact{a})
	case s.tested[a.maker.target], a.maker.gathersHeaders():
		return nil
	}
	return s.addEachRunfile(allInputs(a.maker))
}

// addOutput adds a top-level output to the shipment. If Bazel has not downloaded the output, the digests in the build
// events are checked in its place.
func (s *Shipment) addOutput(a *artifact, listed []Output) error {
	if a.maker.gathers() {
		return nil
	}
	missing := func(o Output) bool {
		_, err := os.Stat(s.disk.local(o.Path))
		return err != nil
	}
	if a.maker.linksPath() || !slices.ContainsFunc(listed, missing) {
		return s.add(a, a.path)
	}
	var files []lineage.File
	for _, o := range listed {
		if a.tree && o.Path == a.path {
			continue
		}
		if o.Sum == (lineage.Sum{}) {
			s.addAbsent(a)
			return s.addRunfiles(a)
		}
		if onDisk := s.disk.content(o.Path); onDisk != nil { // Bazel may have downloaded a part of a directory
			files = append(files, onDisk.files...)
		} else {
			files = append(files, lineage.File{Path: o.Path, Digest: lineage.Digest{SHA256: o.Sum}})
		}
	}
	if !s.added[a.path] {
		s.added[a.path] = true
		s.files = append(s.files, shipped{a, contentOf(a.path, files...)})
		s.undownloaded++
	}
	return s.addRunfiles(a)
}

// coverageReports is the directory in which bazel coverage merges the data of its tests.
const coverageReports = "bazel-out/_coverage/"

// mergesCoverage reports whether a finding only says that a run's merged report of coverage is not confirmed. That report is made
// from reports of tests, which nobody compares, so it never counts as verified. s may be nil.
func (s *Shipment) mergesCoverage(f Finding) bool {
	other := func(name string) bool { return !strings.HasPrefix(name, coverageReports) }
	return s != nil && s.run != nil && f.Kind != Refuted && len(f.Outputs) > 0 && !slices.ContainsFunc(f.Outputs, other)
}
