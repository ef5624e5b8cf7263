package transcript

import (
	"slices"
	"strings"

	"gavel/raftfsm/build"
)

// This file checks warm builds (PROTOCOL 7.11).

// warmTerms checks the directories that the requester asked workers to keep between builds, such as a compiler's cache.
// Their paths must be clean, sorted and not nested. The request must have no option that conflicts with such
// directories.
func (j *judge) warmTerms() {
	t := &j.b.Terms
	if len(t.Warm) == 0 {
		return
	}
	sampled := t.SamplePPM > 0 && t.SamplePPM < ppm
	if !j.has(build.RuleWarmBuilds) || t.ValueAtRisk != 0 || t.Vary != 0 || t.Provisional || sampled && !j.house {
		j.deviate("Build.Terms.Warm", "none", "warm directories. They need version 9 of the farm's rules. They cannot be combined with a value at risk, a varied environment, provisional answers, or sampling in a pool with prices")
	}
	for i, dir := range t.Warm {
		covers := func(earlier string) bool { return earlier >= dir || strings.HasPrefix(dir, earlier+"/") }
		if !cleanPath(dir) || slices.ContainsFunc(t.Warm[:i], covers) {
			j.deviate("Build.Terms.Warm", "clean relative paths in ascending order, none inside another", show(dir))
		}
	}
}

// blamesCache reports whether a cache from earlier builds may explain the result of run a. That is so if the run used
// such a cache, and the worker did not get the same result when it repeated the run without the cache. It is always
// false in an isolated build (Build.Isolated), and for the runs of a dispute.
func (j *judge) blamesCache(a indexedAttempt) bool {
	if !a.Opening.Warm || len(j.b.Terms.Warm) == 0 || j.b.Isolated || a.Round != build.RoundFirst {
		return false
	}
	return !slices.ContainsFunc(j.attempts.rechecks, func(r indexedAttempt) bool { return r.Worker == a.Worker && r.opened() && r.result() == a.result() })
}
