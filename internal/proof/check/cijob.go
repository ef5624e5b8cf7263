package check

import (
	"fmt"
	"slices"

	"gavel/internal/proof/cirun"
	"gavel/internal/proof/provenance"
)

// Job is the CI job that built the file or got it from a cache. A job that ran for a commit may have built other sources, so Job does
// not prove that the file was built from that commit.
type Job struct {
	*cirun.Run
	Cached bool `json:"cached"` // the job got the file from a cache
	// Logged is true if the transparency log confirms the job's claims. Otherwise only the cluster's key vouches for them.
	Logged bool `json:"logged"`
}

// checkProvenance verifies the provenance that the cluster signed for the file, if any. The provenance must name a step that made the file.
func (q *inquiry) checkProvenance(makers []*step) {
	if len(q.proof.Provenance) == 0 {
		return
	}
	claims, err := provenance.Check(q.proof.Provenance, q.proof.File, q.Trust.Genesis, q.farm.Status.Events)
	if err != nil {
		q.report.Fail("%v", err)
		return
	}
	named := func(s *step) bool { return s.Step == claims.Step && s.action.Digest == claims.Action }
	if !slices.ContainsFunc(makers, named) {
		q.report.Fail("the file's provenance names step %s, which did not make the file in this proof", provenance.Name(claims.Step))
		return
	}
	logged, err := claims.Logged(&q.builds[claims.Step.Build].Transcript.Build)
	if err != nil {
		q.report.Fail("%v", err)
	} else if claims.Job != nil {
		q.report.Job = &Job{Run: claims.Job, Cached: claims.Cached, Logged: logged}
	}
}

// jobSource returns the source to assume for steps that name no commit, such as Bazel's steps. The form is
// git+URL@COMMIT. A release that was built from gavel.toml names its own source. Otherwise the source is the CI job's
// repository, provided that the job ran for the checked-out commit and could not run code from outside. In all other
// cases jobSource returns "".
func (q *inquiry) jobSource() string {
	if q.report.byRecipe() {
		return q.report.Release.Source
	}
	if j := q.report.Job; j != nil && !j.Isolated && q.Checkout != nil && j.Commit == q.Checkout.Commit {
		return "git+" + j.RepositoryURL() + "@" + j.Commit
	}
	return ""
}

// describe describes the CI job for the report's "from" line.
func (j *Job) describe(commit string) string {
	text := "requested by " + j.String()
	if j.Cached {
		text = "taken from the cache by " + j.String()
	}
	if !j.Logged {
		text += " (only the cluster's signature says so, not the log)"
	}
	if commit != "" && j.Commit != commit {
		text += fmt.Sprintf(", which ran for ANOTHER commit, not for %.12s", commit)
	}
	return text
}
