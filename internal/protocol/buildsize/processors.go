package buildsize

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// Under sandbox profile 1, a command sees all processors of its machine, up to its action's limit. So honest machines of
// different sizes can get different results. This file words that for reports. The numbers are the workers' own claims,
// so nothing but text may depend on them.

// Cure tells a user where to set a number of processors. It is a format with that number as its argument.
type Cure string

// These are the cures for a user of gavel submit or gavel run, and for a user of a Remote Execution client.
const (
	CureByFlag     Cure = "--cpus %d, or cpus = %[1]d in gavel.toml"
	CureByProperty Cure = "the platform property cpus to %d"
)

// shownWorkers limits the names for one number of processors, because a panel can have dozens of members.
const shownWorkers = 3

// DefaultCPUMillis returns the limit of an action without one under a sandbox profile such as "2". 0 means no limit.
func DefaultCPUMillis(profile string) int64 {
	p, _ := build.ParseProfile(profile) // an unknown text gives the zero profile, which has no limit
	return sandbox.Profile(p).DefaultCPUMillis()
}

// finishedRuns returns the revealed runs of a build that hit no limit, with the rechecks apart from the other runs.
func finishedRuns(b *gavelv1.Build) (votes, rechecks []*gavelv1.Attempt) {
	for _, a := range b.Attempts {
		switch {
		case len(a.Result) == 0, a.Status == build.StatusTimeout.String(), a.Status == build.StatusOOM.String(), a.Status == Stopped:
		case a.Round == build.RoundRecheck.String():
			rechecks = append(rechecks, a)
		default:
			votes = append(votes, a)
		}
	}
	return votes, rechecks
}

// DiffersByMachine reports whether a build's workers got different results, and each recheck repeated its worker's first
// result. It is false if the farm has already put the difference down to the workers' tools.
func DiffersByMachine(b *gavelv1.Build) bool {
	votes, rechecks := finishedRuns(b)
	if len(rechecks) == 0 || b.Reason == build.ReasonToolsDiffer {
		return false
	}
	for _, r := range rechecks {
		if slices.ContainsFunc(votes, func(a *gavelv1.Attempt) bool { return a.Worker == r.Worker && !bytes.Equal(a.Result, r.Result) }) {
			return false
		}
	}
	return slices.ContainsFunc(votes, func(a *gavelv1.Attempt) bool { return !bytes.Equal(a.Result, votes[0].Result) })
}

// ProcessorAdvice returns sentences that name the number of processors as a possible cause of a build's different results,
// and the cure. It returns "" if that number cannot be the cause. limitCPUMillis is the action's limit, or 0 for none.
//
// If a worker states no processors, the advice is a guess. It is then left out if the action has a limit, or if a worker
// was found guilty.
func ProcessorAdvice(b *gavelv1.Build, limitCPUMillis int64, cure Cure) string {
	if !DiffersByMachine(b) {
		return ""
	}
	limitCPUMillis = cmp.Or(limitCPUMillis, DefaultCPUMillis(b.SandboxProfile))
	votes, _ := finishedRuns(b)
	if slices.ContainsFunc(votes, func(a *gavelv1.Attempt) bool { return a.CpuMillis == 0 }) {
		if limitCPUMillis > 0 || len(b.Slashed) > 0 {
			return ""
		}
		return "a command sees all processors of its machine. If the result depends on their number, set " + fmt.Sprintf(string(cure), 1)
	}
	bySize := map[int64][]*gavelv1.Attempt{}
	for _, a := range votes {
		millis := int64(a.CpuMillis)
		if limitCPUMillis > 0 {
			millis = min(millis, limitCPUMillis)
		}
		seen := (millis + oneCore - 1) / oneCore
		if same := bySize[seen]; len(same) > 0 && !bytes.Equal(same[0].Result, a.Result) {
			return "" // two machines of one size differ
		}
		bySize[seen] = append(bySize[seen], a)
	}
	sizes := slices.Sorted(maps.Keys(bySize))
	var groups []string
	for _, n := range sizes {
		groups = append(groups, fmt.Sprintf("%d on %s", n, workerNames(bySize[n])))
	}
	return fmt.Sprintf("the number of processors differs too, as the workers state it: %s. If the result depends on that number, set %s",
		strings.Join(groups, "; "), fmt.Sprintf(string(cure), sizes[0]))
}

func workerNames(runs []*gavelv1.Attempt) string {
	var names []string
	for _, a := range runs {
		names = append(names, a.Worker)
	}
	slices.Sort(names)
	if n := len(names); n > shownWorkers {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shownWorkers], ", "), n-shownWorkers)
	}
	return strings.Join(names, ", ")
}
