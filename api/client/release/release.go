// Package release checks a release of gavel against a clone of its project, as gavel verify FOLDER does. It needs the
// program git, and no farm and no account. It fetches only those packages that the release's folder lacks, and
// on request the farm's status list.
package release

import (
	"context"
	"errors"
	"slices"

	"gavel/internal/proof/check"
	"gavel/internal/release/recipe"
	"gavel/internal/release/verifying"
	"gavel/verify/dossier"
)

// Request says what to check, and whom the reader trusts.
type Request struct {
	// File is the release's folder, or one of its files. Cluster, Policy, Status and the other demands are optional.
	// Bundle, Key, With and Alone are not read.
	dossier.Request
	// Clone is a directory of a clone that has the tag. Empty means the working directory.
	Clone string
	// Tag is the release that the reader wants. If it is empty, the proof names it, so compare the report's Tag.
	Tag string
	// Proofs are the paths of the proofs. Without any, the one of the folder counts.
	Proofs []string
	// Online demands a recent list of withdrawals and revoked keys of each farm. Check fetches it from one of Logs, which are
	// addresses, or else from the log that the commit names. Without such a list it returns an error.
	Online bool
	Logs   []string
}

// Report is the result of a check.
type Report struct {
	// Failures lists all that is wrong. If there is any, the release is not verified, and only Text is set.
	Failures []string
	// Text is what gavel verify prints.
	Text string

	Tag, Commit string
	// Project is the directory in the commit whose gavel.toml counts, or ".". If Clone lies in no project with a
	// release, the proof chooses one, so compare it.
	Project string
	// Files are the paths in the release's folder of the files that were checked.
	Files []string
	// Farms are the ids, in hex, of the farms whose word the result is.
	Farms []string
	// Machines is how many independent machines of the first farm got the result of the weakest job.
	Machines int
	// Dissent has a sentence for each job in which a worker got another result. Notes name what the check leaves open.
	Dissent, Notes []string
}

// Verified reports whether the recipe of the tag's commit made the files.
func (r *Report) Verified() bool { return len(r.Failures) == 0 }

// Check checks a release. An error says that no check could be made, as when a file cannot be read or the clone lacks
// the tag. A release that is wrong gives a report with failures.
func Check(ctx context.Context, r Request) (*Report, error) {
	checked, err := (&verifying.Request{Request: r.Request, Tag: r.Tag, Source: r.Clone, Proofs: r.Proofs, Online: r.Online, Logs: r.Logs}).Check(ctx)
	if errors.Is(err, recipe.ErrNoRelease) {
		return &Report{Failures: []string{err.Error()}, Text: "NOT verified: " + err.Error() + "\n"}, nil
	} else if err != nil {
		return nil, err
	}
	checked.Close()
	return reportOf(checked.Report, r.File), nil
}

func reportOf(r *check.Report, name string) *Report {
	out := &Report{Failures: r.Failures, Text: r.Brief(r.OfTag(name))}
	if !r.Verified() {
		return out
	}
	x := r.Release
	out.Tag, out.Commit, out.Files, out.Farms, out.Dissent, out.Notes = x.Tag, x.Commit, x.Files, x.Farms, x.Dissent, slices.Concat(x.Notes, r.Revoked)
	out.Project = x.Project()
	if out.Machines = r.FewestMachines().Machines; x.Files == nil {
		out.Files = []string{x.Path}
	}
	return out
}
