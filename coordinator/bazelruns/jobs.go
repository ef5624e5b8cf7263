package bazelruns

import (
	"cmp"
	"context"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/display"
)

// JobsSummary is what a list shows of a run of gavel run or gavel release, beside its head.
type JobsSummary struct {
	Project string
	Edits   string                    // display.UncommittedEdits, display.UnknownEdits or ""
	Planned int                       // the number of jobs, with or without a result
	Running []string                  // the first of the jobs that run now
	Warned  []*gavelv1.InvocationNote // the first of the jobs that have passed with a warning
}

// Jobs reports whether the invocation is a gavel run. Each of its jobs is a build.
func (r *Run) Jobs() bool { return strings.HasPrefix(r.ID, buildevents.JobsPrefix) }

// JobsCommand returns the command of a run of jobs, such as "gavel release v1". Release 818b05d0 and older sent none.
func (r *Run) JobsCommand() string { return "gavel " + cmp.Or(r.Command, "run") }

// CachedFailure reports whether a note is about a job whose failure came from the cache.
func CachedFailure(n *gavelv1.InvocationNote) bool { return n.Detail == buildevents.CachedFailure }

// fillJobs sets r.JobsSummary and r.Unfinished. r.Actions must be set.
func (r *Run) fillJobs(notes []*gavelv1.InvocationNote) {
	r.JobsSummary = JobsSummary{}
	r.Unfinished = nil
	ended := map[string]bool{}
	for _, n := range r.Actions {
		ended[n.Target] = true
		if strings.HasPrefix(n.Detail, buildevents.WarningPrefix) && len(r.Warned) < maxSingledOut {
			r.Warned = append(r.Warned, n)
		}
	}
	places := map[string]int{} // in r.Unfinished, by the job's name
	for _, n := range notes {
		at, listed := places[n.Target]
		switch {
		case n.Kind != gavelv1.InvocationNote_KIND_UNSPECIFIED:
		case n.Mnemonic == display.ProjectMnemonic:
			r.Project = n.Output
			if n.Detail == display.UncommittedEdits || n.Detail == display.UnknownEdits {
				r.Edits = n.Detail
			}
		case n.Mnemonic != display.JobMnemonic || ended[n.Target]:
		case !listed:
			places[n.Target] = len(r.Unfinished)
			r.Unfinished = append(r.Unfinished, n)
		case n.Sequence > r.Unfinished[at].Sequence:
			r.Unfinished[at] = n
		}
	}
	r.Planned = r.Count() + len(r.Unfinished)
	for _, n := range r.Unfinished {
		if r.Stage(n) == display.JobRunning && len(r.Running) < maxSingledOut {
			r.Running = append(r.Running, n.Target)
		}
	}
}

// Stage returns the stage of a job of r.Unfinished. No job waits or runs in a run that is over.
func (r *Run) Stage(n *gavelv1.InvocationNote) string {
	switch {
	case n.Detail == display.JobSkipped, n.Detail == display.JobBroken:
		return n.Detail
	case r.State != buildevents.Running:
		return "interrupted"
	case n.Detail == display.JobRunning:
		return n.Detail
	}
	return display.JobWaiting
}

// runVersion names a run with the notes that it has at one time.
type runVersion struct {
	run        runKey
	lastMillis int64
}

func (r *Run) version() runVersion { return runVersion{r.key(), r.Last.UnixMilli()} }

// LoadProject sets the JobsSummary of a run that List has returned. It is cheap enough to call for every run of a list.
func (s *Store) LoadProject(ctx context.Context, r *Run) error {
	if !r.Jobs() {
		return nil
	}
	if known, ok := s.projects.Get(r.version()); ok {
		r.JobsSummary = known
		return nil
	}
	whole := *r
	err := s.Load(ctx, &whole)
	r.JobsSummary = whole.JobsSummary
	return err
}

// MayBeOf reports whether a run that List has returned may belong to a project. It loads nothing, so it can rule out only
// the runs of Bazel and those that were loaded before.
func (s *Store) MayBeOf(r *Run, project string) bool {
	known, ok := s.projects.Get(r.version())
	return known.Project == project || r.Jobs() && !ok
}

// cacheSummary keeps the summary of a run that was just loaded, unless it may still change.
func (s *Store) cacheSummary(r *Run) {
	complete := r.Project != "" && (len(r.Actions) == r.Count() || r.Incomplete) // a head may arrive from another coordinator before its batch
	if complete && r.State != buildevents.Running {
		s.projects.Add(r.version(), r.JobsSummary)
	}
}

// WithoutContinued removes each unfinished run of a CI job that the job's next login has taken over. That login is
// another account of the same rule, and has reported the whole run again. The runs must be sorted by NewestFirst.
func WithoutContinued(runs []*Run) []*Run {
	type key struct{ id, rule string }
	next := map[key]*Run{}
	return slices.DeleteFunc(runs, func(r *Run) bool {
		if !r.Jobs() || r.Rule == "" {
			return false
		}
		later := next[key{r.ID, r.Rule}]
		next[key{r.ID, r.Rule}] = r
		return later != nil && !isFinalState(r.State) && !later.First.Before(r.Last)
	})
}
