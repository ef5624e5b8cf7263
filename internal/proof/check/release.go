package check

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/plural"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/requirement"
	"gavel/raftfsm/build"
)

// ReleaseConfirmations is how many workers besides the builder must have reproduced each result of a release.
const ReleaseConfirmations = 2

// AsRelease is the hint that tells the reader how to check a file that belongs to a release.
const AsRelease = "the file belongs to a release. To compare it with the project's commit, run gavel verify FOLDER in a clone, or gavel verify FILE --release TAG"

// Release is the part of a report that describes a release. The caller of OfRelease fills it in.
type Release struct {
	Tag    string `json:"tag"`
	Commit string `json:"commit"`
	File   string `json:"file"`   // the path of the commit's gavel.toml
	Recipe int    `json:"recipe"` // the version of the rules that turn the commit's jobs into actions
	// Workflow is the path of the CI workflow file that built the release. It is set if the reader's policy trusts that
	// workflow instead of the jobs in gavel.toml. The field File is then empty.
	Workflow string `json:"workflow,omitempty"`
	// Job is the job that made the file, and Output is the file's path in that job. Both are empty if no released job made it.
	Job    string `json:"job,omitempty"`
	Output string `json:"output,omitempty"`
	// Path is the output's path in the release's folder. Renamed is true if the checked file has a different path.
	Path    string `json:"path,omitempty"`
	Renamed bool   `json:"renamed,omitempty"`
	// Files are the paths of all released files, if the whole folder was checked. Job is then empty.
	Files []string `json:"files,omitempty"`
	// Folder lists how the checked folder differs from the release. It is set only if the release itself is verified, but
	// the folder does not match it.
	Folder *Folder `json:"folder,omitempty"`
	// Dissent has a sentence for each job in which a worker got another result.
	Dissent []string `json:"dissent,omitempty"`
	// Notes lists warnings to show to the reader.
	Notes []string `json:"notes,omitempty"`
	// CIJob describes the job that ordered the builds. It is empty if the commit or the policy names an account.
	CIJob string `json:"ci_job,omitempty"`
	// LeftOut are the paths that the commit's .gavelignore excludes, and symbolic links that point outside the project.
	LeftOut []string `json:"left_out"`
	// LFS are the files that are stored in Git LFS.
	LFS []string `json:"lfs,omitempty"`
	// Addresses lists the references to container images in a registry that the commit names. The proof shows that each
	// reference resolves to the image whose digest the commit pins.
	Addresses []ImageAddress `json:"addresses,omitempty"`
	// Farms lists the clusters whose proofs passed the check. It is empty unless the file is verified.
	Farms []string `json:"farms,omitempty"`

	Recoveries   []string `json:"-"` // the hex ids of the farm's disaster recoveries that the commit accepts
	FarmByCommit bool     `json:"-"` // the farm was taken from the commit, because the user named none
	Source       string   `json:"-"` // git+URL@COMMIT; set if the builds must have been requested by a CI job of that repository
}

// Folder lists how a folder differs from its release, by the paths in the folder.
type Folder struct {
	Changed []string `json:"changed,omitempty"`
	Missing []string `json:"missing,omitempty"`
	Foreign []string `json:"foreign,omitempty"` // the release has no such entry
}

// Partial reports whether a release's folder fails its check only because files are missing, or because it has files
// that do not belong to the release.
func (r *Report) Partial() bool {
	if r.Release == nil || r.Release.Folder == nil {
		return false
	}
	f := r.Release.Folder
	return len(r.Grave()) == len(f.Missing)+len(f.Foreign)
}

// Project returns the released project's directory in the commit, or ".".
func (x *Release) Project() string {
	if dir := path.Dir(x.File); path.Base(dir) != ".ci" {
		return dir
	}
	return path.Dir(path.Dir(x.File))
}

