package dossier

import (
	"crypto"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"gavel/internal/assurance"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
)

// verifyBundle checks a bundle's signature, and that the bundle attests the checked file. In a build with many actions,
// the summary does not list the files of failed actions as subjects. verifyBundle still accepts such a file if the
// manifest that the summary names lists it.
func (q *inquiry) verifyBundle(raw []byte, pub crypto.PublicKey) (*attest.Report, error) {
	if q.whole {
		return attest.VerifyFirstSubject(raw, pub)
	}
	r, err := attest.VerifyBundle(raw, q.files.Artifact, pub)
	var m build.Manifest
	if !errors.Is(err, attest.ErrSubject) || wire.Decode(q.files.Manifest, &m) != nil {
		return r, err
	}
	files := attest.SubjectsOf(&m)
	ends, isShift := attest.ShiftEnds(files)
	var names []string
	for _, f := range files {
		if f.SHA256 == q.files.Artifact {
			names = append(names, f.Name)
		}
	}
	if !isShift || names == nil {
		return nil, err
	}
	r, other := attest.VerifyBundle(raw, ends, pub)
	if other != nil || r.Summary == nil || r.Summary.Ends == "" || r.Summary.Manifest != sha256.Sum256(q.files.Manifest) {
		return nil, err
	}
	r.Subjects, r.SHA256 = names, q.report.SHA256
	r.Proven = []string{fmt.Sprintf("the owner of key %s signed a verification summary of a result that contains the file, although the summary does not list the file as a subject", r.Key)}
	return r, nil
}

var errEndsMissing = errors.New("the file is from a shift in which a command failed, and only the shift's output " + FileEnds +
	" says which command. Put that output beside the bundle. To get it, run gavel download BUILD --inputs DIR")

// rowFault checks that a successful action made the checked file, if the file comes from a build with many actions. It
// returns an error if the action failed or its exit status is unknown. The argument `files` lists all files of the
// result, and `names` has the checked file's names in that list.
func (q *inquiry) rowFault(files []attest.Subject, names []string) error {
	digest, isShift := attest.ShiftEnds(files)
	var ends attest.Ends
	if q.summary != nil {
		ends = q.summary.Summary.Ends
	}
	other := ends == "" && q.recipe != nil && len(q.recipe.Argv) > 0 && q.recipe.Argv[0] != attest.ShiftCommand
	if !isShift || other || slices.Contains(names, attest.EndsSubject) { // FileEnds belongs to the shift, not to a row
		return nil
	}
	if ends = attest.FindEnds(digest, append(slices.Clip(q.files.Ends), []byte(ends))...); ends == "" {
		return errEndsMissing
	}
	var row int
	for _, name := range names {
		if row, _ = attest.RowOf(name); ends.Succeeded(row) {
			q.report.claimed("row %d of a shift made the file, and that row's command succeeded", row)
			return nil
		}
	}
	return fmt.Errorf("the file comes from the failed command of row %d of the shift", row)
}

// rowReproduced handles a build with many actions that was not reproduced as a whole. It reports whether other machines
// did reproduce the action that made the checked file. If so, it sets a.Verdict and the counts from that action. It
// needs both the transcript and the manifest.
func (q *inquiry) rowReproduced(a *assurance.Assurance, names []string) bool {
	if !q.recomputed || len(q.files.Manifest) == 0 {
		return false
	}
	b := &q.record.Transcript.Build
	for _, name := range names {
		row, inRow := attest.RowOf(name)
		if _, agreed := b.AgreedRow(row); !inRow || !agreed {
			continue
		}
		of := b.RowAssurance(row)
		a.Verdict, a.Confirmations, a.Contradictions = of.Verdict, of.Confirmations, of.Contradictions
		a.Count = q.count(row)
		q.report.proven("the digest of this file's row (%d) was %s. The summary says FAILED only because results differed for other rows of the shift", row, assurance.ReproducedBy(of.Confirmations))
		q.report.notProven("that the row's digest matches the row's files: only the coordinators compared them, when they stored the result")
		return true
	}
	return false
}

// warnIfGuessable adds a warning if the command left no output bytes, because a validator could then guess the result without building.
func (q *inquiry) warnIfGuessable() {
	if q.summary == nil {
		return
	}
	if why := q.summary.Summary.Guessed(q.summary.Subjects); why != "" {
		q.report.Guessable = true
		q.report.notProven("that anybody built the file again: %s", why)
	}
}

// warnAboutTests adds a warning that the validators compared only a test's exit status, and not its reports. It does so
// only if the build is a test or contains one.
func (q *inquiry) warnAboutTests() {
	if q.summary != nil && len(q.summary.Summary.Tests) > 0 || q.recipe != nil && q.recipe.Test {
		q.report.notProven("that the reports of a test in this build are right: only its exit status was compared")
	}
}
