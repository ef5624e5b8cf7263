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
	"gavel/internal/base/lazyregexp"
	"gavel/internal/bazel/resultcheck"
)

// Events holds the information from the build events of one Bazel call.
type Events struct {
	Run client.BazelRun
	// Targets are the labels of the top-level targets.
	Targets []string
	// KeptTests are the log directories of the tests for which Bazel used a locally cached result, as far as the events
	// name them.
	KeptTests []string
	// Console is the end of what Bazel has printed to its standard error.
	Console string

	startup, options []option // of the canonical command line
	original         []option // the options as Bazel got them, with the words of its rc files
	typedStartup     []option // the startup options as Bazel got them, also from a wrapper
	residue          []string // the words that are no options, also those of rc files
	given            []string // all options in their order, also those that a later one overrides
	coverageFilter   string   // the --instrumentation_filter that bazel coverage has chosen, if any
}

// maxConsoleBytes limits Events.Console.
const maxConsoleBytes = 256 << 10

// event has the fields of build_event_stream.proto that gavel reads.
type event struct {
	ID struct {
		NamedSet                    struct{ ID string }
		TargetCompleted, TestResult targetID
	}
	LastMessage           bool
	Started               struct{ WorkspaceDirectory, WorkingDirectory string }
	Progress              struct{ Stderr string }
	WorkspaceInfo         struct{ LocalExecRoot string }
	OptionsParsed         struct{ CmdLine []string }
	StructuredCommandLine struct {
		CommandLineLabel string
		Sections         []section
	}
	Aborted         struct{ Reason string }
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

type targetID struct {
	Label, Aspect string
	Configuration struct{ ID string }
}

type section struct {
	SectionLabel string
	ChunkList    struct{ Chunk []string }
	OptionList   struct{ Option []option }
}

type option struct {
	CombinedForm, OptionName, OptionValue string
	MetadataTags                          []string
}

type fileSet struct {
	Name     string // of an output group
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
	sets    map[string]*fileSet // by id
	groups  []fileSet           // of the targets
	skipped map[string]bool     // the labels of incompatible targets
	console []byte
	ended   bool
}

// readAll reads events up to the end of their file, without checking that they describe a build.
func readAll(from io.Reader) (*reader, error) {
	r := &reader{sets: map[string]*fileSet{}, skipped: map[string]bool{}}
	r.Run.Tests = map[string][]string{}
	r.Run.Configurations = map[string]string{}
	for events := json.NewDecoder(from); ; {
		var e event
		err := events.Decode(&e)
		if errors.Is(err, io.EOF) {
			return r, nil
		}
		if err != nil {
			return nil, fmt.Errorf("reading Bazel's events: %w", err)
		}
		r.read(&e)
	}
}

// ReadEvents reads the file of --build_event_json_file.
func ReadEvents(from io.Reader) (*Events, error) {
	r, err := readAll(from)
	if err != nil {
		return nil, err
	}
	if !r.ended || r.options == nil || r.Run.Workspace == "" {
		return nil, errors.New("the events of Bazel are not complete, so they do not say what it has built")
	}
	if err := r.addOutputs(r.groups); err != nil {
		return nil, err
	}
	r.Targets = slices.DeleteFunc(r.Targets, r.isSkipped)
	r.Targets = slices.Compact(slices.Sorted(slices.Values(r.Targets)))
	r.Run.Aspects = slices.Compact(slices.Sorted(slices.Values(r.Run.Aspects)))
	r.Console = string(r.console[max(0, len(r.console)-maxConsoleBytes):])
	r.readVariables()
	return &r.Events, nil
}

func (r *reader) read(e *event) {
	r.ended = r.ended || e.LastMessage
	switch {
	case e.Started.WorkspaceDirectory != "":
		r.Run.Workspace = resultcheck.FromBazel(e.Started.WorkspaceDirectory)
		r.Run.WorkingDirectory = resultcheck.FromBazel(e.Started.WorkingDirectory)
	case e.Progress.Stderr != "":
		r.readConsole(e.Progress.Stderr)
	case e.WorkspaceInfo.LocalExecRoot != "":
		r.Run.ExecRoot = resultcheck.FromBazel(e.WorkspaceInfo.LocalExecRoot)
	case e.OptionsParsed.CmdLine != nil:
		r.given = e.OptionsParsed.CmdLine
	case e.StructuredCommandLine.CommandLineLabel == "canonical":
		r.startup = sectionOf(e, "startup options").OptionList.Option
		r.options = sectionOf(e, "command options").OptionList.Option
		r.residue = sectionOf(e, "residual").ChunkList.Chunk
	case e.StructuredCommandLine.CommandLineLabel == "original":
		r.typedStartup = sectionOf(e, "startup options").OptionList.Option
		r.original = sectionOf(e, "command options").OptionList.Option
	case e.NamedSetOfFiles != nil:
		r.sets[e.ID.NamedSet.ID] = e.NamedSetOfFiles
	case e.TestResult != nil:
		r.readTest(resultcheck.FromBazel(e.ID.TestResult.Label), e.TestResult.TestActionOutput, e.TestResult.CachedLocally)
	case e.Aborted.Reason == "SKIPPED":
		r.skipped[resultcheck.FromBazel(e.ID.TargetCompleted.Label)] = true
	case e.Completed != nil:
		r.readTarget(e.ID.TargetCompleted)
		r.groups = append(r.groups, e.Completed.OutputGroup...)
		r.groups = append(r.groups, fileSet{Files: e.Completed.DirectoryOutput})
	}
}

func sectionOf(e *event, label string) section {
	for _, s := range e.StructuredCommandLine.Sections {
		if s.SectionLabel == label {
			return s
		}
	}
	return section{}
}

// chosenFilter matches the line in which bazel coverage states its choice. No event has that value.
var chosenFilter = lazyregexp.New(`Using default value for --instrumentation_filter: "(.*)"\.`)

func (r *reader) readConsole(text string) {
	if match := chosenFilter.FindStringSubmatch(text); match != nil && r.coverageFilter == "" {
		r.coverageFilter = resultcheck.FromBazel(match[1])
	}
	if len(r.console) > 2*maxConsoleBytes {
		r.console = slices.Clone(r.console[len(r.console)-maxConsoleBytes:])
	}
	r.console = append(r.console, text...)
}

// noConfiguration is the id that the events give as the configuration of a source.
const noConfiguration = "none"

func (r *reader) readTarget(id targetID) {
	label := resultcheck.FromBazel(id.Label)
	r.Targets = append(r.Targets, label)
	switch checksum := id.Configuration.ID; {
	case id.Aspect != "":
		r.Run.Aspects = append(r.Run.Aspects, id.Aspect)
	case checksum != "" && checksum != noConfiguration:
		r.Run.Configurations[label] = checksum
	}
}

// isSkipped reports whether Bazel has built a target in no configuration, because it is incompatible with the platform. A top-level
// aspect still reports such a target as completed, but a query that names the target fails.
func (r *reader) isSkipped(label string) bool {
	return r.skipped[label] && r.Run.Configurations[label] == ""
}

// addOutputs adds the generated files of the queued output groups, and of their nested sets, to the run's outputs. It skips
// source files, which have no path prefix and need no check.
func (r *reader) addOutputs(queue []fileSet) error {
	type setInGroup struct{ id, group string }
	seen := map[setInGroup]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		group := queue[0].Name
		for _, f := range queue[0].Files {
			if len(f.PathPrefix) > 0 {
				r.Run.Outputs = append(r.Run.Outputs, f.output(group))
			}
		}
		for _, inner := range queue[0].FileSets {
			set := r.sets[inner.ID]
			if set == nil {
				return fmt.Errorf("the events of Bazel lack the set of files %q", inner.ID)
			}
			if key := (setInGroup{inner.ID, group}); !seen[key] {
				seen[key] = true
				queue = append(queue, fileSet{Name: group, Files: set.Files, FileSets: set.FileSets})
			}
		}
	}
	return nil
}

func (f file) output(group string) client.BazelOutput {
	o := client.BazelOutput{Path: path.Join(path.Join(f.PathPrefix...), f.Name), Group: group}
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
			values = append(values, resultcheck.FromBazel(o.OptionValue))
		}
	}
	return values
}

// lastValue returns the value that counts for an option, or "" if the option was not given.
func lastValue(options []option, name string) string {
	values := valuesOf(options, name)
	if len(values) == 0 {
		return ""
	}
	return values[len(values)-1]
}

// isOff reports whether a boolean option was switched off.
func (e *Events) isOff(name string) bool {
	return slices.Contains([]string{"0", "false", "no"}, lastValue(e.options, name))
}
