package sim

import (
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"gavel/api/client"
	"gavel/raftfsm/build"
)

// This file holds what a passed check prints to the truth: its count, and the workers that it calls outvoted.

var (
	countInText = regexp.MustCompile(`count: (\d+) machines? of (\d+) operators?`)
	countInJSON = regexp.MustCompile(`"count":\s*\{\s*"machines":\s*(\d+),\s*"operators":\s*(\d+)`)
	givesChance = regexp.MustCompile(`(?i)\bchance\b|\bodds\b|\d ?%|\b1 in \d\d`)
)

// holdReport checks the text of a passed check. A checker may know of fewer builds than the test, so its count may be
// too low unless the question is exact.
func (q question) holdReport(c checker, r reply, t truth) {
	if chance := givesChance.FindString(r.text); chance != "" {
		q.find("%v: the checker %q passes, and gives a chance (%q)\n%s", q.episode, c, chance, r.text)
	}
	if t.machines == 0 {
		return
	}
	printed := countInText.FindStringSubmatch(r.text)
	if printed == nil {
		printed = countInJSON.FindStringSubmatch(r.text)
	}
	if printed == nil {
		q.find("%v: the checker %q passes without a count\n%s", q.episode, c, r.text)
		return
	}
	q.tally.Counts++
	machines := must(strconv.Atoi(printed[1]))
	operators := 1
	if q.lane != build.LaneHouse {
		operators = machines
	}
	switch {
	case machines > t.machines, machines < t.machines && q.exact:
		q.find("%v: the checker %q counts %d machines, but the weakest step has %d\n%s", q.episode, c, machines, t.machines, r.text)
	case machines <= q.validators():
		q.find("%v: the checker %q passes %d machines with --validators %d\n%s", q.episode, c, machines, q.validators(), r.text)
	case printed[2] != fmt.Sprint(operators):
		q.find("%v: the checker %q counts %s operators, want %d\n%s", q.episode, c, printed[2], operators, r.text)
	}
}

// machinesWith returns the most machines that have got a result in cold runs of one build. A direct run has no build yet,
// so it counts for each.
func (e *computation) machinesWith(got outcome) (maximum int) {
	for _, of := range e.runs {
		machines := map[*machine]bool{}
		for _, r := range e.runs {
			if (r.build == of.build || r.direct) && r.got == got && !r.warm && (!r.again || e.test) {
				machines[r.by] = true
			}
		}
		maximum = max(maximum, len(machines))
	}
	return maximum
}

// losers returns the names of the workers that got another result than Bazel for some files. It leaves out a command
// with several builds, because the gate need not know the build that a worker lost.
func (l *ledger) losers(answers []*answer) (names []string) {
	for _, a := range answers {
		e := l.computations[a.right.content]
		if e == nil || e.test || a.local {
			continue
		}
		runs := slices.DeleteFunc(slices.Clone(e.runs), func(r run) bool { return r.direct })
		if slices.ContainsFunc(runs, func(r run) bool { return r.build != runs[0].build }) {
			continue
		}
		for _, r := range runs {
			if r.got != a.got && !r.again && !slices.Contains(names, r.by.name) {
				names = append(names, r.by.name)
			}
		}
	}
	return names
}

// differed reports whether a worker has got another result than some other worker in a build.
func (l *ledger) differed(worker, id string) bool {
	for _, e := range l.computations {
		inBuild := func(r run) bool { return r.direct || hex.EncodeToString(r.build[:]) == id }
		for _, own := range e.runs {
			if own.by.name == worker && inBuild(own) && slices.ContainsFunc(e.runs, func(r run) bool { return inBuild(r) && r.got != own.got }) {
				return true
			}
		}
	}
	return false
}

// holdOutvoted checks that a passed gate names each worker that has lost a try.
func (q question) holdOutvoted(c checker, r reply, answers []*answer) {
	if !r.passes {
		return
	}
	var losers []string
	q.ledger.change(func() { losers = q.ledger.losers(answers) })
	for _, name := range losers {
		q.tally.Outvoted++
		if !strings.Contains(r.text, "outvoted: "+name) && !regexp.MustCompile(`"worker":\s*"`+name+`"`).MatchString(r.text) {
			q.find("%v: the checker %q does not name %s, which was outvoted\n%s", q.episode, c, name, r.text)
		}
	}
}

// holdBlame checks that the gate calls no worker outvoted in a build without a dispute.
func (q question) holdBlame(c checker, r reply, outvoted []client.OutvotedWorker) {
	for _, w := range outvoted {
		for _, id := range w.Builds {
			var differed bool
			q.ledger.change(func() { differed = q.ledger.differed(w.Worker, id) })
			if !differed {
				q.find("%v: the checker %q calls %s outvoted in the build %s, where all agreed\n%s", q.episode, c, w.Worker, id, r.text)
			}
		}
	}
}
