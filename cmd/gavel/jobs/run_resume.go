package jobs

import (
	"context"
	"errors"
	"path/filepath"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/connect"
	"gavel/internal/base/shortid"
	"gavel/internal/project/buildnotes"
	"gavel/internal/project/jobfile"
	"gavel/raftfsm/build"
)

// openNotes opens the notes in which the run records its builds, so that a later run can resume them. A rebuild of an
// existing release records none.
func (r *run) openNotes(ctx context.Context) {
	switch {
	case r.release == nil:
		r.top = jobfile.Top(r.file)
		r.notes = buildnotes.Open(ctx, r.top, r.farm.Cluster())
	case r.release.first == nil:
		r.top = connect.ProjectTop()
		r.notes = buildnotes.Open(ctx, ".", r.farm.Cluster())
	default:
		return
	}
	r.last = buildnotes.OpenLast(ctx, r.top, r.farm.Cluster())
}

// closeNotes removes the run's notes, or leaves them for the next run if this one was interrupted or did not see the
// end of a build. The note of a failed job is always removed, because the user has seen the failure and may want
// another try.
func (r *run) closeNotes(ctx context.Context) {
	unfinished := ctx.Err() != nil || slices.ContainsFunc(r.tasks, (*task).undecided)
	for _, t := range r.tasks {
		switch {
		case t.note == nil:
		case unfinished && (t.state == passed || t.code == client.ExitInterrupted || t.undecided()):
			t.note.Leave()
		default:
			t.note.Remove()
		}
	}
}

// undecided reports whether a task may have a build whose end the run has not seen.
func (t *task) undecided() bool {
	return t.note != nil && t.report == nil && t.code != client.ExitUsage
}

// noteName returns the name that distinguishes a task's notes from those of other jobs in the checkout.
func (r *run) noteName(t *task) string {
	if r.release != nil {
		return "release\x00" + t.Name
	}
	return filepath.Base(r.file) + "\x00" + t.Name
}

// journal is the client.Journal of a task. The task's goroutine uses it.
type journal struct {
	run  *run
	task *task
}

// Note implements client.Journal.
func (j journal) Note(digest, id [32]byte) {
	r, t := j.run, j.task
	var err error
	if t.note == nil {
		t.note, err = r.notes.New(r.noteName(t))
	}
	if err == nil {
		err = t.note.Write(digest, id)
	}
	if err != nil && !r.unnoted.Swap(true) {
		r.term.Say("warning: if this run is stopped, the next one will not find its builds: %v", err)
	}
	err = r.last.Write(t.Name, buildnotes.Last{Build: id, Run: r.id})
	if err != nil && !r.unnoted.Swap(true) {
		r.term.Say("warning: gavel logs and other commands will not find this run's builds by their jobs' names: %v", err)
	}
}

// Resume implements client.Journal. It looks among the builds that an interrupted gavel run has left behind for this
// job. It returns one whose order has the given digest, if the function `usable` accepts it, and cancels the others.
//
// If none has that digest, the job has changed. Resume then also cancels the leftover builds of the jobs that depend on
// it, because they would occupy workers in vain.
func (j journal) Resume(ctx context.Context, digest [32]byte, usable func(*gavelv1.Build) bool) (id [32]byte, found bool) {
	r, t := j.run, j.task
	left := r.notes.Take(r.noteName(t))
	changed := len(left) > 0 && !slices.ContainsFunc(left, func(note *buildnotes.Note) bool { return note.Digest == digest })
	for _, note := range left {
		b := j.buildOf(ctx, note)
		switch {
		case b == nil:
		case t.note == nil && note.Digest == digest && usable(b):
			t.note, id, found = note, note.Build, true
			r.term.Say("%s: following build %s of a stopped run", t.Name, shortid.Of(id))
		default:
			j.cancel(ctx, t, note, b)
		}
	}
	if changed {
		j.cancelDependents(ctx)
	}
	return id, found
}

func (j journal) cancelDependents(ctx context.Context) {
	for _, later := range j.run.dependents(j.task) {
		for _, note := range j.run.notes.Take(j.run.noteName(later)) {
			if b := j.buildOf(ctx, note); b != nil {
				j.cancel(ctx, later, note, b)
			}
		}
	}
}

// dependents returns the tasks that need t, directly or through others.
func (r *run) dependents(t *task) []*task {
	all := []*task{t}
	for i := 0; i < len(all); i++ {
		for _, other := range r.tasks {
			if slices.Contains(other.needs, all[i]) && !slices.Contains(all, other) {
				all = append(all, other)
			}
		}
	}
	return all[1:]
}

// buildOf returns a note's build if the task's account submitted it. Otherwise it releases the note and returns nil.
func (j journal) buildOf(ctx context.Context, note *buildnotes.Note) *gavelv1.Build {
	farm := j.task.farm
	b, err := farm.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: note.Build[:]})
	if status.Code(err) == codes.NotFound { // the submission never arrived, or the farm has forgotten the build
		note.Remove()
		return nil
	}
	account, unknown := farm.Account(ctx)
	if err != nil || unknown != nil || string(b.Requester) != string(account[:]) {
		note.Leave()
		return nil
	}
	return b
}

// cancel cancels the build b, which an interrupted gavel run has left behind for the task `of`. If b's builder has
// already finished, the build is left to end by itself.
//
// note is the file in which that run recorded b. cancel removes it, unless the cancellation fails.
func (j journal) cancel(ctx context.Context, of *task, note *buildnotes.Note, b *gavelv1.Build) {
	if b.Verdict != "" || b.CommittedMillis > 0 { // the farm finishes the check of a result
		note.Remove()
		return
	}
	_, err := j.task.farm.Do(ctx, build.TypeCancel, &build.Cancel{Build: note.Build})
	if err == nil {
		note.Remove()
		j.run.term.Say("%s: cancelled build %s of a stopped run, because this run replaces it", of.Name, shortid.Of(note.Build))
		return
	}
	note.Leave()
	if _, refused := errors.AsType[*api.RefusedError](err); refused { // the submission that follows reports other errors
		j.run.term.Say("%s: build %s of a stopped run goes on: %v", of.Name, shortid.Of(note.Build), refusal.Plain(err))
	}
}
