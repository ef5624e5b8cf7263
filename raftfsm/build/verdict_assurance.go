package build

import (
	"slices"
	"strings"

	"gavel/internal/assurance"
	"gavel/raftfsm/draw"
)

// Assured returns how well the verdict s confirms the delivered result, as an assurance.Verdict.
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

// Tally counts the runs that confirm and that contradict a result, like assurance.Tally. Under the verdict
// NonDeterministic, it counts no contradictions if some machine has failed to repeat its own result. For example, if a
// build writes the time of day, its panel may agree on a later time, which does not contradict the first result.
func (s State) Tally(result ID, runs []assurance.Run) (confirmations, contradictions int) {
	confirmations, contradictions = assurance.Tally(result, runs)
	if s == NonDeterministic && len(assurance.Wavering(runs)) > 0 {
		contradictions = 0
	}
	return confirmations, contradictions
}

// Assurance returns how well the delivered result was checked. It does not report whether the result was withdrawn,
// because only the farm state knows that.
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
		if at := &b.Attempts[i]; b.Confirms(at) {
			a.Failed = at.Opening.Summary.Status != StatusExited || at.Opening.Summary.ExitCode != 0
			a.Tools = append(a.Tools, toolsOf(at.Class))
		}
	}
	slices.Sort(a.Tools)
	a.Tools = slices.Compact(a.Tools)
	a.Draw = b.recordedDraw()
	runs := b.runs()
	a.Confirmations, a.Contradictions = b.Verdict.Tally(b.Delivered, assurance.Backed(runs))
	a.Warm = assurance.OnlyWarm(b.Delivered, runs)
	return a.WithoutCopies(runs)
}

// runs returns the revealed results of all rounds.
func (b *Build) runs() []assurance.Run { return b.runsBy((*Attempt).Result) }

// runsBy returns the revealed runs of all rounds, with digest(attempt) as the result of each run.
func (b *Build) runsBy(digest func(*Attempt) ID) (out []assurance.Run) {
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.State == AttemptOpened {
			out = append(out, assurance.Run{Party: string(a.Worker[:]), Result: digest(a), Recheck: a.Round == RoundRecheck, Limited: a.limited(), Copied: a.LackedBytes, Warm: b.Warm(a)})
		}
	}
	return out
}

// ImageOf returns the image that a platform names, or "" for PlatformHost, which uses the workers' own tools.
func ImageOf(platform string) string {
	if platform == PlatformHost {
		return ""
	}
	return platform
}

// toolsOf returns the last part of a worker's class, which identifies the tools installed on its machine. It returns ""
// if the class has no such part.
func toolsOf(class string) string {
	_, tools, _ := strings.Cut(class, "/host-")
	return tools
}

// Tools returns the sets of installed tools that the pool's active workers have. Suspended workers of a private pool
// are not active. If no worker is active, for example while all are drained for an upgrade, Tools considers all
// workers. The result is nil if no worker of the pool has reported its tools.
func (p *Pool) Tools(workers []*Worker, suspended func(worker ID) bool) []string {
	var working, all []string
	for _, w := range workers {
		if t := toolsOf(w.Class); t != "" && w.In(p) {
			all = append(all, t)
			if !w.Absent && !w.Draining && w.Offers(PlatformHost) && (p.Lane != LaneHouse || !suspended(w.ID)) {
				working = append(working, t)
			}
		}
	}
	if working == nil {
		working = all
	}
	slices.Sort(working)
	return slices.Compact(working)
}

// Order returns how well a result must be checked to satisfy the terms. Terms that ask only for sampling also accept a
// result that nobody rebuilt.
func (t *Terms) Order() assurance.Order {
	o := assurance.Order{Pool: t.Pool, Cold: len(t.Warm) == 0}
	if t.SamplePPM >= draw.PPM {
		o.Validators = int(t.Validators)
	}
	return o
}
