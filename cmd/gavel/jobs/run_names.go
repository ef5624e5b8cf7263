package jobs

import (
	"cmp"
	"context"
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/internal/base/gitcheckout"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/display"
	"gavel/internal/project/jobrun"
	"gavel/internal/protocol/assurancepb"
)

// subject says what a run is of. The farm's list of runs shows it. A field is empty if it is not known.
type subject struct {
	command                 string // without "gavel" and flags
	project, branch, commit string
	edits                   string // see edits.mark
}

// readSubject returns the run's subject. Call it when the run begins, because the user may then switch to another commit.
func (r *run) readSubject(ctx context.Context) subject {
	var head gitcheckout.Head
	if r.top != "" {
		head = gitcheckout.ReadHead(ctx, r.top)
	}
	of := subject{
		command: strings.Join(append([]string{"run"}, r.asked...), " "),
		project: cmp.Or(head.Repository, projectName(r.top)), branch: head.Branch, commit: head.Commit, edits: r.edits.mark(),
	}
	if of.branch == "" && of.commit != "" {
		of.branch = branchInCI()
	}
	if r.release == nil {
		return of
	}
	if of.commit != r.release.commit.ID { // the tag need not be on this branch
		of.branch = ""
	}
	of.commit = r.release.commit.ID
	of.command = "release " + r.release.commit.Tag
	return of
}

// branchInCI returns the branch of a CI job at GitHub or GitLab, whose checkout may have a detached HEAD. For a pull or
// merge request it is the branch with the changes. The job of a tag has none.
func branchInCI() string {
	branch := cmp.Or(os.Getenv("GITHUB_HEAD_REF"), os.Getenv("CI_MERGE_REQUEST_SOURCE_BRANCH_NAME"), os.Getenv("CI_COMMIT_BRANCH"))
	if pushed, ok := strings.CutPrefix(os.Getenv("GITHUB_REF"), "refs/heads/"); ok {
		return cmp.Or(branch, pushed)
	}
	return branch
}

// notes returns a note for each field that is known.
func (of subject) notes() (notes []*gavelv1.InvocationNote) {
	project := &gavelv1.InvocationNote{Mnemonic: display.ProjectMnemonic, Output: of.project, Detail: of.edits}
	for _, n := range []*gavelv1.InvocationNote{
		{Kind: gavelv1.InvocationNote_KIND_COMMAND, Detail: of.command},
		{Kind: gavelv1.InvocationNote_KIND_BRANCH, Detail: of.branch},
		{Kind: gavelv1.InvocationNote_KIND_COMMIT, Detail: of.commit},
		project,
	} {
		if n.Detail != "" || n.Output != "" {
			n.Detail = strings.ToValidUTF8(n.Detail, "\uFFFD") // a note with other bytes cannot be sent
			notes = append(notes, n)
		}
	}
	return notes
}

// projectName returns the name of a project's top directory, without the path to it. It is empty if top is.
func projectName(top string) string {
	abs, err := filepath.Abs(top)
	if top == "" || err != nil {
		return ""
	}
	return strings.ToValidUTF8(filepath.Base(abs), "\uFFFD") // a note with other bytes cannot be sent
}

// buildOf fetches the farm's record of the build that r reports on, or returns nil. The record names the build's
// action, which gavel explain needs to compare a job with its earlier run.
func buildOf(ctx context.Context, farm *client.Farm, r *client.Report) *gavelv1.Build {
	ctx, cancel := context.WithTimeout(ctx, notesTimeout)
	defer cancel()
	id, _ := hex.DecodeString(r.Build)
	b, _ := farm.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id})
	return b
}

// stageNote returns the note about a task that has no result. build is nil until the task has one.
func stageNote(t *jobrun.Task, stage string, build []byte) *gavelv1.InvocationNote {
	return &gavelv1.InvocationNote{Target: t.Name, Mnemonic: display.JobMnemonic, Detail: stage, Build: build}
}

// endNotes returns the notes about a task that has ended. They give a build its job's name. The name cannot be part of
// the action, because it would change the action's digest.
func endNotes(t *jobrun.Task) []*gavelv1.InvocationNote {
	switch {
	case t.Report != nil:
	case t.State == jobrun.Skipped:
		return []*gavelv1.InvocationNote{stageNote(t, display.JobSkipped, nil)}
	case t.ExitStatus == client.ExitInterrupted:
		return nil // its build goes on
	default:
		return []*gavelv1.InvocationNote{stageNote(t, display.JobBroken, nil)}
	}
	n := &gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_BUILT, Target: t.Name, Mnemonic: display.JobMnemonic}
	n.Build, _ = hex.DecodeString(t.Report.Build) // the farm ignores an id of another length
	n.Action, n.ActionBytes, n.AnswerMillis = t.Build.GetActionDigest(), int64(t.Build.GetActionBytes()), t.Took.Milliseconds()
	switch {
	case t.State == jobrun.Unverified:
		n.Kind, n.Detail = gavelv1.InvocationNote_KIND_FAILED, "the job failed, because its result is not verified"
	case t.State != jobrun.Passed && t.Report.Reused:
		n.Kind, n.Detail = gavelv1.InvocationNote_KIND_FAILED, buildevents.CachedFailure
	case t.State != jobrun.Passed:
		n.Kind, n.Detail = gavelv1.InvocationNote_KIND_FAILED, "the job failed"
	case t.Report.Reused:
		n.Kind = gavelv1.InvocationNote_KIND_CACHED
	}
	if warning := t.Warning(); warning != "" {
		fact, _, _ := strings.Cut(warning, ". ") // the names of tests stay in the report, which not everybody may read
		n.Detail = buildevents.WarningPrefix + strings.ToValidUTF8(fact, "\uFFFD")
	}
	notes := []*gavelv1.InvocationNote{n}
	if t.Build != nil && assurancepb.Of(t.Build).Verdict == assurance.NotReproducible {
		notes = append(notes, &gavelv1.InvocationNote{
			Kind: gavelv1.InvocationNote_KIND_DIFFERS, Target: n.Target, Mnemonic: n.Mnemonic, Build: n.Build, Detail: t.Build.Reason,
		})
	}
	if o := t.Report.Overview; o != nil && len(o.Rejected) > 0 && !t.Report.Reused {
		notes = append(notes, &gavelv1.InvocationNote{
			Kind: gavelv1.InvocationNote_KIND_CAUGHT, Target: n.Target, Mnemonic: n.Mnemonic, Build: n.Build,
			Detail: string(o.Trust) + ": " + strings.Join(o.Rejected, ", "),
		})
	}
	return notes
}

// endState returns the state of a run whose tasks have all ended.
func endState(r *jobrun.Run) string {
	switch {
	case r.Interrupted():
		return buildevents.Cancelled
	case slices.ContainsFunc(r.Tasks, func(t *jobrun.Task) bool { return t.State != jobrun.Passed }):
		return buildevents.Failed
	}
	return buildevents.Succeeded
}
