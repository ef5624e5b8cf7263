package gate

import (
	"slices"

	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/walk"
	"gavel/raftfsm/build"
)

// This file finds the weakest step that the gate relies on, and the workers that were outvoted on the way.

// strict returns what the reader demands of a step whose files are used.
func (j *judge) strict() assurance.Order { return assurance.Strict().Counting(j.Validators) }

// lowerCount adds a step to the report's count.
func (j *judge) lowerCount(c assurance.Count) {
	j.report.Count = assurance.Weakest(j.report.Count, &c)
}

// noteOutvoted adds the workers that were outvoted in a step to the report. A forger loses many tries before one passes.
func (j *judge) noteOutvoted(s *walk.Step) {
	for _, worker := range s.Outvoted {
		if builds := j.report.Outvoted[worker]; !slices.Contains(builds, s.Build) {
			j.report.Outvoted[worker] = append(builds, s.Build)
		}
	}
}

// countFinding lowers the report's count for a cause that only a strict check refuses. No machine vouches for a result without a step.
func (j *judge) countFinding(f Finding) {
	switch {
	case f.With != "", f.Kind == Refuted, f.Kind == Flaky, f.Kind == Once:
	case f.Step == nil:
		j.lowerCount(assurance.Count{})
	default:
		j.lowerCount(f.Step.Assurance.Count)
	}
}

// countStep adds a step below a shipped file to the report. A step that falls short is counted with its finding, unless it is accepted.
func (j *judge) countStep(s *walk.Step) {
	j.noteOutvoted(s)
	if s.Assurance.Meets(j.strict()) == nil {
		j.lowerCount(s.Assurance.Count)
	}
}

// countBelow counts the steps that made the inputs of the answers.
func (j *judge) countBelow(answered []lineage.Step) {
	var steps []*walk.Step
	for _, s := range answered {
		steps = append(steps, j.survey.Step(s))
	}
	for s := range j.survey.Below(steps) {
		j.noteOutvoted(s)
		j.lowerCount(s.Assurance.Count)
	}
}

// countAnswer applies the reader's demand to an answer that is otherwise confirmed, or is a flaky test's. witness may be nil. A failed
// command passes nothing, so it needs no count.
func (j *judge) countAnswer(f *Finding, witness *walk.Step, told lineage.Sum) {
	if f.Step.Assurance.Failed && !f.Outvoted {
		return
	}
	var count assurance.Count
	if witness != nil {
		count = witness.Assurance.Count
	}
	if f.Kind == Flaky {
		if runs := countOfRuns(f.Step, told); runs.Machines > count.Machines {
			count = runs
		}
	}
	if err := count.Demand(j.Validators); err != nil {
		f.Kind = Weak
		f.Lacks = err
		return
	}
	j.lowerCount(count)
}

// countOfRuns counts the workers that got a result in some run of a step, also in a recheck.
func countOfRuns(s *walk.Step, result lineage.Sum) assurance.Count {
	digest := build.RowDigest(s.Action, result)
	var vouchers []assurance.Voucher
	for _, run := range s.Runs {
		if run.Digest == digest {
			vouchers = append(vouchers, run.Voucher)
		}
	}
	return assurance.CountOf(vouchers)
}
