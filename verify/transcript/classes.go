package transcript

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"gavel/raftfsm/build"
)

// This file checks the workers' classes, which name their installed tools. It follows PROTOCOL 8.6, and does not call the state machine.

// toolsOf returns the part of a worker's class that identifies the installed tools. The class is the string with which
// a worker describes its build environment.
func toolsOf(class string) string {
	class, _, _ = strings.Cut(class, "/tools-")
	at := strings.Index(class, "/host-")
	if parts := strings.Split(class[:max(0, at)], "/"); len(parts) >= 3 {
		return parts[0] + "/" + parts[1] + class[at:]
	}
	return class
}

// mixesClasses reports whether workers with different installed tools (classes) were eligible for the build together.
// The farm allows that only if no single class has enough workers.
func (j *judge) mixesClasses() bool { return len(j.b.Classes.Of) > 1 && j.b.Classes.Domains == 0 }

// needsLargeMachines reports whether the build declares more than a slot has, so that small machines may have been left
// out of the eligible workers (PROTOCOL 8.10).
func (j *judge) needsLargeMachines() bool {
	size := j.b.Terms.Size
	return j.has(build.RuleMachineSizes) && j.b.Contest == nil && len(j.b.Eligible) > 0 && (size.CPUMillis > 1000 || size.MemoryBytes > 2<<30)
}

// readClasses checks Build.Classes, and copies each eligible worker's class into j.classes. A class identifies a
// worker's installed tools. Each worker that committed to a result must have reported the class that the record expects
// of it.
func (j *judge) readClasses() {
	b, k := j.b, &j.b.Classes
	if !j.has(build.RuleOneClass) || b.Terms.Platform != "host" || len(b.Eligible) == 0 {
		expect(j, "Build.Classes.Of", 0, len(k.Of))
		if k.Domains > 0 && j.needsLargeMachines() {
			j.between("Build.Classes.Domains", int64(k.Domains), int64(b.Domains), build.MaxWorkers)
			j.notChecked("which machines were large enough for the build: only an audit of the log can check this")
		} else {
			expect(j, "Build.Classes.Domains", 0, k.Domains)
		}
		return
	}
	if len(k.Of) != 1 && (len(k.Of) != len(b.Eligible) || len(slices.Compact(slices.Clone(k.Of))) < 2) {
		j.deviatef("Build.Classes.Of", "one class for all eligible workers (or one class per worker, if the classes differ)", "%d classes", len(k.Of))
		return
	}
	j.classes = map[[32]byte]string{}
	for i, c := range b.Eligible {
		j.classes[c.Worker] = k.Of[min(i, len(k.Of)-1)]
	}
	if k.Domains > 0 && b.Contest != nil {
		j.deviatef("Build.Classes.Domains", "0, because the build is a challenge", "%d", k.Domains)
	} else if k.Domains > 0 {
		j.between("Build.Classes.Domains", int64(k.Domains), int64(b.Domains), build.MaxWorkers)
	}
	if j.mixesClasses() && b.Terms.ValueAtRisk > 0 {
		j.deviate("Build.Classes.Of", "a single class with enough workers, because the build has a value at risk", "workers of all classes")
	}
	if k.Domains > 0 || j.mixesClasses() {
		j.notChecked("which classes of tools had enough workers, and the class of each worker that sent no commitment: only an audit of the log can check this")
	}
	var builders string
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if a.Commitment == [32]byte{} || a.Round == build.RoundRecheck {
			continue
		}
		fixed, eligible := j.classes[a.Worker]
		if a.Seat == 0 {
			builders = fixed
		} else if !j.mixesClasses() && b.Contest == nil {
			fixed, eligible = builders, true
		}
		if eligible && toolsOf(a.Class) != fixed {
			j.deviate(attemptField(i, "Class"), fmt.Sprintf("the tools %q, as recorded when the eligible workers were chosen", fixed), show(a.Class))
		}
	}
}

func domainsOf(workers []build.Candidate) int {
	domains := map[string]bool{}
	for _, c := range workers {
		domains[c.Domain] = true
	}
	return len(domains)
}

// classSizes groups the eligible workers by their installed tools, and counts the independent parties in each group. It
// returns the distinct counts in ascending order. If the build may run on workers with different tools, all eligible
// workers form one group.
func (j *judge) classSizes() (sizes []int) {
	groups := map[string][]build.Candidate{}
	for _, c := range j.b.Eligible {
		class := j.classes[c.Worker]
		if j.mixesClasses() {
			class = ""
		}
		groups[class] = append(groups[class], c)
	}
	for group := range maps.Values(groups) {
		sizes = append(sizes, domainsOf(group))
	}
	slices.Sort(sizes)
	return slices.Compact(sizes)
}

// peers returns a new list of the eligible workers that may check the builder.
func (j *judge) peers() []build.Candidate {
	class := j.classes[j.attempts.winner.Worker]
	return slices.DeleteFunc(slices.Clone(j.b.Eligible), func(c build.Candidate) bool { return !j.mixesClasses() && j.classes[c.Worker] != class })
}

// poolColluders returns the number of parties that are assumed to collude, counted over all classes.
func (j *judge) poolColluders() int {
	return j.colluders(max(0, int(max(j.b.Domains, j.b.Classes.Domains))-1))
}

// betweenClasses handles a build that ran on workers with different installed tools. If the results differ, but workers
// with the same tools agree, it sets the verdict to unverified. It reports whether it did.
func (j *judge) betweenClasses(parties []indexedAttempt) bool {
	results, pairs, classes := map[[32]byte]bool{}, map[string]bool{}, map[string]bool{}
	for _, a := range parties {
		if a.opened() && !a.limited() {
			class := toolsOf(a.Class)
			results[a.result()], pairs[show(a.result())+class], classes[class] = true, true, true
		}
	}
	if !j.mixesClasses() || len(results) < 2 || len(pairs) > len(classes) {
		return false
	}
	j.noMore(slices.Concat(j.attempts.rechecks, j.attempts.panel), "results differ only between classes of tools")
	j.ending.verdict, j.ending.unpaid = build.Unverified, true
	return true
}

// endIfToolsDiffer handles a build that ran on workers with different installed tools. If the tools may explain why
// some result differs from the winning one (the argument `found`), it sets the verdict to unverified. It reports
// whether it did.
func (j *judge) endIfToolsDiffer(found [32]byte) bool {
	votes := slices.DeleteFunc(j.opened(), func(a indexedAttempt) bool { return a.limited() || j.kindSeat(a) })
	for _, odd := range votes {
		own, other := 0, 0
		for _, a := range votes {
			if a.result() == found && toolsOf(a.Class) == toolsOf(odd.Class) {
				own++
			} else if a.result() == found {
				other++
			}
		}
		if j.mixesClasses() && odd.result() != found && other > 0 && own <= j.poolColluders() {
			j.ending.verdict, j.ending.unpaid = build.Unverified, true
			return true
		}
	}
	return false
}

// withoutJudgement sets the outcome of a disputed build for which the extra validators chose no result. Normally it
// sets the given verdict and delivers the builder's result.
//
// The exception is a pool with prices in which the build ran on workers with different installed tools. The tools may
// explain the different results, so the build is unverified and nobody is paid.
func (j *judge) withoutJudgement(verdict build.State) {
	classes := map[string]bool{}
	for _, a := range j.opened() {
		if !a.limited() {
			classes[toolsOf(a.Class)] = true
		}
	}
	if j.mixesClasses() && !j.house && len(classes) > 1 {
		j.ending.verdict, j.ending.unpaid = build.Unverified, true
		return
	}
	j.deliverBuilders(verdict)
}
