package jobs

import (
	"cmp"
	"context"
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/gitcheckout"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/display"
	"gavel/internal/project/jobrun"
)

const (
	// notesTimeout limits how long to wait for the farm when recording which build belongs to which job. The run's result
	// does not depend on these notes.
	notesTimeout = 3 * time.Second
	// notesPerCall is how many invocation notes are sent in one call. It is below the coordinators' limit.
	notesPerCall = 500
)

// subject says what a run is of. The farm's list of runs shows it. A field is empty if it is not known.
type subject struct {
	command                 string // without "gavel" and flags
	project, branch, commit string
}

// readSubject returns the run's subject. Call it when the run begins, because the user may then switch to another commit.
func (r *run) readSubject(ctx context.Context) subject {
	var head gitcheckout.Head
	if r.top != "" {
		head = gitcheckout.ReadHead(ctx, r.top)
	}
	of := subject{
		command: strings.Join(append([]string{"run"}, r.asked...), " "),
		project: cmp.Or(head.Repository, projectName(r.top)), branch: head.Branch, commit: head.Commit,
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
func (of subject) notes(id string) (notes []*gavelv1.InvocationNote) {
	for _, n := range []*gavelv1.InvocationNote{
		{Kind: gavelv1.InvocationNote_KIND_COMMAND, Detail: of.command},
		{Kind: gavelv1.InvocationNote_KIND_BRANCH, Detail: of.branch},
		{Kind: gavelv1.InvocationNote_KIND_COMMIT, Detail: of.commit},
		{Mnemonic: display.ProjectMnemonic, Output: of.project},
	} {
		if n.Detail != "" || n.Output != "" {
			n.Invocation = id
			n.Detail = strings.ToValidUTF8(n.Detail, "\uFFFD") // a note with other bytes cannot be sent
			notes = append(notes, n)
		}
	}
	return notes
}

// sendJobNames sends the farm the job name of each build, so that the farm's web pages can find a build by its job. The
// name cannot be part of the action, because it would change the action's digest. It also sends the run's subject.
func (r *run) sendJobNames(ctx context.Context, of subject) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), notesTimeout)
	defer cancel()
	id := r.ID
	all := notesOf(id, r.Tasks, time.Since(r.Began))
	if i := slices.IndexFunc(all, func(n *gavelv1.InvocationNote) bool { return n.Kind == gavelv1.InvocationNote_KIND_STATE }); i >= 0 && r.Interrupted() {
		all[i].Detail = buildevents.Cancelled
	}
	if all != nil {
		all = append(of.notes(id), all...)
	}
	var batch uint64
	for notes := range slices.Chunk(all, notesPerCall) {
		batch++
		if _, err := gavelv1.NewInvocationsClient(r.farm.CASConn()).Note(ctx, &gavelv1.InvocationNotes{Batch: batch, Notes: notes}); err != nil {
			return // the farm is away, or of an earlier release
		}
		r.noted = id
	}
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

// notesOf returns a note for each task that has a build, and one about the whole run. Without builds it returns none.
func notesOf(id string, tasks []*jobrun.Task, took time.Duration) (notes []*gavelv1.InvocationNote) {
	end := &gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_STATE, Invocation: id, Detail: buildevents.Succeeded, RunMillis: took.Milliseconds()}
	for _, t := range tasks {
		if t.State != jobrun.Passed {
			end.Detail = buildevents.Failed
		}
		if t.Report == nil {
			continue
		}
		n := &gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_BUILT, Invocation: id, Target: t.Name, Mnemonic: display.JobMnemonic}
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
		notes = append(notes, n)
		if o := t.Report.Overview; o != nil && len(o.Rejected) > 0 && !t.Report.Reused {
			notes = append(notes, &gavelv1.InvocationNote{
				Kind: gavelv1.InvocationNote_KIND_CAUGHT, Invocation: id, Target: n.Target, Mnemonic: n.Mnemonic, Build: n.Build,
				Detail: string(o.Trust) + ": " + strings.Join(o.Rejected, ", "),
			})
		}
	}
	if notes == nil {
		return nil
	}
	return append(notes, end)
}
