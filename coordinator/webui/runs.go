package webui

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
	"gavel/internal/display/words"
)

// maxChoices is the most projects or branches that the form of the list of runs offers.
const maxChoices = 200

// runFilter narrows the list of runs. An empty field accepts every run.
type runFilter struct {
	Project, Branch string
	Commit          string // its first digits
}

func (f runFilter) accepts(r run) bool {
	return (f.Project == "" || f.Project == r.Project) && (f.Branch == "" || f.Branch == r.Branch) &&
		strings.HasPrefix(strings.ToLower(r.Commit), strings.ToLower(f.Commit))
}

// path returns the address of the list that the filter narrows.
func (f runFilter) path() string {
	query := url.Values{"project": {f.Project}, "branch": {f.Branch}, "commit": {f.Commit}}
	maps.DeleteFunc(query, func(_ string, values []string) bool { return values[0] == "" })
	return "/runs?" + query.Encode()
}

// ProjectPath returns the address of the list with the runs of the same project.
func (r run) ProjectPath() string { return runFilter{Project: r.Project}.path() }

// BranchPath returns the address of the list with the runs of the same project and branch.
func (r run) BranchPath() string { return runFilter{Project: r.Project, Branch: r.Branch}.path() }

// CommitPath returns the address of the list with the runs of the same project and commit.
func (r run) CommitPath() string { return runFilter{Project: r.Project, Commit: r.Commit}.path() }

// Lasts reports whether r is a run of jobs that has not ended.
func (r run) Lasts() bool { return r.Jobs() && r.Outcome() == display.Running }

// Progress says how far a lasting run is, and which of its jobs run now.
func (r run) Progress() string {
	text := fmt.Sprintf("%d of %s done", r.Count(), words.Count(r.Planned, "job"))
	if len(r.Running) > 0 {
		text += ". Running: " + visible(strings.Join(r.Running, ", "))
	}
	return text
}

// unfinishedJobs returns the jobs without a result whose names contain text. Those that have a build come first.
func (r run) unfinishedJobs(text string) []*gavelv1.InvocationNote {
	notes := filterAndSort(r.Unfinished, text, "")
	slices.SortStableFunc(notes, func(a, b *gavelv1.InvocationNote) int { return len(b.Build) - len(a.Build) })
	return notes
}

// onlyJobs reports whether a list has no invocation of Bazel.
func onlyJobs(list []run) bool {
	return !slices.ContainsFunc(list, func(r run) bool { return !r.Jobs() })
}

// runsPage is the data of the list of runs of gavel run and gavel release.
type runsPage struct {
	Reader             string
	Filter             runFilter
	Projects, Branches []string // that the form offers
	Listed             listPart[run]
}

// Narrowed reports whether the list has a filter.
func (p *runsPage) Narrowed() bool { return p.Filter != runFilter{} }

// runsList shows the runs of the reader's team.
func (w *Window) runsList(v *visit) (*view, error) {
	all, err := w.invocations(v, "")
	if err != nil {
		return nil, err
	}
	p := &runsPage{Reader: v.Reader.Name, Filter: runFilter{v.FormValue("project"), v.FormValue("branch"), strings.TrimSpace(v.FormValue("commit"))}}
	var list []run
	projects, branches := choices{}, choices{}
	projects.add(p.Filter.Project)
	branches.add(p.Filter.Branch)
	for _, each := range all {
		r := run{each}
		if !r.Jobs() {
			continue
		}
		if err := w.Farm.Bazel.LoadProject(v.Context(), r.Run); err != nil {
			return nil, err
		}
		projects.add(r.Project)
		if (runFilter{Project: p.Filter.Project}).accepts(r) {
			branches.add(r.Branch)
		}
		if p.Filter.accepts(r) {
			list = append(list, r)
		}
	}
	p.Projects = slices.Sorted(maps.Keys(projects))
	p.Branches = slices.Sorted(maps.Keys(branches))
	p.Listed = partOf(v, list, listRows)
	return &view{Template: "runs", Title: "Runs", Tab: "Runs", Live: true, Data: p}, w.loadNotesOfTroubled(v, p.Listed.Rows)
}

// choices is a set of at most maxChoices names.
type choices map[string]bool

func (c choices) add(name string) {
	if name != "" && len(c) < maxChoices {
		c[name] = true
	}
}
