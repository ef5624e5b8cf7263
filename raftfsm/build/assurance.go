package build

import "gavel/internal/assurance"

// Assured returns what a verdict says about the result that it delivers.
func (s State) Assured() assurance.Verdict {
	switch s {
	case 0:
		return assurance.Pending
	case Agreed, Judged:
		return assurance.Reproduced
	case NonDeterministic, EnvironmentDependent:
		return assurance.NotReproducible
	case Unsampled:
		return assurance.Unsampled
	}
	return assurance.Undecided
}

// Assurance returns how well the delivered result was checked. Only the farm state knows whether it
// was withdrawn.
func (b *Build) Assurance() assurance.Assurance {
	a := assurance.Assurance{Verdict: b.Verdict.Assured(), Pool: b.Terms.Pool, Image: ImageOf(b.Terms.Platform)}
	if b.Verdict == 0 {
		return a
	}
	if !b.Delivers {
		a.Verdict = assurance.Undecided
		return a
	}
	if b.Sampling != SampledOut {
		a.Validators = int(b.Terms.Validators)
	}
	for i := range b.Attempts {
		if at := &b.Attempts[i]; b.Has(at) {
			a.Failed = at.Opening.Summary.Status != StatusExited || at.Opening.Summary.ExitCode != 0
		}
	}
	a.Confirmations, a.Contradictions = assurance.Tally(b.Delivered, b.runs())
	return a
}

// runs lists the opened results of all rounds.
func (b *Build) runs() (out []assurance.Run) {
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.State == AttemptOpened {
			out = append(out, assurance.Run{Party: string(a.Worker[:]), Result: a.Result(), Recheck: a.Round == RoundRecheck, Limited: a.limited()})
		}
	}
	return out
}

// ImageOf returns the image that a platform names, or "" for the workers' own tools.
func ImageOf(platform string) string {
	if platform == "host" {
		return ""
	}
	return platform
}
