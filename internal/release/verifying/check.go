// Package verifying checks a release. First the package internal/proof/check verifies the evidence. Then this package
// compares each step with the action that the package recipe computes from the user's clone. Only the commit and the user
// decide whom to trust. Nothing in a proof or its folder can make the check less strict.
package verifying

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/internal/base/shortid"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/upload"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/sideoutputs"
	"gavel/internal/release/comparefolder"
	"gavel/internal/release/recipe"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
)

// These are the files in a release's folder other than the outputs.
const (
	ProofName     = comparefolder.ProofName
	SumsName      = comparefolder.SumsName
	InputsName    = comparefolder.InputsName
	InputsArchive = comparefolder.InputsArchive
	BundleName    = comparefolder.BundleName
	KeyName       = comparefolder.KeyName
)

// ImageDir returns the path of an image's OCI layout in a release's folder.
func ImageDir(image string) string {
	return fmt.Sprintf("%s/image-%.12s", InputsName, image[len("sha256:"):])
}

// Wanted holds the user's requirements for one proof.
type Wanted struct {
	check.Options // if Cluster is nil, the farm that the commit names is required
	File          lineage.Sum
	Name          string   // the path of the user's file, with slashes; the check fails if this is the name of another released file
	ByName        bool     // the file must have its released name
	Whole         bool     // check all released files, and ignore File and Name
	Account       build.ID // the account that must have submitted the builds; if zero, the commit's account or CI job is required
}

type inquiry struct {
	Wanted
	commit  *recipe.Commit
	proof   *lineage.Proof
	report  *check.Report
	results recipe.Results
}

// Check reports whether a proof shows that a file was built by the commit's recipe. A failed check is in the report. An
// error means that no check was possible, for example because a package cannot be fetched. Check switches the commit c to
// the proof's recipe version, if the commit accepts that version.
func Check(ctx context.Context, c *recipe.Commit, p *lineage.Proof, w Wanted) (*check.Report, error) {
	about := &check.Release{Tag: c.Tag, Commit: c.ID, File: c.File, Recipe: int(c.Version), FarmByCommit: w.Cluster == nil, LeftOut: []string{}}
	w.Cluster = cmp.Or(w.Cluster, &c.Farm)
	if c.Repository != "" && w.Account == (build.ID{}) {
		about.Source = "git+" + c.Repository + "@" + c.ID
	}
	for _, id := range c.Recoveries {
		w.Trust.Recoveries, about.Recoveries = append(slices.Clip(w.Trust.Recoveries), id), append(about.Recoveries, fmt.Sprintf("%x", id))
	}
	if err := checkClaims(c, p); err != nil {
		r := check.Failed(w.File, err)
		r.Release = about
		return r, nil
	}
	about.Recipe = int(c.Version)
	q := &inquiry{Wanted: w, commit: c, proof: p, report: check.OfRelease(p, w.File, about, w.Options), results: recipe.Results{}}
	if len(q.report.Steps) == 0 { // the evidence failed verification
		return q.report, nil
	}
	q.refuseOthers()
	for _, j := range c.All {
		if err := q.checkJob(ctx, j); err != nil {
			return nil, err
		}
	}
	q.noteProject()
	q.checkVersion()
	q.findOutputs()
	return q.report, nil
}

// checkClaims returns an error unless the proof claims c's tag, commit and project. It switches c to the proof's recipe version.
func checkClaims(c *recipe.Commit, p *lineage.Proof) error {
	switch r := p.Release; {
	case r == nil:
		return fmt.Errorf("the proof is of an older kind, which does not record the recipe: --release needs the %s that gavel release writes", ProofName)
	case r.Tag != c.Tag:
		return fmt.Errorf("the proof is for the tag %.200q, not for %s", r.Tag, c.Tag)
	case p.Commit != c.ID:
		return fmt.Errorf("the tag %s points at commit %s in the clone, but the proof is for commit %s", c.Tag, c.ID, p.Commit)
	}
	if err := c.Use(p.Release.Recipe); err != nil {
		return fmt.Errorf("the proof uses recipe version %d, but %w", p.Release.Recipe, err)
	}
	return sameProject(c, p)
}

func (q *inquiry) fail(format string, args ...any) { q.report.Fail(format, args...) }

