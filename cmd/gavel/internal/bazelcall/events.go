package bazelcall

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path"
	"slices"
	"strings"

	"gavel/api/client"
)

// Events holds the information from the build events of one Bazel call.
type Events struct {
	Run client.BazelRun
	// Targets are the labels of the top-level targets.
	Targets []string
	// KeptTests are the log directories of the tests for which Bazel used a locally cached result, as far as the events
	// name them.
	KeptTests []string

	startup, options []option // of the canonical command line
	given            []string // all options in their order, also those that a later one overrides
}

// event has the fields of build_event_stream.proto that gavel reads.
type event struct {
	ID struct {
		NamedSet                    struct{ ID string }
		TargetCompleted, TestResult struct{ Label string }
	}
	LastMessage           bool
	Started               struct{ WorkspaceDirectory string }
	WorkspaceInfo         struct{ LocalExecRoot string }
	OptionsParsed         struct{ CmdLine []string }
	StructuredCommandLine struct {
		CommandLineLabel string
		Sections         []section
	}
	NamedSetOfFiles *fileSet
	Completed       *struct {
		OutputGroup     []fileSet
		DirectoryOutput []file
	}
	TestResult *struct {
		CachedLocally    bool
		TestActionOutput []file
	}
}

type section struct {
	SectionLabel string
	OptionList   struct{ Option []option }
}

type option struct {
	CombinedForm, OptionName, OptionValue string
	MetadataTags                          []string
}

type fileSet struct {
	Files    []file
	FileSets []struct{ ID string }
}

type file struct {
	Name, URI, Digest string
	PathPrefix        []string
}

// reader collects Bazel's build events. It resolves file sets only at the end, because Bazel 4 may refer to a set
// before it defines the set.
type reader struct {
	Events
	sets   map[string]*fileSet // by id; nil once a set's files are among the outputs
	groups []fileSet           // of the targets
	ended  bool
}

// ReadEvents reads the file of --build_event_json_file.
func ReadEvents(from io.Reader) (*Events, error) {
	r := reader{sets: map[string]*fileSet{}}
	r.Run.Tests = map[string][]string{}
	for events := json.NewDecoder(from); ; {
		var e event
		err := events.Decode(&e)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("reading Bazel's events: %w", err)
		}
		r.read(&e)
	}
	if !r.ended || r.options == nil || r.Run.Workspace == "" {
		return nil, errors.New("the events of Bazel are not complete, so they do not say what it has built")
	}
	if err := r.addOutputs(r.groups); err != nil {
		return nil, err
	}
	r.Targets = slices.Compact(slices.Sorted(slices.Values(r.Targets)))
	r.readVariables()
	return &r.Events, nil
}

func (r *reader) read(e *event) {
	r.ended = r.ended || e.LastMessage
	switch {
	case e.Started.WorkspaceDirectory != "":
		r.Run.Workspace = e.Started.WorkspaceDirectory
	case e.WorkspaceInfo.LocalExecRoot != "":
		r.Run.ExecRoot = e.WorkspaceInfo.LocalExecRoot
	case e.OptionsParsed.CmdLine != nil:
		r.given = e.OptionsParsed.CmdLine
	case e.StructuredCommandLine.CommandLineLabel == "canonical":
		r.readCommandLine(e.StructuredCommandLine.Sections)
	case e.NamedSetOfFiles != nil:
		r.sets[e.ID.NamedSet.ID] = e.NamedSetOfFiles
	case e.TestResult != nil:
		r.readTest(e.ID.TestResult.Label, e.TestResult.TestActionOutput, e.TestResult.CachedLocally)
	case e.Completed != nil:
		r.Targets = append(r.Targets, e.ID.TargetCompleted.Label)
		r.groups = append(r.groups, e.Completed.OutputGroup...)
		r.groups = append(r.groups, fileSet{Files: e.Completed.DirectoryOutput})
	}
}

func (r *reader) readCommandLine(sections []section) {
	for _, s := range sections {
		switch s.SectionLabel {
		case "startup options":
			r.startup = s.OptionList.Option
		case "command options":
			r.options = s.OptionList.Option
		}
	}
}

// addOutputs adds the generated files of the queued file sets, and of their nested sets, to the run's outputs. It skips
// source files, which have no path prefix and need no check.
func (r *reader) addOutputs(queue []fileSet) error {
	for ; len(queue) > 0; queue = queue[1:] {
		for _, f := range queue[0].Files {
			if len(f.PathPrefix) > 0 {
				r.Run.Outputs = append(r.Run.Outputs, f.output())
			}
		}
		for _, inner := range queue[0].FileSets {
			set, named := r.sets[inner.ID]
			if !named {
				return fmt.Errorf("the events of Bazel lack the set of files %q", inner.ID)
			}
			if set != nil {
				queue = append(queue, *set)
				r.sets[inner.ID] = nil
			}
		}
	}
	return nil
}

func (f file) output() client.BazelOutput {
	o := client.BazelOutput{Path: path.Join(path.Join(f.PathPrefix...), f.Name)}
	if sum, err := hex.DecodeString(f.Digest); err == nil && len(sum) == len(o.Sum) {
		copy(o.Sum[:], sum)
	}
	return o
}

func (r *reader) readTest(label string, reports []file, kept bool) {
	dirs := r.Run.Tests[label]
	for _, f := range reports {
		if dir, ok := logDirOf(f); ok {
			dirs = append(dirs, dir)
			if kept {
				r.KeptTests = append(r.KeptTests, dir)
			}
		}
	}
	r.Run.Tests[label] = dirs
}

// logDirOf returns the directory of a test's log, relative to the execution root. ok is false if f is not a test.log
// file.
func logDirOf(f file) (dir string, ok bool) {
	at := strings.LastIndex(f.URI, "/bazel-out/")
	if at < 0 || path.Base(f.URI) != "test.log" {
		return "", false
	}
	name, err := url.PathUnescape(f.URI[at+1:])
	return path.Dir(name), err == nil
}

// readVariables collects, from Bazel's options, the values of environment variables that an action may have in addition
// to those in the action graph.
func (r *reader) readVariables() {
	caller := map[string]string{}
	for _, variable := range valuesOf(r.options, "client_env") {
		name, value, _ := strings.Cut(variable, "=")
		caller[name] = value
	}
	r.Run.Variables = map[string][]string{}
	add := func(variable string) (name string, set bool) {
		name, value, set := strings.Cut(variable, "=")
		if !set {
			value, set = caller[name]
		}
		if set {
			r.Run.Variables[name] = append(r.Run.Variables[name], value)
		}
		return name, set
	}
	for _, variable := range append(valuesOf(r.options, "host_action_env"), "PATH", "LD_LIBRARY_PATH") {
		add(variable)
	}
	last := map[string]string{} // a later flag overrides an earlier one
	for _, variable := range valuesOf(r.options, "action_env") {
		name, _, _ := strings.Cut(variable, "=")
		last[name] = variable
	}
	for _, variable := range last {
		if name, set := add(variable); set {
			r.Run.ActionVariables = append(r.Run.ActionVariables, name)
		}
	}
}

func valuesOf(options []option, name string) (values []string) {
	for _, o := range options {
		if o.OptionName == name {
			values = append(values, o.OptionValue)
		}
	}
	return values
}
