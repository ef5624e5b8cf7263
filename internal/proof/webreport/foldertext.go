package webreport

import (
	"fmt"
	"slices"

	"gavel/internal/base/plural"
	"gavel/internal/proof/check"
	"gavel/internal/release/comparefolder"
	"gavel/verify/dossier"
)

// compared is the result of a folder's comparison with its release.
type compared struct {
	*comparefolder.Findings
	layout *comparefolder.Layout
	moved  []string // as in folder
}

// sentences returns a sentence for each fault.
func sentences(faults []comparefolder.Fault) (all []string) {
	for _, f := range faults {
		all = append(all, check.Shown(f.Path)+" "+f.Why)
	}
	return all
}

// caveats returns a sentence for each fact that the comparison of this folder could not establish.
func (f *compared) caveats() (lines []string) {
	add := func(format string, names []string) {
		if len(names) > 0 {
			lines = append(lines, fmt.Sprintf(format, joinNames(names)))
		}
	}
	if !f.Signed {
		lines = append(lines, "Nobody has signed "+comparefolder.SumsName+", and only the commit says which jobs a release has. So the files of a whole job could be missing.")
		add("The folder lacks the outputs of these jobs, which the commit may or may not release: %s.", f.layout.AbsentJobs())
	}
	add("The signed results do not confirm these names, which come only from "+comparefolder.SumsName+": %s.", f.layout.Renamed())
	add("You chose these files without their directories, so the page did not check their places: %s.", f.moved)
	add("No farm has signed %s. The page compared it only with a digest in "+comparefolder.ProofName+", which a forger can rewrite.", f.Unsigned)
	add("The page did not check %s, because this proof lists no digest for that.", f.Unchecked)
	add("The page did not check the evidence of other farms in %s.", f.Further)
	if f.InputsUnlisted {
		lines = append(lines, "This proof does not list the files of "+comparefolder.InputsName+", so some of them could be missing.")
	}
	links := slices.DeleteFunc(slices.Clone(f.layout.Outputs), func(o comparefolder.Output) bool { return o.Kind != comparefolder.Link })
	if len(links) > 0 {
		lines = append(lines, "The jobs also made "+plural.Of(len(links), "link", "links")+". A browser does not show where a link points.")
	}
	return lines
}

// report returns the whole report on the folder.
func (f *compared) report(r *check.Report) string {
	failures := slices.Concat(sentences(f.Changed), r.Failures)
	for _, p := range f.Missing {
		failures = append(failures, check.Shown(p)+" is missing")
	}
	failures = append(failures, sentences(f.Foreign)...)
	var files, steps []string
	for _, p := range f.Made {
		files = append(files, check.Shown(p))
	}
	for _, s := range r.Steps {
		steps = append(steps, fmt.Sprintf("build %.12s, %v: %s", s.ID, s.Count, check.CommandLine(s.Arguments)))
	}
	notProven := []string{
		"that the jobs, their commands and their sources are the project's: run gavel verify FOLDER in a clone",
		"that no result was withdrawn and no key revoked after the date of the status list: drop a recent " + dossier.FileStatus,
		"that the files are harmless: a build that others reproduced can still contain harmful code",
	}
	return "count: " + r.Counted() + "\n" + section("FAILED", failures) + section("files that the jobs made", files) +
		section("steps", steps) + section("not proven", notProven)
}
