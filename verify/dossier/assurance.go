package dossier

import (
	"errors"

	"gavel/internal/assurance"
	"gavel/internal/proof/headline"
	"gavel/internal/proof/stepdemands"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// Assurance says how well the file was checked. Ignore it if the report has failures.
type Assurance struct {
	// Confirmations is how many independent parties produced the file, not counting the first. Contradictions is the size of the
	// largest group that agrees on a different result. Contradictions is 0 if the transcript is missing.
	Confirmations  int `json:"confirmations"`
	Contradictions int `json:"contradictions"`
	// Machines counts the machines that produced the file, as the workers report them. It is 0 if unknown.
	Machines int    `json:"machines"`
	Pool     string `json:"pool,omitempty"`
	Image    string `json:"image,omitempty"` // the image's config digest
	OwnTools bool   `json:"own_tools"`       // the file was built without an image
	// Failed says that the command failed, or that the dossier does not show its success.
	Failed    bool `json:"failed"`
	Withdrawn bool `json:"withdrawn"`
	Warm      bool `json:"warm,omitempty"` // every machine that built the file used directories from earlier builds
	// Lacks says why the file does not pass a strict check, or is empty. It says nothing about Report.FarmNamed and
	// Report.Count.
	Lacks string `json:"lacks,omitempty"`

	brief headline.Shortfall // 0 if Lacks names only a missing part of the dossier
}

// computeAssurance works out how well the file was checked, and whether it passes a strict check.
func (q *inquiry) computeAssurance() {
	recipe := q.recipe
	var a assurance.Assurance
	var files []attest.Subject
	var names []string // the checked file's names among the result's files
	switch {
	case q.summary != nil:
		s := q.summary.Summary
		a, files, names = s.Assurance(), s.Subjects, q.summary.Subjects
		a.Count = q.count(wholeBuild)
		if q.recomputed {
			a.Contradictions = q.record.Transcript.Build.Assurance().Contradictions
			a.Draw = q.record.Facts.Draw
		}
		if q.byRows && !q.rowReproduced(&a, names) {
			q.refuseFailed(q.summary)
		}
		a.Withdrawn = q.withdrawal != ""
	case recipe != nil:
		a.Image, a.Failed = build.ImageOf(recipe.Platform), recipe.Status != build.StatusExited.String() || recipe.ExitCode != 0
		for _, f := range recipe.Files {
			files = append(files, attest.Subject{Name: f.Path, SHA256: f.SHA256})
		}
		names, a.Warm = q.bundle.Subjects, recipe.Warm
		a.Count = q.count(wholeBuild)
	}
	row := q.rowFault(files, names)
	a.Failed = a.Failed || row != nil
	out := &Assurance{
		Confirmations: a.Confirmations, Contradictions: a.Contradictions, Machines: q.countMachines(), Pool: a.Pool, Image: a.Image,
		OwnTools: a.Image == "" && (q.summary != nil || recipe != nil), Failed: a.Failed, Withdrawn: a.Withdrawn, Warm: a.Warm,
	}
	if a.Draw.Parties > 0 && a.Verdict == assurance.Reproduced && !a.Narrowed() {
		q.report.proven("%s", a.Draw.Describe())
	}
	q.report.missingPart = q.missingPart()
	q.report.ruling = stepdemands.Demands{Bar: q.bar}.Step(a, nil)
	if err := q.report.ruling.Unconfirmed; err != nil {
		out.brief, out.Lacks = q.explainStrictFailure(err, row, a.Failed)
		q.report.notProven("that the file is right: %s", out.Lacks)
	} else {
		out.Lacks = q.report.missingPart
	}
	if out.OwnTools {
		q.report.notProven("which tools built the file: the build had no image and used the workers' own tools, which no digest covers")
	} else if a.Image != "" {
		q.report.claimed("the file was built in the image %.80q", a.Image)
	}
	q.report.Assurance = out
	q.report.Count = &a.Count
}

// missingPart says which part of a dossier is missing, and how to get it. It returns "" for a complete dossier. A
// missing part matters, because the sender could have left out the part that contradicts the summary.
func (q *inquiry) missingPart() string {
	const get = ". Put the missing file beside the bundle. To save all such files in DIR/attestations, run gavel download BUILD --inputs DIR"
	switch {
	case q.trust.Genesis == nil:
		return "the farm's genesis is missing, so withdrawals cannot be checked" + get + ". Then verify without --alone"
	case q.status == nil:
		return "the status list, " + FileStatus + ", is missing, so withdrawals cannot be checked" + get + ". Or name a status list with --status FILE"
	case len(q.files.Transcript) == 0:
		return "without the file " + FileTranscript + " the verdict cannot be checked" + get
	case len(q.files.Manifest) == 0:
		return "the file " + FileManifest + " is missing, so your file cannot be compared with the agreed result" + get
	case q.summaryAt == nil:
		return "a summary with its log entry is missing, so the coordinators' signatures cannot be checked" + get
	}
	return ""
}

// explainStrictFailure explains why the file fails a strict check, both briefly for the headline and in a full sentence. err is the error
// from Assurance.Meets, and row is the error from rowFault.
func (q *inquiry) explainStrictFailure(err, row error, failed bool) (_ headline.Shortfall, sentence string) {
	switch {
	case errors.Is(row, errEndsMissing):
		return headline.PerhapsFailed, row.Error()
	case row != nil:
		return headline.FailedCommand, row.Error()
	case failed:
		return headline.FailedCommand, "the command failed, and the file is its output"
	case q.summary == nil:
		return headline.SignersWord, "the cluster's summary is missing, so nothing shows that the result was built again"
	case errors.Is(err, assurance.ErrNotRebuilt):
		return headline.NotRebuilt, err.Error() + ". " + buildAgain(q.bar)
	case errors.Is(err, assurance.ErrNarrowed):
		return headline.Narrowed, err.Error() + ". Wait until more machines can take the build. " + buildAgain(q.bar)
	case errors.Is(err, assurance.ErrWarm):
		return headline.Warm, err.Error() + ". " + buildAgain(q.bar)
	}
	return headline.NotConfirmed, err.Error() + ". " + buildAgain(q.bar)
}
