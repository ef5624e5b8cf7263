package assurance

import "slices"

// Run is an opened result of one machine in a build.
type Run struct {
	// Party names the machine. A party counts once for each result.
	Party  string
	Result [32]byte
	// Recheck says that the party built again after its first result.
	Recheck bool
	// Limited says that the run hit a limit of time or memory. It then says nothing against another result.
	Limited bool
	// Copied says that the party had only the result's digest, and not its bytes.
	Copied bool
	// Warm says that the run had a cache which earlier builds have written.
	Warm bool
}

// OnlyWarm reports whether a result has warm runs and no cold one. Rechecks make no statement, so they do not count.
func OnlyWarm(result [32]byte, runs []Run) (warm bool) {
	for _, r := range runs {
		if r.Result != result || r.Recheck || r.Copied {
			continue
		}
		if !r.Warm {
			return false
		}
		warm = true
	}
	return warm
}

// Backed returns the runs that were really made.
func Backed(runs []Run) []Run {
	return slices.DeleteFunc(slices.Clone(runs), func(r Run) bool { return r.Copied })
}

// WithoutCopies lowers an assurance whose verdict counted copied runs. A validator that copied has checked nothing,
// and a result that only copies confirm was not built again.
func (a Assurance) WithoutCopies(runs []Run) Assurance {
	if !slices.ContainsFunc(runs, func(r Run) bool { return r.Copied }) {
		return a
	}
	if a.Validators = min(a.Validators, a.Confirmations); a.Verdict == Reproduced && a.Confirmations == 0 {
		a.Verdict = Unsampled
	}
	return a
}

// Wavering returns the parties whose recheck differs from their own first result.
func Wavering(runs []Run) map[string]bool {
	first, wavers := map[string][32]byte{}, map[string]bool{}
	for _, r := range runs {
		if !r.Recheck && !r.Limited {
			first[r.Party] = r.Result
		}
	}
	for _, r := range runs {
		if had, ok := first[r.Party]; ok && r.Recheck && !r.Limited && had != r.Result {
			wavers[r.Party] = true
		}
	}
	return wavers
}

// Tally counts the machines that confirm a result, and the largest group that agrees on another one. A
// machine that wavers contradicts nothing, because it does not even agree with itself.
func Tally(result [32]byte, runs []Run) (confirmations, contradictions int) {
	wavers := Wavering(runs)
	groups := map[[32]byte][]string{}
	for _, r := range runs {
		against := r.Result != result
		if r.Recheck || against && (r.Limited || wavers[r.Party]) || slices.Contains(groups[r.Result], r.Party) {
			continue
		}
		groups[r.Result] = append(groups[r.Result], r.Party)
		if against {
			contradictions = max(contradictions, len(groups[r.Result]))
		}
	}
	return max(0, len(groups[result])-1), contradictions
}
