// Package release checks a release against a clone of its project, as gavel verify FOLDER does. The check needs git, but no farm and no account. It
// downloads only two things: dependency packages that are missing from the release's folder, and the farm's status list.
package release

import (
	"context"
	"errors"
	"slices"

	"gavel/internal/proof/check"
	"gavel/internal/proof/requirement"
	"gavel/internal/release/recipe"
	"gavel/internal/release/verifying"
	"gavel/verify/dossier"
)

// Request names the release to check, and the farms and keys to trust.
type Request struct {
	// In the embedded dossier.Request, set File to the release's folder or to one file in that folder. Cluster, Policy,
	// Status and the other requirements are optional. Check ignores Bundle, Key, With and Alone. It also trusts the farms
	// that the environment names, as gavel verify does.
	dossier.Request
	// Clone is a directory inside a git clone that has the release's tag. If it is empty, the working directory is used.
	Clone string
	// Tag is the release to check. If it is empty, Check takes the tag from the proof. The caller must then check that
	// Report.Tag is the expected one.
	Tag string
	// Proofs are the paths of the proofs. If there are none, Check uses the proof in the folder.
	Proofs []string
	// Check asks the log that the commit names for the farm's status list, which has withdrawn results and revoked keys. If
	// no answer comes within two seconds, it goes on with the proof's list, and says so in Report.Notes. Online makes it
	// return an error instead, and Offline asks no log. Logs are URLs of logs that must answer.
	Online, Offline bool
	Logs            []string
}

// Report is the result of a check.
type Report struct {
	// Verdict is "verified", "unconfirmed" if the evidence is genuine but too little, or "failed".
	Verdict dossier.Verdict
	// Failures lists every problem. If there is any, the release is not verified, and the fields after Text are empty.
	Failures []string
	// Text is the output of gavel verify.
	Text string

	Tag, Commit string
	// Project is the directory of the gavel.toml that was used, or ".". If Clone is not inside a project that has a
	// release, Check takes the project from the proof. The caller must then check that Project is the expected one.
	Project string
	// Files lists the checked files, by their paths in the release's folder.
	Files []string
	// Farms are the ids, in hex, of the farms that built the release. The check trusts these farms.
	Farms []string
	// Count says how many independent parties vouch for the release's weakest job, the one with the fewest such parties. If
	// several farms built the release, only the first counts. Request.Validators changes the required minimum of three.
	Count dossier.Count
	// Dissent has a sentence for each job in which a worker got a differing result. Notes lists warnings that do not fail the check.
	Dissent, Notes []string
}

// Verified reports whether the files were built by the recipe in the tagged commit.
func (r *Report) Verified() bool { return len(r.Failures) == 0 }

// Check checks a release. A wrong release gives a report with failures, not an error. An error means that no check was
// possible, for example because a file cannot be read or the clone lacks the tag.
func Check(ctx context.Context, r Request) (*Report, error) {
	r.ReadEnvironment()
	checked, err := (&verifying.Request{Request: r.Request, Tag: r.Tag, Source: r.Clone, Proofs: r.Proofs, Online: r.Online, Offline: r.Offline, Logs: r.Logs}).Check(ctx)
	if errors.Is(err, recipe.ErrNoRelease) {
		return &Report{Verdict: requirement.Failed, Failures: []string{err.Error()}, Text: "NOT verified: " + err.Error() + "\n"}, nil
	} else if err != nil {
		return nil, err
	}
	checked.Close()
	return reportOf(checked.Report, r.File), nil
}

func reportOf(r *check.Report, name string) *Report {
	out := &Report{Verdict: r.Verdict(), Failures: r.Failures, Text: r.Brief(r.OfTag(name))}
	if !r.Verified() {
		return out
	}
	x := r.Release
	out.Tag, out.Commit, out.Files, out.Farms, out.Dissent, out.Notes = x.Tag, x.Commit, x.Files, x.Farms, x.Dissent, slices.Concat(x.Notes, r.Revoked)
	out.Project = x.Project()
	out.Count = *r.Count
	if x.Files == nil {
		out.Files = []string{x.Path}
	}
	return out
}
