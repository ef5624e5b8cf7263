package build

import (
	"slices"
	"strings"

	"gavel/internal/assurance"
	"gavel/raftfsm/draw"
)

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

// Tally is assurance.Tally under a verdict. A build that writes the time of day is NonDeterministic if its panel
// agrees on a later time, and then some machine has wavered too. Such a panel contradicts nothing.
func (s State) Tally(result ID, runs []assurance.Run) (confirmations, contradictions int) {
	confirmations, contradictions = assurance.Tally(result, runs)
	if s == NonDeterministic && len(assurance.Wavering(runs)) > 0 {
		contradictions = 0
	}
	return confirmations, contradictions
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
		if at := &b.Attempts[i]; b.Confirms(at) {
			a.Failed = at.Opening.Summary.Status != StatusExited || at.Opening.Summary.ExitCode != 0
			a.Tools = append(a.Tools, toolsOf(at.Class))
		}
	}
	slices.Sort(a.Tools)
	a.Tools = slices.Compact(a.Tools)
	a.Draw = b.drawn()
	runs := b.runs()
	a.Confirmations, a.Contradictions = b.Verdict.Tally(b.Delivered, assurance.Backed(runs))
	a.Warm = assurance.OnlyWarm(b.Delivered, runs)
	return a.WithoutCopies(runs)
}

// runs lists the opened results of all rounds.
func (b *Build) runs() []assurance.Run { return b.runsBy((*Attempt).Result) }

// runsBy is runs with another digest in place of each result.
func (b *Build) runsBy(digest func(*Attempt) ID) (out []assurance.Run) {
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.State == AttemptOpened {
			out = append(out, assurance.Run{Party: string(a.Worker[:]), Result: digest(a), Recheck: a.Round == RoundRecheck, Limited: a.limited(), Copied: a.LackedBytes, Warm: b.Warm(a)})
		}
	}
	return out
}

// ImageOf returns the image that a platform names, or "" for the workers' own tools.
func ImageOf(platform string) string {
	if platform == PlatformHost {
		return ""
	}
	return platform
}

// toolsOf returns the end of a worker's class that names its machine's own tools, or "" if the class has none.
func toolsOf(class string) string {
	_, tools, _ := strings.Cut(class, "/host-")
	return tools
}

// Tools returns the own tools of the pool's workers that take work, which a private pool's suspended ones do not.
// If none does, such as while all are drained for an upgrade, it returns those of all. It is nil for a pool in
// which no worker has named its tools.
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

// Order returns how well the terms want a result checked. Terms that sample also take a result that
// nobody built again.
func (t *Terms) Order() assurance.Order {
	o := assurance.Order{Pool: t.Pool, Cold: len(t.Warm) == 0}
	if t.SamplePPM >= draw.PPM {
		o.Validators = int(t.Validators)
	}
	return o
}
