package check

import (
	"errors"
	"slices"

	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// Steps checks the evidence of all steps in p, and returns what it shows about each. The steps may belong to several files. A step with a
// fault other than a failed command gets 0 confirmations. Steps reads no inputs, and uses only o.Cluster, o.Trust and o.StatusLists.
func Steps(p *lineage.Proof, o Options) (map[lineage.Step]lineage.Checked, error) {
	q := newInquiry(p, p.File, o)
	q.inTurn(q.openFarm, q.openBuilds, q.bindSteps)
	if !q.report.Verified() {
		return nil, errors.New(q.report.Failures[0])
	}
	checked := map[lineage.Step]lineage.Checked{}
	for _, s := range q.graph.steps {
		if len(s.action.Refuted) == 0 {
			checked[s.Step] = s.checked(q.builds[s.Build])
		}
	}
	return checked, nil
}

func (s *step) checked(b *dossier.Build) lineage.Checked {
	record, is := &b.Transcript.Build, s.assurance
	if s.fault != "" && !is.Failed {
		is.Confirmations = 0
		is.Count = assurance.Count{}
	}
	if is.Verdict == assurance.NotReproducible && record.RowsDiffer() { // the summary of such a shift does not say which rows are contradicted
		row := record.RowAssurance(s.Row)
		is.Contradictions = row.Contradictions
		is.Confirmations = row.Confirmations
		is.Verdict = min(is.Verdict, row.Verdict)
	}
	return lineage.Checked{Assurance: is, Result: s.result, Verdict: record.Verdict.String(), Once: record.Terms.SamplePPM == 0, Runs: s.runs(b), Outvoted: s.outvoted(b.Transcript)}
}

// outvoted returns the names of the workers whose result for this step was overruled by other workers. A run that hit a
// time or memory limit claims no result, so it neither overrules nor is overruled.
//
// The step may be one of many actions in a build. If that build was disputed, the list also has the workers that differ
// only in another action, because that action may have been rebuilt on its own.
func (s *step) outvoted(t *build.Transcript) (names []string) {
	row := s.Row
	if s.result.Status.ResourceLimit() {
		return nil
	}
	if t.Build.Verdict == build.Judged {
		row = lineage.Alone
	} else if s.assurance.Verdict != assurance.Reproduced {
		return nil
	}
	for i := range t.Build.Attempts {
		a := &t.Build.Attempts[i]
		differs := a.State == build.AttemptOpened && !a.Opening.Summary.Status.ResourceLimit() && !gotDeliveredResult(&t.Build, a, row)
		if name := nameOf(t, a.Worker); differs && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

func (s *step) runs(b *dossier.Build) (runs []lineage.Run) {
	record := &b.Transcript.Build
	for i := range record.Attempts {
		a := &record.Attempts[i]
		switch {
		case a.State != build.AttemptOpened, a.Slashed, a.LackedBytes:
		case s.Row == lineage.Alone:
			runs = append(runs, lineage.Run{Worker: a.Worker, Voucher: b.Voucher(a), First: a.Round == build.RoundFirst, Digest: build.RowDigest(s.action.Digest, a.Opening.Summary.Content)})
		case s.Row < len(a.Opening.Rows):
			runs = append(runs, lineage.Run{Worker: a.Worker, Voucher: b.Voucher(a), First: a.Round == build.RoundFirst, Digest: a.Opening.Rows[s.Row]})
		}
	}
	return runs
}
