package gate

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"gavel/internal/proof/lineage"
)

// Run describes one run of Bazel, from its build events. The run must have a new invocation id, so that all answers
// under that id belong to it.
type Run struct {
	Workspace, ExecRoot string
	// Outputs are the files of the top-level targets. A directory is listed as well as the files in it.
	Outputs []Output
	// Tests maps the label of each test of the run to the directories of its logs, as far as the events name them.
	Tests map[string][]string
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
}

// ShipmentOf returns the shipment of a run: each top-level output with its runfiles, and the run's tests. The graph may have more tests,
// such as a manual test that is another test's data.
func ShipmentOf(g *Graph, run *Run, accepted []string) (*Shipment, error) {
	s, err := newShipment(g, openDisk(run.Workspace), accepted)
	if err != nil {
		return nil, err
	}
	s.run = run
	s.disk.workspace = run.Workspace
	if s.disk.execRoot, err = filepath.EvalSymlinks(run.ExecRoot); err != nil {
		return nil, fmt.Errorf("finding Bazel's outputs: %w", err)
	}
	s.chooseTests()
	var artifacts []*artifact
	listed := map[*artifact][]Output{}
	for _, o := range run.Outputs {
		a := g.artifactAt(o.Path)
		if a == nil || a.maker == nil {
			s.omit("the graph lacks the action that makes %s. Bazel 4 does not list the actions of --aspects", o.Path)
			continue
		}
		if listed[a] == nil {
			artifacts = append(artifacts, a)
		}
		listed[a] = append(listed[a], o)
	}
	for _, a := range artifacts {
		if err := s.addOutput(a, listed[a]); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// chooseTests keeps the graph's tests that belong to the run.
func (s *Shipment) chooseTests() {
	logDirs := map[string][]string{}
	for label, dirs := range s.run.Tests {
		logDirs[plainLabel(label)] = dirs
	}
	s.tests = slices.DeleteFunc(slices.Clone(s.tests), func(test *action) bool {
		dirs, inRun := logDirs[test.target]
		inConfiguration := func(dir string) bool { return configurationOf(dir) == configurationOf(test.logDir()) }
		return !inRun || len(dirs) > 0 && !slices.ContainsFunc(dirs, inConfiguration)
	})
	for _, test := range s.tests {
		s.tested[test.target] = true
	}
	for label := range logDirs {
		if !s.tested[label] {
			s.omit("the graph lacks the test %s", label)
		}
	}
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