// refuseOthers adds a failure for each job or build in the proof that is not part of the release.
func (q *inquiry) refuseOthers() {
	for _, claimed := range q.proof.Release.Jobs {
		if !slices.ContainsFunc(q.commit.All, func(j *jobfile.Job) bool { return j.Name == claimed.Name }) {
			q.fail("the proof has the job %.200q, which is not part of the commit's release", claimed.Name)
		}
	}
	for _, b := range q.proof.Builds {
		if !slices.ContainsFunc(q.proof.Release.Jobs, func(j lineage.Job) bool { return j.Build == b.ID }) {
			q.fail("the proof has build %s, which belongs to no job of the release", shortid.Of(b.ID))
		}
	}
}

func buildOf(p *lineage.Proof, j *jobfile.Job) *lineage.Build {
	for _, claimed := range p.Release.Jobs {
		if at := slices.IndexFunc(p.Builds, func(b lineage.Build) bool { return b.ID == claimed.Build }); at >= 0 && claimed.Name == j.Name {
			return &p.Builds[at]
		}
	}
	return nil
}

// ConfigOf returns an image's OCI configuration from the proof, or nil if the proof lacks it.
func ConfigOf(p *lineage.Proof, image string) []byte {
	for _, config := range p.Release.Images {
		if cas.Of(config).OCI().String() == image {
			return config
		}
	}
	return nil
}

// Made lists the output files of a build's result, in the form in which another job takes them as inputs.
func Made(m *build.Manifest) (all []upload.Made) {
	for _, e := range sideoutputs.Entries(m.Outputs) {
		all = append(all, upload.Made{Entry: e})
	}
	return all
}

func (q *inquiry) checkJob(ctx context.Context, j *jobfile.Job) error {
	b, transcript := buildOf(q.proof, j), new(build.Transcript)
	at := slices.IndexFunc(q.report.Steps, func(s check.Step) bool { return b != nil && s.Build == b.ID })
	if at < 0 {
		q.fail("the proof lacks job %s, which the release needs", j.Name)
		return nil
	}
	step := &q.report.Steps[at]
	if err := wire.Decode(b.Transcript, transcript); err != nil {
		return err // cannot happen, because the evidence was verified
	}
	wrong := func(format string, args ...any) { q.fail("job %s %s", j.Name, fmt.Sprintf(format, args...)) }
	if len(j.Outputs()) > 0 {
		q.results[j] = Made(step.Result)
	}
	q.checkOrderer(&transcript.Build, wrong)
	image, pinned := recipe.Image(j)
	config := ConfigOf(q.proof, image)
	switch {
	case !pinned:
		wrong("names the image %.200q. The commit does not pin that image by its digest, so the requester could choose any image", image)
		return nil
	case image != step.Recipe.Root:
		wrong("ran in the image %.200q, but the commit names %s", step.Recipe.Root, image)
		return nil
	case image != sandbox.HostRoot && config == nil:
		wrong("runs in the image %s, but the proof lacks that image's configuration", image)
		return nil
	}
	prepared, err := q.commit.Prepare(ctx, j, config)
	if err != nil {
		return err
	}
	if err := step.Assurance.Meets(assurance.Order{Pool: prepared.Order.Pool}); errors.Is(err, assurance.ErrPool) { // check.OfRelease reports any other lack
		wrong("is not verified well enough for a release: %v", err)
	}
	q.checkClock(&transcript.Build, wrong)
	for _, p := range prepared.LeftOut() {
		if p = path.Join(j.Dir, p); !slices.Contains(q.report.Release.LeftOut, p) {
			q.report.Release.LeftOut = append(q.report.Release.LeftOut, p)
		}
	}
	q.listLFS(prepared)
	want, err := prepared.Action(q.results)
	if err != nil {
		wrong("cannot have run as the commit describes it: %v", err)
	} else if want.Digest.Sum() != step.Action {
		blobs := lineage.NewBlobs(slices.AppendSeq(slices.Clone(q.proof.Blobs), maps.Values(want.Blobs)))
		for _, difference := range check.Differences(want.Digest.Sum(), step.Action, blobs) {
			wrong("does not match the commit's recipe: %s", difference)
		}
	}
	return nil
}
