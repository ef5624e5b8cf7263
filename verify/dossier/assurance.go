package dossier

import (
	"errors"

	"gavel/internal/assurance"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// Assurance says how well the file was checked. It means nothing if the report has failures.
type Assurance struct {
	// Confirmations is how many parties besides the first got the file. Contradictions is the size of the
	// largest group that agrees on another result; only the transcript shows it.
	Confirmations  int `json:"confirmations"`
	Contradictions int `json:"contradictions"`
	// Machines is how many machines the workers that got the file say they ran on; 0 where unknown.
	Machines int    `json:"machines"`
	Pool     string `json:"pool,omitempty"`
	Image    string `json:"image,omitempty"` // its config digest
	OwnTools bool   `json:"own_tools"`       // it was built without an image
	// Failed says that the command did not succeed, or that nothing shows that it did.
	Failed    bool `json:"failed"`
	Withdrawn bool `json:"withdrawn"`
	Warm      bool `json:"warm,omitempty"` // no machine built it cold
	// Lacks says why the file does not pass --strict. It is empty if the file passes.
	Lacks string `json:"lacks,omitempty"`

	brief string // Lacks in a few words; empty if only a part of the dossier is missing
}

// Confirmed reports whether the file is verified in the strict sense: there are no failures, its command
// succeeded, others built it again and got the same file, and the dossier has the parts that show this.
func (r *Report) Confirmed() bool {
	return r.Verified() && r.Assurance != nil && r.Assurance.Lacks == ""
}

// Headline returns the words that stand before the file's name in the first line of a report. They are
// "verified" only for a file that others built again. [Report.Confirmed] also demands a whole dossier.
func (r *Report) Headline() string {
	switch {
	case !r.Verified() || r.Assurance == nil:
		return "NOT verified"
	case r.Assurance.brief != "":
		return "genuine, but " + r.Assurance.brief
	}
	return "verified"
}

// Weaken notes that the file does not pass --strict because of something outside the dossier, such as a step that made
// an input. brief ends the headline "genuine, but …". The reason that was found first counts.
func (r *Report) Weaken(brief, lacks string) {
	r.notProven("that the file is right: %s", lacks)
	if a := r.Assurance; a != nil && a.brief == "" {
		a.brief, a.Lacks = brief, lacks
	}
}

// demandConfirmed makes it a failure if the report is not Confirmed.
func (r *Report) demandConfirmed() {
	if r.Verified() && !r.Confirmed() {
		r.fail("--strict: %s", r.Assurance.Lacks)
	}
}

// assure finds out how well the file was checked, and what it lacks for the strict order.
func (q *inquiry) assure() {
	recipe := q.recipe
	var a assurance.Assurance
	var files []attest.Subject
	var names []string // of the file among them
	switch {
	case q.summary != nil:
		s := q.summary.Summary
		a, files, names = s.Assurance(), s.Subjects, q.summary.Subjects
		if q.recomputed {
			a.Contradictions = q.record.Transcript.Build.Assurance().Contradictions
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
	}
	row := q.rowFault(files, names)
	a.Failed = a.Failed || row != nil
	out := &Assurance{
		Confirmations: a.Confirmations, Contradictions: a.Contradictions, Machines: q.machines(), Pool: a.Pool, Image: a.Image,
		OwnTools: a.Image == "" && (q.summary != nil || recipe != nil), Failed: a.Failed, Withdrawn: a.Withdrawn, Warm: a.Warm,
	}
	if err := a.Meets(assurance.Strict()); err != nil {
		out.brief, out.Lacks = q.lacking(err, row, a.Failed)
		q.report.notProven("that the file is right: %s", out.Lacks)
	} else {
		out.Lacks = q.missingPart()
	}
	if out.OwnTools {
		q.report.notProven("which tools built it: the build had no image and used the workers' own tools, which no digest covers")
	} else if a.Image != "" {
		q.report.claimed("it was built in the image %.80q", a.Image)
	}
	q.report.Assurance = out
}

// missingPart says which part of a dossier is missing, and how to get it. It returns "" for a whole dossier.
// Whoever hands over a dossier could leave out the part that contradicts the summary.
func (q *inquiry) missingPart() string {
	const get = ". Put it beside the bundle: gavel download BUILD --inputs DIR saves all parts in DIR/attestations"
	switch {
	case q.trust.Genesis == nil:
		return "without the farm's genesis nothing shows that the result was not withdrawn" + get + ". Do not give --alone"
	case q.status == nil:
		return "without the status list, " + FileStatus + ", nothing shows that the result was not withdrawn" + get + ". Or name one with --status FILE"
	case len(q.files.Transcript) == 0:
		return "without the file " + FileTranscript + " the verdict cannot be checked" + get
	case len(q.files.Manifest) == 0:
		return "without the file " + FileManifest + " nothing shows that this file is in the result that the workers agreed on" + get
	case q.summaryAt == nil:
		return "without a summary that has its log entry nothing shows that a majority of the coordinators signed for it" + get
	}
	return ""
}

// lacking puts an error of Meets into words: a few for the first line, and a sentence.
func (q *inquiry) lacking(err, row error, failed bool) (brief, sentence string) {
	switch {
	case errors.Is(row, errEndsMissing):
		return "perhaps left by a failed command", row.Error()
	case row != nil:
		return "left by a failed command", row.Error()
	case failed:
		return "left by a failed command", "the command failed, and the file is what it left"
	case q.summary == nil:
		return "only its signer's word", "without the cluster's summary nothing shows that the result was built again"
	case errors.Is(err, assurance.ErrNotRebuilt):
		return "not built again", err.Error()
	case errors.Is(err, assurance.ErrWarm):
		return "only built warm", err.Error() + ": gavel confirm FILE builds it cold"
	}
	return "not confirmed", err.Error()
}
