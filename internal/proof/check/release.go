package check

import (
	"fmt"
	"slices"

	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// Release is what a report says about a file of a release. The caller of OfRelease fills it in.
type Release struct {
	Tag    string `json:"tag"`
	Commit string `json:"commit"`
	File   string `json:"file"`   // the path of the commit's gavel.toml
	Recipe int    `json:"recipe"` // the version of the function that makes the actions
	// Workflow is the path of the CI job's file if the reader trusts that in place of a recipe. File is then empty.
	Workflow string `json:"workflow,omitempty"`
	// Job made the file, at the path Output. Both are empty if no released job did.
	Job    string `json:"job,omitempty"`
	Output string `json:"output,omitempty"`
	// CIJob describes the job that ordered the builds. It is empty if the commit or the policy names an account.
	CIJob string `json:"ci_job,omitempty"`
	// LeftOut are the paths that the commit's .gavelignore names, and its links that lead out.
	LeftOut []string `json:"left_out"`
	// Farms are the clusters whose proofs have passed. It is empty unless the file is verified.
	Farms []string `json:"farms,omitempty"`
	// Notes are sentences for the report's first lines.
	Notes []string `json:"notes,omitempty"`

	FarmByCommit bool   `json:"-"` // the reader has named no farm
	Source       string `json:"-"` // git+URL@COMMIT if a CI job of that repository must have ordered the builds
}

// OfRelease checks the evidence of all jobs in the proof of a release, and applies the policy to each. It reads no
// inputs: the caller must compare each step's action with the one that it computes from the commit, and add the
// differences to the failures. The report has no steps if the evidence is bad.
func OfRelease(p *lineage.Proof, file lineage.Sum, about *Release, o Options) *Report {
	q := newInquiry(p, file, o)
	r := q.report
	r.Release, r.Commit, r.Compared = about, about.Commit, true
	other := func(b lineage.Build) bool {
		return len(b.Actions) != 1 || b.Actions[0].Row != lineage.Alone || len(b.Actions[0].Refuted) > 0
	}
	if len(p.Builds) == 0 || len(p.Builds) > len(p.Release.Jobs) || slices.ContainsFunc(p.Builds, other) {
		r.fail("the proof must have one whole build for each of its jobs, and nothing else")
	} else if q.openFarm(); r.Verified() {
		q.checkEvidence()
	}
	if !r.Verified() {
		return r
	}
	steps := q.graph.steps
	q.describeLog()
	r.describeSteps(steps, steps[0])
	for _, s := range steps {
		if at := slices.IndexFunc(p.Release.Jobs, func(j lineage.Job) bool { return j.Build == s.Build }); s.fault != "" {
			r.fail("job %s, step %s: %s", shown(p.Release.Jobs[max(at, 0)].Name), s.name(), s.fault)
		}
	}
	if q.Policy != nil {
		q.hold(steps, nil)
	}
	q.remark()
	return r
}

// newInquiry lets the proof of a release stand for the proof of any of its outputs.
func newInquiry(p *lineage.Proof, file lineage.Sum, o Options) *inquiry {
	if p.Release != nil {
		p, o.shared = new(*p), true
		p.File = file
	}
	return &inquiry{Options: o, proof: p, report: newReport(file)}
}

// readRecipes reads the command of each step, and none of its inputs.
func (q *inquiry) readRecipes() {
	for _, s := range q.graph.steps {
		var err error
		if s.recipe, err = q.graph.blobs.Recipe(s.action.Digest); err != nil {
			q.report.fail("step %s: %v", s.name(), err)
			return
		}
		s.needs = []*node{{hasFiles: true}}
	}
}

// MadeBy says which step's command the report shows, because several jobs may have the file among their outputs.
func (r *Report) MadeBy(id build.ID) {
	if at := slices.IndexFunc(r.Steps, func(s Step) bool { return s.Build == id }); at >= 0 {
		r.last = &r.Steps[at]
	}
}

// OfTag returns a file's name with the tag, the commit and the job, for the first line of a report on a release.
func (r *Report) OfTag(name string) string {
	switch x := r.Release; {
	case x == nil:
		return name
	case !r.Verified():
		return fmt.Sprintf("%s as a file of tag %s, commit %.12s", name, x.Tag, x.Commit)
	case x.Workflow != "":
		return fmt.Sprintf("%s is from tag %s, commit %.12s, as a job of the workflow %s built it", name, x.Tag, x.Commit, x.Workflow)
	case r.OwnTools:
		return fmt.Sprintf("%s is from tag %s, commit %.12s, job %s, built with the farm's own tools", name, x.Tag, x.Commit, x.Job)
	default:
		return fmt.Sprintf("%s is from tag %s, commit %.12s, job %s", name, x.Tag, x.Commit, x.Job)
	}
}

// byRecipe reports whether the steps were compared with a commit's recipe.
func (r *Report) byRecipe() bool { return r.Release != nil && r.Release.Workflow == "" }

// recipe is the beginning of the line that says where a file of a release is from.
func (r *Report) recipe() string {
	x := r.Release
	if !r.Verified() {
		return fmt.Sprintf("compared with the recipe in %s of commit %.12s", x.File, x.Commit)
	}
	text := fmt.Sprintf("the output %s of the recipe in the commit's %s", shown(x.Output), x.File)
	if n := len(x.LeftOut); n > 0 {
		text += fmt.Sprintf("; %s of the commit left out, such as %s", count(n, "path"), shown(x.LeftOut[0]))
	}
	if n := len(x.Farms); n > 1 {
		text += fmt.Sprintf("; %d farms built the same bytes", n)
	}
	return text
}
