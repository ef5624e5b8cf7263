package assurance

import "slices"

// Run is the result that one machine revealed in a build.
type Run struct {
	// Party names the machine. Several runs of one party with the same result count as one.
	Party  string
	Result [32]byte
	// Recheck says that this run is the party's second build of the action.
	Recheck bool
	// Limited says that the run hit a time or memory limit. Such a run contradicts no other result.
	Limited bool
	// Copied says that the party revealed the result's digest without having the result's bytes, so it must have copied the digest.
	Copied bool
	// Warm says that the run used a cache from earlier builds.
	Warm bool
}

// OnlyWarm reports whether at least one run got the result, and all such runs were warm. It ignores copied runs. It also ignores
// rechecks, because no provenance statement says whether a recheck was warm.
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

// Backed returns the runs that are not Copied.
func Backed(runs []Run) []Run {
	return slices.DeleteFunc(slices.Clone(runs), func(r Run) bool { return r.Copied })
}

// WithoutCopies returns the Assurance without the credit for validators that copied the result's digest instead of
// building. Such validators have checked nothing.
//
// If any run has Copied set, the field Validators is lowered to at most Confirmations. If Confirmations is then 0, the
// verdict Reproduced becomes Unsampled.
func (a Assurance) WithoutCopies(runs []Run) Assurance {
	if !slices.ContainsFunc(runs, func(r Run) bool { return r.Copied }) {
		return a
	}
	a.Validators = min(a.Validators, a.Confirmations)
	if a.Verdict == Reproduced && a.Confirmations == 0 {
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

// Tally returns how many machines besides the first got the result, and the size of the largest group that agrees on another result.
// Rechecks are not counted. A run with another result is ignored if it hit a limit, or if its machine's recheck differed from it.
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
