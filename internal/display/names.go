package display

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display/words"
)

const (
	// JobsPrefix begins the id of each invocation of gavel run and gavel release.
	JobsPrefix = "gavel-run-"
	// JobMnemonic is the mnemonic in the note about a job of gavel run.
	JobMnemonic = "Job"
	// ProjectMnemonic is the mnemonic of the note whose Output field names the project of a gavel run. That note has no
	// kind, so coordinators store it unchanged and do not count it as an action.
	ProjectMnemonic = "Project"
	// UncommittedEdits is the detail of that note if the run's files differ from its commit.
	UncommittedEdits = "uncommitted edits"
	// UnknownEdits is its detail if git could not compare them.
	UnknownEdits = "may have uncommitted edits"
	// testMarker is a file name by which a Bazel test is recognised. Every test declares it as an output, although hardly
	// any test writes it.
	testMarker = "test.exited_prematurely"
)

// These are the stages of a job that has no result. Each is the detail of a note that has JobMnemonic and no kind.
const (
	JobWaiting = "waiting"
	JobRunning = "running"
	JobSkipped = "skipped"
	JobBroken  = "error" // it was refused, or its end is unknown
)

// Nouns returns the words for the invocation with this id and for one of its steps. Bazel and gavel run have different
// ones.
func Nouns(invocation string) (run, step string) {
	if strings.HasPrefix(invocation, JobsPrefix) {
		return "run", "job"
	}
	return "invocation", "action"
}

// Name returns the display name of an action: its target, or else its main output, with the mnemonic in parentheses.
// For a job of gavel run, the target is the job's name, and the mnemonic is omitted.
func Name(target, mnemonic string, outputs ...string) string {
	name := cmp.Or(target, mainOutput(outputs))
	if name == "" || mnemonic == "" || mnemonic == JobMnemonic {
		return cmp.Or(name, mnemonic)
	}
	return name + " (" + mnemonic + ")"
}

// mainOutput returns the most important of an action's outputs, skipping by-products such as dependency files. For a
// test it returns the directory of the test's reports.
func mainOutput(outputs []string) string {
	if i := slices.IndexFunc(outputs, func(o string) bool { return path.Base(o) == testMarker }); i >= 0 {
		return path.Dir(outputs[i])
	}
	for _, o := range outputs {
		if !slices.Contains([]string{".d", ".jdeps", ".dia", ".dwo", ".gcno"}, path.Ext(o)) {
			return o
		}
	}
	switch {
	case len(outputs) == 0:
		return ""
	case strings.Contains(outputs[0], "/_objs/") && path.Ext(outputs[0]) == ".d": // a note has only the first output
		return strings.TrimSuffix(outputs[0], ".d") + ".o"
	case strings.HasPrefix(outputs[0], "bazel-out/"):
		return strings.TrimSuffix(outputs[0], path.Ext(outputs[0]))
	}
	return outputs[0]
}

// TestTarget returns the Bazel target of a test action, from its variable TEST_TARGET. It returns "" if the variable is
// not set.
func TestTarget(a *action.Action) string {
	for _, e := range a.Env {
		if e.Name == "TEST_TARGET" {
			return e.Value
		}
	}
	return ""
}

// nameOf returns a display name for an action that has no invocation note: its test target, its main output, or its
// program.
func nameOf(a *action.Action) string {
	return cmp.Or(TestTarget(a), Name("", "", a.Outputs...), a.Argv[0])
}

// Title returns the display name of the build or action, for lists and headings. It is empty if the reader may not see
// the name.
func (o *Overview) Title() string {
	switch {
	case o.title == "":
		return o.Name
	case o.rows > 1:
		return o.title + " and " + words.Count(o.rows-1, "more action")
	}
	return o.title
}

// Origin returns the project and the commit of a build, as far as the reader may know them, such as "shop at 12caed0eec88".
// It may have control characters.
func (o *Overview) Origin() string {
	commit := fmt.Sprintf("%.12s", cmp.Or(o.Commit, o.notedCommit))
	if o.Commit == "" && commit != "" && o.notedEdits != "" {
		commit += ", " + o.notedEdits
	}
	switch {
	case commit == "":
		return o.project
	case o.project == "":
		return "commit " + commit
	}
	return o.project + " at " + commit
}

// ProjectOf returns the name of a repository, which is the end of its URL.
func ProjectOf(repository string) string {
	repository = strings.TrimSuffix(strings.TrimRight(repository, "/"), ".git")
	return repository[strings.LastIndexByte(repository, '/')+1:]
}

// Call sets the title, project and commit of o. It takes them from the notes that a run of Bazel or gavel run has
// recorded about the given build. If the build is a batch of actions, the argument `row` selects one action; -1 means
// the whole build. If the action itself names a repository and commit, these take precedence over the notes. The caller
// must check that the reader may see the notes.
func (o *Overview) Call(notes []*gavelv1.InvocationNote, build []byte, row int) {
	named := false
	for _, n := range notes {
		switch {
		case !slices.Equal(n.Build, build):
		case n.Kind == gavelv1.InvocationNote_KIND_COMMIT:
			o.notedCommit = n.Detail
		case n.Target == "" && n.Mnemonic == ProjectMnemonic:
			o.project = cmp.Or(o.project, n.Output)
			o.notedEdits = n.Detail
		case !named && n.Target != "" && (row < 0 || n.Row != nil && int(*n.Row) == row):
			o.title, named = Name(n.Target, n.Mnemonic), true
		}
	}
}