// ImageAddress says which image a registry has at an address. The address is pinned to the digest of a manifest, and
// Image is the digest that identifies the image on a farm.
type ImageAddress struct {
	Address string `json:"address"`
	Image   string `json:"image"`
}

// OfRelease checks the evidence of all jobs in a release's proof, and applies the policy to each job. It reads no
// inputs. So the caller must compute each job's action from the commit, and add a failure if the step's action differs.
// The report has no steps if the evidence is bad.
func OfRelease(p *lineage.Proof, file lineage.Sum, about *Release, o Options) *Report {
	q := newInquiry(p, file, o)
	r := q.report
	r.Release, r.Commit, r.Compared = about, about.Commit, true
	other := func(b lineage.Build) bool {
		return len(b.Actions) != 1 || b.Actions[0].Row != lineage.Alone || len(b.Actions[0].Refuted) > 0
	}
	if len(p.Builds) == 0 || len(p.Builds) > len(p.Release.Jobs) || slices.ContainsFunc(p.Builds, other) {
		r.Fail("a release's proof must have exactly one build for each job, and no shifts or refuted results")
	}
	q.inTurn(q.openFarm, q.checkEvidence)
	if !r.Verified() {
		return r
	}
	steps := q.graph.steps
	q.describeLog()
	r.describeSteps(steps, steps[0])
	job := func(id build.ID) string {
		at := slices.IndexFunc(p.Release.Jobs, func(j lineage.Job) bool { return j.Build == id })
		return "job " + shown(p.Release.Jobs[max(at, 0)].Name)
	}
	for _, s := range steps {
		if s.fault != "" {
			r.Fail("%s, step %s: %s", job(s.Build), s.name(), s.fault)
		}
	}
	q.demandReleaseTerms(job)
	r.noteDissent(func(s *Step) string { return job(s.Build) })
	q.judge(steps, nil)
	return r
}

// newInquiry starts a check. One proof covers all files of a release, so for a release it uses a copy of p whose File is the given file.
func newInquiry(p *lineage.Proof, file lineage.Sum, o Options) *inquiry {
	if p.Release != nil {
		p, o.shared = new(*p), true
		p.File = file
	}
	if o.Tag != "" { // no reader can lower the bar of a workflow's release
		o.Bar = requirement.Bar{Validators: max(o.Bar.Validators, ReleaseConfirmations)}
	}
	q := &inquiry{Options: o, proof: p, report: newReport(file)}
	q.report.bar = o.Bar
	return q
}

// readRecipes reads the command of each step, and none of its inputs.
func (q *inquiry) readRecipes() {
	for _, s := range q.graph.steps {
		var err error
		if s.recipe, err = q.graph.blobs.Recipe(s.action.Digest); err != nil {
			q.report.Fail("step %s: %v", s.name(), err)
			return
		}
		s.needs = []*node{{hasFiles: true}}
	}
}

// SetLast tells the report that build id made the file, so that it shows that build's command. Several jobs may output the same file.
func (r *Report) SetLast(id build.ID) {
	if at := slices.IndexFunc(r.Steps, func(s Step) bool { return s.Build == id }); at >= 0 {
		r.last = &r.Steps[at]
	}
}

// noteDissent adds a sentence to Release.Dissent for each step in which a worker got another result. The callback `place` names the step.
func (r *Report) noteDissent(place func(*Step) string) {
	for i := range r.Steps {
		if s := &r.Steps[i]; len(s.Dissenters) > 0 {
			r.Release.Dissent = append(r.Release.Dissent, fmt.Sprintf("in %s, %s got another result, while %s got the accepted result", place(s), quoteIfUnprintable(strings.Join(s.Dissenters, " and ")), plural.Count(s.Confirmations+1, "worker")))
		}
	}
}

// byRecipe reports whether the file is checked as a release that the jobs in the commit's gavel.toml built. The
// alternative is a release that a CI workflow built.
func (r *Report) byRecipe() bool { return r.Release != nil && r.Release.Workflow == "" }
