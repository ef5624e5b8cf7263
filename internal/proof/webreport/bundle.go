package webreport

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"gavel/internal/assurance"
	"gavel/internal/proof/check"
	"gavel/internal/proof/checkfailure"
	"gavel/internal/proof/headline"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/requirement"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/dossier"
)

// lacksSigner reports whether the check failed only because the reader supplied no file that identifies a worker's key.
func lacksSigner(given *dossier.Given, r *dossier.Report, failures []string) bool {
	if len(failures) != 1 || given.Key != "" || given.Parts[dossier.FileSummary] != nil {
		return false
	}
	if given.Parts[dossier.FileTranscript] != nil {
		return checkfailure.KindOf(r, failures[0]) == checkfailure.UnknownOwner
	}
	return checkfailure.KindOf(r, failures[0]) == checkfailure.UnknownSigner && statedRecipe(given, nil) != nil
}

// contradictions returns a report's failures, except its shortfalls and those of the kind checkfailure.Disowned. That kind
// means that the record is genuine, but does not vouch for its result.
func contradictions(r *dossier.Report) []string {
	return slices.DeleteFunc(checkfailure.Grave(r, r.Failures), func(f string) bool { return checkfailure.KindOf(r, f) == checkfailure.Disowned })
}

// ofBundle checks the attestations of one build. The answer's graph has one step.
func ofBundle(given *dossier.Given) (*Answer, error) {
	b, err := check.Given(given)
	if err != nil {
		return nil, err
	}
	if b.Below != nil && !b.Below.Genuine() {
		return ofSteps(given, b.Below, b.Graph), nil
	}
	r := b.Report
	a := &Answer{SHA256: r.SHA256, Report: r.String()}
	bad := contradictions(r)
	if len(bad) > 0 || r.Assurance == nil {
		switch {
		case a.rejectUntrusted(given, readPartAgain(given, dossier.FileGenesis), readPartAgain(given, dossier.FileStatus)):
		case len(bad) == 1 && checkfailure.KindOf(r, bad[0]) == checkfailure.Lost:
			a.setEnding(Rejected, "Not verified: the farm lost this record", "The record was made before a recovery of the farm, which did not keep it.")
			a.addReason(bad)
		case lacksSigner(given, r, bad):
			a.setEnding(Rejected, "Not verified: the record is not complete", "The bundle is a worker's statement, and nothing here shows that a worker of the farm signed it.")
			a.say("Drop it together with %s, or with its signer's key. Do not use the file before that.", dossier.FileSummary)
		default:
			a.setTampered(append(bad, "the bundle was not accepted"))
		}
		return a, nil
	}
	a.Nodes, a.Sources = make([]check.Node, 1), &Sources{Count: -1}
	a.describe(given, r)
	switch {
	case a.endWithFault():
	case r.Verified():
		a.addCount(r.Count, r.Counted())
		a.setPassed(r.Headline())
	default:
		a.addCount(r.Count, r.Counted())
		a.setShort(checkfailure.ShortfallOf(r, r.Failures[0]), r.Failures[0])
	}
	if r.Account != "" && r.Genuine() {
		a.say("The account %q chose the command.", r.Account)
	}
	if given.File == nil {
		a.say("You gave no file, so this is about the build's record. Drop your file here to check it.")
	}
	a.addFarmNotes(given, r.Cluster, r.Simulated)
	return a, nil
}

// OfPublicRecord checks the record of a file's last step, which a farm gives to a reader who is not allowed to get the
// full proof. The file never passes, because an earlier step may have failed or been forged.
func OfPublicRecord(given *dossier.Given) (*Answer, error) {
	given.FromFarm = true
	a, err := ofBundle(given)
	if err != nil || a.Nodes == nil {
		return a, err
	}
	if a.Verdict == requirement.Verified {
		a.Ending, a.Verdict, a.Title = Rejected, requirement.Unconfirmed, "Not verified: "+headline.Unchecked.String()
	}
	a.Lines = slices.Insert(a.Lines, 1, "Only the last step was checked. To check all steps, log in with the key that built the file, or ask its owner for a proof.")
	return a, nil
}

// readPartAgain returns the content of a file that the check has already read once. It ignores errors.
func readPartAgain(given *dossier.Given, name string) []byte {
	raw, _ := readPart(given, name, attest.MaxBundleBytes)
	return raw
}

// describe fills in the step and the sources, from the parts of a dossier that passed their check.
func (a *Answer) describe(given *dossier.Given, r *dossier.Report) {
	n, summary := &a.Nodes[0], r.Bundle.Summary
	*n = check.Node{Build: r.Build, Row: lineage.Alone, Output: check.Shown(r.Subjects[0]), Reproduced: r.Assurance.Confirmations, Leaves: 1}
	recipe := statedRecipe(given, summary)
	shift := summary != nil && summary.Ends != "" || recipe != nil && slices.Index(recipe.Argv, attest.ShiftCommand) == 0
	if row, ok := attest.RowOf(r.Subjects[0]); ok && shift {
		n.Row, n.Output = row, check.Shown(r.Subjects[0][len("outputs/0000/"):])
	} else if shift {
		n.Output = "the outputs of several actions"
	}
	if recipe != nil && !shift {
		n.Command = check.CommandLine(recipe.Argv)
		_, a.Sources.Commit, _ = attest.ParseSource(recipe.Source) // most builds name no commit
	}
	var t build.Transcript
	if r.Domains > 0 && wire.Decode(readPartAgain(given, dossier.FileTranscript), &t) == nil { // only a checked transcript sets Domains
		n.Workers, n.Rejected = check.Workers(&t, n.Row)
	}

	state := assurance.Assurance{Failed: r.Assurance.Failed, Withdrawn: r.Assurance.Withdrawn}
	if summary != nil {
		state.Verdict, n.Why = summary.Verdict.Assured(), check.Shown(summary.Shortcoming())
		rows := strings.Count(string(summary.Ends), "\n")
		if failed := rows - strings.Count(string(summary.Ends), " exited 0\n"); failed > 0 && n.Row == lineage.Alone {
			state.Failed, n.Why = true, fmt.Sprintf("%d of its %d commands did not succeed", failed, rows)
		}
	}
	if !r.Genuine() || state.Failed {
		n.Fault = check.FaultOf(state)
	} else {
		n.Why = ""
	}
}

// statedRecipe returns the build's recipe from the given bundle. If that bundle is a summary, the recipe comes from one
// of the workers' statements that the summary lists. It returns nil if there is none.
func statedRecipe(given *dossier.Given, summary *attest.Summary) *attest.Recipe {
	if summary == nil {
		recipe, _ := attest.ReadRecipe(readPartAgain(given, given.Bundle), nil)
		return recipe
	}
	for name := range given.Parts { // order does not matter: all listed statements have the same command
		if !strings.HasSuffix(name, dossier.BundleSuffix) {
			continue
		}
		raw := readPartAgain(given, name)
		if envelope, err := attest.Unbundled(raw); err == nil && slices.Contains(summary.Inputs, sha256.Sum256(envelope)) {
			recipe, _ := attest.ReadRecipe(raw, nil)
			return recipe
		}
	}
	return nil
}
