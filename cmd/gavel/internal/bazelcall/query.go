package bazelcall

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// The query must see the build's configuration. It cannot take that from the rc files, because their lines for the command test do not
// apply to it. So it gets the build's canonical options, and of the rc files only the lines for startup.

// notForQueries lists the name prefixes of build options that must not be passed to bazel aquery. Such options are
// already expanded, select targets, apply only to bazel test, discard the analysis cache, or would overwrite a file
// that the build wrote.
var notForQueries = []string{
	"config", "announce_rc", "invocation_id", "target_pattern_file", "compile_one_dependency",
	"build_tests_only", "build_tag_filters", "test_tag_filters", "test_size_filters", "test_timeout_filters", "test_lang_filters",
	"verbose_test_summary", "test_verbose_timeout_warnings", "print_relative_test_log_paths",
	"discard_analysis_cache", "track_incremental_state", "keep_state_after_build",
	"bes_", "build_event_", "experimental_build_event_", "profile", "memory_profile", "starlark_cpu_profile", "explain",
	"execution_log_", "experimental_execution_log_", "remote_grpc_log", "experimental_remote_grpc_log", "experimental_workspace_rules_log_file",
}

func forQueries(o option) bool {
	return !slices.Contains(o.MetadataTags, "HIDDEN") && !slices.ContainsFunc(notForQueries, func(name string) bool {
		return o.OptionName == name || strings.HasSuffix(name, "_") && strings.HasPrefix(o.OptionName, name)
	})
}

// argument returns the option as a single argument. CombinedForm alone does not suffice, because it is the text that
// the user typed, which may be two words, as in "-c opt".
func (o option) argument() string {
	if name, _, _ := strings.Cut(o.CombinedForm, "="); strings.Contains(name, " ") {
		return "--" + o.OptionName + "=" + o.OptionValue
	}
	return o.CombinedForm
}

// withTexts is the aquery flag that includes the contents of the files that Bazel writes itself. Bazel 4 refuses this
// flag, and --query_file too.
const withTexts = "--include_file_write_contents"

// ExitCommandLine is Bazel's exit status for a wrong command line.
const ExitCommandLine = 2

// Graph returns the output of bazel aquery for the targets of a build and all their dependencies.
func (b *Bazel) Graph(ctx context.Context, e *Events) ([]byte, error) {
	startup, err := b.queryStartup(e)
	if err != nil {
		return nil, err
	}
	args := append(startup, "aquery")
	for _, o := range e.options {
		if forQueries(o) {
			args = append(args, o.argument())
		}
	}
	args = append(args, "--output=jsonproto")
	expression := []string{"deps(set("} // Bazel joins these words, and the system limits the length of each
	for _, label := range e.Targets {
		expression = append(expression, quoted(label))
	}
	expression = append(expression, "))")
	query := filepath.Join(b.Dir, "query")
	if err := os.WriteFile(query, []byte(strings.Join(expression, "\n")), 0o600); err != nil {
		return nil, err
	}

	var graph, said bytes.Buffer
	status, err := b.call(ctx, slices.Concat(args, []string{withTexts, "--query_file=" + query}), nil, &graph, &said)
	if b.isOld = status == ExitCommandLine; b.isOld && err == nil {
		graph.Reset()
		said.Reset()
		status, err = b.call(ctx, slices.Concat(args, []string{"--"}, expression), nil, &graph, &said)
	}
	if err == nil && status != 0 {
		_, _ = b.Stderr.Write(said.Bytes()) // the error follows there too
		err = fmt.Errorf("bazel aquery ended with status %d", status)
	}
	return graph.Bytes(), err
}

// quoted quotes a label for a Bazel query. The query language has no escapes, so it uses single quotes if the label
// contains a double quote.
func quoted(label string) string {
	if strings.Contains(label, `"`) {
		return "'" + label + "'"
	}
	return `"` + label + `"`
}

// queryStartup returns the startup options for a query. They select the same Bazel server as the build, and keep Bazel
// from reading command options from rc files.
func (b *Bazel) queryStartup(e *Events) ([]string, error) {
	var lines strings.Builder
	for _, rc := range valuesOf(e.options, "rc_source") {
		if text, err := os.ReadFile(rc); err == nil && filepath.IsAbs(rc) { // the first source is the word "client"
			lines.WriteString(startupLines(string(text)))
		}
	}
	rc := filepath.Join(b.Dir, "startup.bazelrc")
	if err := os.WriteFile(rc, []byte(lines.String()), 0o600); err != nil {
		return nil, err
	}
	options := slices.DeleteFunc(slices.Clone(b.Line.Startup), func(o string) bool { return strings.HasPrefix(o, "--bazelrc=") })
	for _, base := range valuesOf(e.startup, "output_base") {
		options = append(options, "--output_base="+base)
	}
	return append(options, "--nosystem_rc", "--noworkspace_rc", "--nohome_rc", "--bazelrc="+rc), nil
}

// startupLines returns the lines of an rc file that have startup options.
func startupLines(rc string) string {
	var kept strings.Builder
	for line := range strings.Lines(strings.NewReplacer("\\\r\n", "", "\\\n", "").Replace(rc)) {
		if words := strings.Fields(line); len(words) > 0 && (words[0] == "startup" || strings.HasPrefix(words[0], "startup:")) {
			kept.WriteString(strings.TrimSpace(line) + "\n")
		}
	}
	return kept.String()
}
