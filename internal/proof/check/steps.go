package check

import (
	"errors"

	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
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
			checked[s.Step] = s.checked(&q.builds[s.Build].Transcript.Build)
		}
	}
	return checked, nil
}

func (s *step) checked(record *build.Build) lineage.Checked {
	is := s.assurance
	if s.fault != "" && !is.Failed {
		is.Confirmations = 0
	}
	if is.Verdict == assurance.NotReproducible && record.RowsDiffer() { // the summary of such a shift does not say which rows are contradicted
		row := record.RowAssurance(s.Row)
		is.Contradictions = row.Contradictions
		is.Confirmations = row.Confirmations
		is.Verdict = min(is.Verdict, row.Verdict)
	}
	return lineage.Checked{Assurance: is, Result: s.result, Verdict: record.Verdict.String(), Once: record.Terms.SamplePPM == 0, Runs: s.runs(record)}
}

func (s *step) runs(record *build.Build) (runs []lineage.Run) {
	for i := range record.Attempts {
		a := &record.Attempts[i]
		switch {
		case a.State != build.AttemptOpened, a.Slashed, a.LackedBytes:
		case s.Row == lineage.Alone:
			runs = append(runs, lineage.Run{Worker: a.Worker, First: a.Round == build.RoundFirst, Digest: build.RowDigest(s.action.Digest, a.Opening.Summary.Content)})
		case s.Row < len(a.Opening.Rows):
			runs = append(runs, lineage.Run{Worker: a.Worker, First: a.Round == build.RoundFirst, Digest: a.Opening.Rows[s.Row]})
		}
	}
	return runs
}
