package webui

import (
	"cmp"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/bazelruns"
	"gavel/coordinator/buildindex"
)

const (
	// foundRunRows is how many invocations one search lists. foundNotes is how many matching targets it shows for each.
	foundRunRows = 10
	foundNotes   = 3
	// maxNotesSearched is how many invocation notes a search reads before it stops. Each invocation counts as at least
	// leastNotes notes.
	maxNotesSearched = 100_000
	leastNotes       = 200
)

// foundRuns holds the Bazel invocations that a search has found.
type foundRuns struct {
	Rows []foundRun
	// Searched is the number of invocations that have been examined or skipped so far. Count is their total number.
	Searched, Count int
}

// OnlyJobs reports whether the search has found runs of jobs, and no invocation of Bazel.
func (f *foundRuns) OnlyJobs() bool {
	return len(f.Rows) > 0 && !slices.ContainsFunc(f.Rows, func(hit foundRun) bool { return !hit.Run.Jobs() })
}

// foundRun is an invocation with the targets that match.
type foundRun struct {
	Run     run
	Targets []runNote
	More    int
}

// searchRuns searches the invocations of the user's team. It skips the newest `skip` invocations.
func (w *Window) searchRuns(v *visit, q *buildindex.Query, skip int) (*foundRuns, error) {
	all, err := w.invocations(v, "")
	out := &foundRuns{Searched: min(skip, len(all)), Count: len(all)}
	for notes := 0; err == nil && out.Searched < len(all) && len(out.Rows) < foundRunRows && notes < maxNotesSearched; out.Searched++ {
		r := all[out.Searched]
		if q.Account != "" && q.Account != r.Name && q.AccountID != r.Account || !q.Within(r.First) || q.Outcome != "" && q.Outcome != r.Outcome() {
			continue
		}
		err = w.Farm.Bazel.Load(v.Context(), r)
		notes += max(leastNotes, len(r.Actions)+len(r.Targets)+len(r.Tests))
		if hit, found := matchRun(r, q.Text); found {
			out.Rows = append(out.Rows, hit)
		}
		r.Actions, r.Targets, r.Tests, r.Console, r.Unfinished = nil, nil, nil, nil, nil // a list shows none of them
	}
	return out, err
}

// matchRun finds a text in an invocation's command, id, branch and commit, in the names of its tests, targets and
// actions, and in the digests that Bazel gave its actions.
func matchRun(r *bazelruns.Run, text buildindex.Text) (hit foundRun, found bool) {
	hit.Run = run{Run: r}
	whole := len(text.Words) == 1 && len(text.Words[0]) >= 4 &&
		(strings.HasPrefix(strings.ToLower(r.Commit), text.Words[0]) || strings.HasPrefix(strings.ToLower(r.ID), text.Words[0]))
	whole = whole || (r.Command != "" || hit.Run.Jobs()) && text.In(hit.Run.Title()) || r.Branch != "" && text.In(r.Branch)
	allJobs := whole && hit.Run.Jobs()
	notes := slices.DeleteFunc(slices.Concat(r.Tests, r.Actions, r.Targets, r.Unfinished), func(n *gavelv1.InvocationNote) bool {
		return !allJobs && !text.In(n.Target+" "+n.Output) && !text.Begins(n.Action)
	})
	slices.SortStableFunc(notes, bazelruns.BadFirst) // a target has failed if one of its actions has
	seen := map[string]bool{}
	for _, n := range notes {
		name := cmp.Or(n.Target, n.Output)
		if seen[name] {
			continue
		}
		seen[name] = true
		if len(hit.Targets) == foundNotes {
			hit.More++
		} else {
			hit.Targets = append(hit.Targets, runNote{InvocationNote: n, Run: hit.Run})
		}
	}
	return hit, whole || len(notes) > 0
}

// PathOf returns the path of the most specific page for a search hit: the page of its action, or else the page of the
// invocation.
func (f foundRun) PathOf(n runNote) string {
	if n.Kind == gavelv1.InvocationNote_KIND_TARGET || n.Kind == gavelv1.InvocationNote_KIND_TEST || n.Run.Jobs() && n.Build == nil {
		return f.Run.Path()
	}
	return n.Path()
}
