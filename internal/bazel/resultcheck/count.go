package resultcheck

import (
	"slices"

	"gavel/internal/assurance"
	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// This file finds the weakest step that the gate relies on, and the workers that were outvoted on the way.

// lowerCount lowers the report's count of vouching machines to c, if c is weaker.
func (j *judging) lowerCount(c assurance.Count) {
	j.report.Count = assurance.Weakest(j.report.Count, &c)
}

// noteOutvoted adds to the report the workers whose result for this step was overruled by other workers. The list helps
// to expose a forger, who will be overruled many times before one forgery passes.
func (j *judging) noteOutvoted(s *gather.Step) {
	for _, worker := range s.Outvoted {
		if builds := j.report.Outvoted[worker]; !slices.Contains(builds, s.Build) {
			j.report.Outvoted[worker] = append(builds, s.Build)
		}
	}
}

// countFinding updates the report's count of the machines that vouch for the weakest step. If fewer machines vouch for
// the result in f, the count drops to that number. A log, or a result that no step on the farm made, has 0 machines.
// Findings that are Refuted, Flaky or Once, or that only blame an input, leave the count unchanged.
func (j *judging) countFinding(f Finding) {
	switch {
	case f.With != "", f.Kind == Refuted, f.Kind == Flaky, f.Kind == Once:
	case f.Step == nil, f.Kind == Log:
		j.lowerCount(assurance.Count{})
	default:
		j.lowerCount(f.Step.Assurance.Count)
	}
}

// countStep updates the report's count of the machines that vouch for the weakest step. s is a step that contributed to
// a shipped file. If s is not verified as well as the user requires, the count stays unchanged here. countFinding
// counts such a step, unless the user accepts its target without confirmation.
func (j *judging) countStep(s *gather.Step) {
	j.noteOutvoted(s)
	if j.lacks(s.Assurance) == nil {
		j.lowerCount(s.Assurance.Count)
	}
}

// countBelow updates the report's count of the machines that vouch for the weakest step. It takes into account all
// earlier steps that the given steps depend on.
func (j *judging) countBelow(answered []lineage.Step) {
	var steps []*gather.Step
	for _, s := range answered {
		steps = append(steps, j.survey.Step(s))
	}
	for s := range j.survey.Below(steps) {
		j.noteOutvoted(s)
		j.lowerCount(s.Assurance.Count)
	}
}

// countAnswer checks that as many machines vouch for a result as the user demands, and marks the finding as Weak
// otherwise. It is called for a result that is confirmed, or that belongs to a flaky test. A failed command is skipped,
// because a failure cannot get a bad file shipped. `witness` is the step that confirms the result, and may be nil.
func (j *judging) countAnswer(f *Finding, witness *gather.Step, told lineage.Sum) {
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
	if err := j.tooFew(count); err != nil {
		f.Kind = Weak
		f.Lacks = err
		return
	}
	j.lowerCount(count)
}

// countOfRuns counts the workers that got a result in some run of a step, also in a recheck.
func countOfRuns(s *gather.Step, result lineage.Sum) assurance.Count {
	digest := build.RowDigest(s.Action, result)
	var vouchers []assurance.Voucher
	for _, run := range s.Runs {
		if run.Digest == digest {
			vouchers = append(vouchers, run.Voucher)
		}
	}
	return assurance.CountOf(vouchers)
}
