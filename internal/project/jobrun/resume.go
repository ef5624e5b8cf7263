package jobrun

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/base/shortid"
)

// runNotes are the files in which a run records its builds.
type runNotes struct {
	builds *Notes
	last   *LastBuilds
	scope  string
	say    func(format string, args ...any)
	warned atomic.Bool // the user knows that a note could not be written
}

// KeepNotes makes the run record its builds, so that a later run can resume them. scope distinguishes the run's jobs
// from other jobs of the same names in the checkout. say prints a message for the user.
func (r *Run) KeepNotes(builds *Notes, last *LastBuilds, scope string, say func(format string, args ...any)) {
	r.notes = &runNotes{builds: builds, last: last, scope: scope, say: say}
}

// noteName returns the name that distinguishes a task's notes from those of other jobs in the checkout.
func (r *Run) noteName(t *Task) string { return r.notes.scope + "\x00" + t.Name }

// Journal returns the journal for a task's order, or nil if the run keeps no notes.
func (r *Run) Journal(t *Task) client.Journal {
	if r.notes == nil {
		return nil
	}
	return journal{r, t}
}

// Resumable reports whether a note names the task's build, so that a later run can find it.
func (t *Task) Resumable() bool { return t.note != nil }

// CloseNotes removes the run's notes, or leaves them for the next run if this one was interrupted or did not see the
// end of a build. The note of a failed job is always removed, because the user has seen the failure and may want
// another try.
func (r *Run) CloseNotes(ctx context.Context) {
	unfinished := ctx.Err() != nil || slices.ContainsFunc(r.Tasks, (*Task).undecided)
	for _, t := range r.Tasks {
		switch {
		case t.note == nil:
		case unfinished && (t.State == Passed || t.ExitStatus == client.ExitInterrupted || t.undecided()):
			t.note.Leave()
		default:
			t.note.Remove()
		}
	}
}

// undecided reports whether a task may have a build whose end the run has not seen.
func (t *Task) undecided() bool {
	return t.note != nil && t.Report == nil && t.ExitStatus != client.ExitUsage
}

// journal is the client.Journal of a task. The task's goroutine uses it.
type journal struct {
	run  *Run
	task *Task
}

// Note implements client.Journal.
func (j journal) Note(digest, id [32]byte) {
	r, t := j.run, j.task
	var err error
	if t.note == nil {
		t.note, err = r.notes.builds.New(r.noteName(t))
	}
	if err == nil {
		err = t.note.Write(digest, id)
	}
	if err != nil && !r.notes.warned.Swap(true) {
		r.notes.say("warning: if this run is stopped, the next one will not find its builds: %v", err)
	}
	err = r.notes.last.Write(t.Name, Last{Build: id, Run: r.ID})
	if err != nil && !r.notes.warned.Swap(true) {
		r.notes.say("warning: gavel logs and other commands will not find this run's builds by their jobs' names: %v", err)
	}
}

// Resume implements client.Journal. It looks among the builds that an interrupted gavel run has left behind for this
// job. It returns one whose order has the given digest, if the function `usable` accepts it, and cancels the others.
//
// If none has that digest, the job has changed. Resume then also cancels the leftover builds of the jobs that depend on
// it, because they would occupy workers in vain.
func (j journal) Resume(ctx context.Context, digest [32]byte, usable func(*gavelv1.Build) bool) (id [32]byte, found bool) {
	r, t := j.run, j.task
	left := r.notes.builds.Take(r.noteName(t))
	changed := len(left) > 0 && !slices.ContainsFunc(left, func(note *Note) bool { return note.Digest == digest })
	for _, note := range left {
		b := j.buildOf(ctx, note)
		switch {
		case b == nil:
		case t.note == nil && note.Digest == digest && usable(b):
			t.note, id, found = note, note.Build, true
			r.notes.say("%s: following build %s of a stopped run", t.Name, shortid.Of(id))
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
		for _, note := range j.run.notes.builds.Take(j.run.noteName(later)) {
			if b := j.buildOf(ctx, note); b != nil {
				j.cancel(ctx, later, note, b)
			}
		}
	}
}

// buildOf returns a note's build if the task's account submitted it. Otherwise it releases the note and returns nil.
func (j journal) buildOf(ctx context.Context, note *Note) *gavelv1.Build {
	farm := j.task.Farm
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
func (j journal) cancel(ctx context.Context, of *Task, note *Note, b *gavelv1.Build) {
	if b.Verdict != "" || b.CommittedMillis > 0 { // the farm finishes the check of a result
		note.Remove()
		return
	}
	done, err := j.task.Farm.Cancel(ctx, note.Build)
	if err == nil {
		note.Remove()
	}
	if err == nil && done.Shared {
		j.run.notes.say("%s: build %s of a stopped run goes on, because another request waits for it", of.Name, shortid.Of(note.Build))
		return
	}
	if err == nil {
		j.run.notes.say("%s: cancelled build %s of a stopped run, because this run replaces it", of.Name, shortid.Of(note.Build))
		return
	}
	note.Leave()
	if _, refused := errors.AsType[*api.RefusedError](err); refused { // the submission that follows reports other errors
		j.run.notes.say("%s: build %s of a stopped run goes on: %v", of.Name, shortid.Of(note.Build), refusal.Plain(err))
	}
}
