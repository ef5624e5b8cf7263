package bazelcall

import (
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/bazel/resultcheck"
)

// This file makes the command line of a later call of Bazel. The options keep the user's own spelling, because the events print
// some values in a form that Bazel would read as another value, such as [a, b] for a list.

// likeTheBuild returns the arguments for a command that has the options of the build, and no targets. The command gets the
// options in `more` through the private rc file.
func (b *Bazel) likeTheBuild(e *Events, command string, more ...string) ([]string, error) {
	startup, err := b.startupFor(e, command, more)
	if err != nil {
		return nil, err
	}
	typed := optionsAmong(b.Line.Rest, func(flag, word string) bool { return takesValueApart(e.original, flag, word) })
	return slices.Concat(startup, []string{command}, b.Defaults, forOtherCommands(typed), b.Forced, e.computed(), b.overrides(e), e.allTargets()), nil
}

// optionsAmong returns the options among some words, each as one word or two. isValue says whether a word is the value of the
// flag before it.
func optionsAmong(words []string, isValue func(flag, word string) bool) (options [][]string) {
	for ; len(words) > 0 && words[0] != "--"; words = words[1:] {
		flag := words[0]
		switch {
		case !strings.HasPrefix(flag, "-"):
		case len(words) > 1 && !strings.Contains(flag, "=") && isValue(flag, words[1]):
			options = append(options, words[:2])
			words = words[1:]
		default:
			options = append(options, words[:1])
		}
	}
	return options
}

// takesValueApart reports whether Bazel has read two words as one of these options, as in "-c opt".
func takesValueApart(options []option, flag, word string) bool {
	return slices.ContainsFunc(options, func(o option) bool { return resultcheck.FromBazel(o.CombinedForm) == flag+" "+word })
}

// ownOptions are the options that only the commands test or run know, and one that can hide a query's answer. None of them changes
// what Bazel builds.
var ownOptions = []string{
	"ui_event_filters",
	"verbose_test_summary", "test_verbose_timeout_warnings", "print_relative_test_log_paths",
	"script_path", "run", "run_env", "run_in_cwd", "portable_paths", "omit_run_args", "emit_script_path_in_exec_request",
}

// forOtherCommands returns the words of those options that a later call may have.
func forOtherCommands(options [][]string) (words []string) {
	for _, o := range options {
		name, _, _ := strings.Cut(strings.TrimPrefix(o[0], "--"), "=")
		if !slices.Contains(ownOptions, name) && !slices.Contains(ownOptions, strings.TrimPrefix(name, "no")) {
			words = append(words, o...)
		}
	}
	return words
}

// computed returns the options of the configuration that the commands test and coverage may set themselves.
func (e *Events) computed() (flags []string) {
	for _, name := range []string{"collect_code_coverage", "test_timeout", "test_sharding_strategy"} {
		if value := lastValue(e.options, name); value != "" {
			flags = append(flags, "--"+name+"="+value)
		}
	}
	if e.coverageFilter != "" {
		flags = append(flags, "--instrumentation_filter="+e.coverageFilter)
	}
	return flags
}

// selecting maps each option that selects targets to the value with which Bazel takes exactly the named ones.
var selecting = map[string]string{
	"target_pattern_file": "", "compile_one_dependency": "false", "build_tests_only": "false",
	"build_tag_filters": "", "test_tag_filters": "", "test_size_filters": "", "test_timeout_filters": "", "test_lang_filters": "",
}

// allTargets returns the flags that undo the build's choice among its targets.
func (e *Events) allTargets() (flags []string) {
	for _, o := range e.options {
		if value, found := selecting[o.OptionName]; found {
			flags = append(flags, "--"+o.OptionName+"="+value)
		}
	}
	return flags
}

// onlyOnce maps each option that only the user's own call may have to its value in later calls. A service for events has seen the
// build already, and each query needs Bazel's analysis.
var onlyOnce = map[string]string{
	"bes_backend": "", "invocation_id": "", "build_event_json_file": "", "build_event_text_file": "", "build_event_binary_file": "",
	"discard_analysis_cache": "false", "track_incremental_state": "true", "keep_state_after_build": "true",
}

// logOptions name a file that each call of Bazel would overwrite.
var logOptions = []string{
	"profile", "memory_profile", "starlark_cpu_profile", "explain", "remote_grpc_log", "experimental_remote_grpc_log",
	"execution_log_json_file", "execution_log_binary_file", "execution_log_compact_file",
	"experimental_execution_log_file", "experimental_execution_log_compact_file", "experimental_workspace_rules_log_file",
}

// overrides returns the flags that keep a later call from repeating or undoing the side effects of the build.
func (b *Bazel) overrides(e *Events) (flags []string) {
	for _, o := range e.options {
		value, found := onlyOnce[o.OptionName]
		switch {
		case found:
			flags = append(flags, "--"+o.OptionName+"="+value)
		case slices.Contains(logOptions, o.OptionName) && o.OptionValue != "":
			flags = append(flags, "--"+o.OptionName+"="+filepath.Join(b.Dir, o.OptionName))
		}
	}
	return flags
}
