package transcript

import (
	"fmt"
	"slices"

	"gavel/raftfsm/build"
)

// This file checks builds in which some first-round runs hit a limit and all others agree (build.RulesSecured, PROTOCOL 8.1, point 2).

// gone reports whether another worker may take an attempt's seat. That is so if the attempt's worker went silent, or if its
// run hit a resource limit and was discarded ("set aside").
func (a indexedAttempt) gone() bool {
	return a.State == build.AttemptSilent || a.State == build.AttemptLimited
}

// splitLimited splits the first round's attempts (builder first) into the attempts that hit a resource limit and the
// other attempts. The result `one` is true if two conditions hold. Every attempt has revealed its result or hit a
// limit. There is at least one attempt within the limits, and all such attempts agree.
func splitLimited(holders []indexedAttempt) (limited, others []indexedAttempt, one bool) {
	one = true
	for _, a := range holders {
		switch {
		case !a.opened() && a.State != build.AttemptLimited:
			one = false
		case a.limited():
			limited = append(limited, a)
		default:
			others = append(others, a)
			one = one && a.result() == others[0].result()
		}
	}
	return limited, others, one && len(others) > 0
}

// disputes reports whether the given runs, which hit a time or memory limit, count as a disagreement. Normally the farm
// replaces such runs instead. But a pool that charges by the core-second never replaces a validator's run, so there
// such a run starts a dispute.
func (j *judge) disputes(limited []indexedAttempt) bool {
	return j.timed() && slices.ContainsFunc(limited, func(a indexedAttempt) bool { return a.Seat != 0 })
}

// addedSeatForBuilder reports whether an extra validator was seated because the builder hit a limit.
func (j *judge) addedSeatForBuilder() bool {
	for _, a := range j.attempts.seats {
		if j.has(build.RuleLimitedRunsSetAside) && int64(a.Seat) == int64(j.seatCount())+1 {
			return true
		}
	}
	return false
}

// checkReplacements checks that validators were replaced only as the rules require. It returns how many were replaced because they hit a limit.
func (j *judge) checkReplacements() (passed int) {
	seats, first, k := j.attempts.drawnSeats(), j.firstSeats(), int(j.seatCount())
	if !j.has(build.RuleLimitedRunsSetAside) || len(seats) < first {
		return 0
	}
	holders := append([]indexedAttempt{*j.attempts.winner}, seats[:first]...) // by seat, the builder first
	for next := first; next < len(seats); {
		a := seats[next]
		if a.Seat < 1 || int64(a.Seat) > int64(k)+1 {
			return passed // j.checkSeats reports this violation
		}
		if int(a.Seat) < len(holders) && holders[a.Seat].State != build.AttemptLimited {
			holders[a.Seat] = a
			next++
			continue
		}
		if int(a.Seat) == len(holders) && len(holders) <= k { // an added seat
			holders = append(holders, a)
			next++
			continue
		}
		var n, left int
		holders, n, left = j.replayReplacements(holders, seats[next:])
		if n == 0 {
			j.deviatef(a.field("Seat"), "the lowest seat whose run hit a limit", "%d", a.Seat)
			return passed
		}
		next += n
		passed += left
	}
	if maximum := int(min(j.b.Terms.Validators, build.MaxSeats)) + 1; passed > maximum {
		j.deviatef("Build.Attempts", fmt.Sprintf("at most %d runs that were replaced because they hit a limit", maximum), "%d", passed)
	}
	return passed
}

// replayReplacements recomputes how the farm replaced, in one round, the validators whose runs hit a time or memory
// limit. `holders` has the current run of each position (seat), beginning with the builder. `next` has the later runs
// in the record.
//
// The seats are refilled from `next`, lowest seat first. One seat is added if the builder hit a limit. Like the farm,
// replayReplacements stops at the first seat that was not refilled. It returns the new holders, the number of runs
// taken from `next`, and the number of runs replaced.
func (j *judge) replayReplacements(holders, next []indexedAttempt) (after []indexedAttempt, given, left int) {
	if limited, _, one := splitLimited(holders); !one {
		j.deviatef(next[0].field("Seat"), "the seat of a silent worker (a run that hit a limit is replaced only if all runs within the limits agree)", "%d", next[0].Seat)
	} else if j.disputes(limited) {
		j.deviatef(next[0].field("Seat"), "the seat of a silent worker, because a rate pool does not replace a validator that hit a limit", "%d", next[0].Seat)
	}
	var opened int64
	for _, h := range holders {
		opened = max(opened, h.CommittedAt)
	}
	more := holders[0].limited() && len(holders) == int(j.seatCount())+1
	for seat := 1; seat <= len(holders) && given < len(next); seat++ {
		fresh := seat == len(holders)
		if fresh && !more || !fresh && !holders[seat].limited() {
			continue
		}
		a := next[given]
		if int64(a.Seat) != int64(seat) {
			break
		}
		j.checkAfter(a.field("AssignedAt"), a.AssignedAt, "the round's last commitment", opened)
		if fresh {
			holders = append(holders, a)
			given++
			break
		}
		holders[seat] = a
		given++
		left++
	}
	return holders, given, left
}

// judgeWithoutPanel decides a build in which only the builder hit a time or memory limit. The farm then adds one
// validator. If all validators agree, their result is delivered with the verdict "judged", and no panel of further
// validators is needed. judgeWithoutPanel reports whether it set that verdict.
func (j *judge) judgeWithoutPanel(parties []indexedAttempt) bool {
	if !j.has(build.RuleLimitedRunsSetAside) {
		return false
	}
	limited, others, one := splitLimited(parties)
	switch {
	case !one || len(limited) == 0 || j.disputes(limited):
		return false
	case len(limited) > 1 || !parties[0].limited() || !j.addedSeatForBuilder():
		j.noteUnreplacedRuns(limited)
		return false
	}
	j.noMore(j.attempts.rechecks, "only the builder hit a limit")
	j.noMore(j.attempts.panel, "only the builder hit a limit")
	j.ending.judged = true
	j.deliver(build.Judged, others[0].result())
	return true
}

// noteUnreplacedRuns adds a note to the report if runs that hit a time or memory limit were not replaced, although the
// randomly drawn order still had unused workers.
func (j *judge) noteUnreplacedRuns(limited []indexedAttempt) {
	last := -1
	for _, a := range j.attempts.seats {
		last = max(last, indexInPermutation(j.b.Names, a.Attempt))
	}
	if !j.ending.ranOut && last+4 < len(j.b.Names) && j.ending.passed <= int(min(j.b.Terms.Validators, build.MaxSeats)) {
		j.notChecked("that no other worker was available to replace %d runs that hit a limit", len(limited))
	}
}

// ranOut reports whether the farm used up the drawn workers while it tried to replace a run that hit a time or memory
// limit. If so, it notes in the report that the record cannot show why those workers were skipped. The argument `last`
// is the last validator's position in the drawn order.
func (j *judge) ranOut(last int) bool {
	b := j.b
	if !j.has(build.RuleLimitedRunsSetAside) || b.Panelled || int(b.NextName) != len(b.Names) || last+4 >= len(b.Names) ||
		int64(j.ending.passed) > int64(b.Terms.Validators) {
		return false
	}
	limited, _, one := splitLimited(j.firstParties())
	waiting := slices.DeleteFunc(limited, func(a indexedAttempt) bool { return a.Seat == 0 && j.addedSeatForBuilder() })
	if len(waiting) == 0 || j.disputes(waiting) || !one && !slices.ContainsFunc(waiting, j.leftBehind) {
		return false
	}
	j.notChecked("that the last %d drawn workers were offline or short of stake at their turn, so that none was left for a panel", len(b.Names)-last-1)
	return true
}

// leftBehind reports whether the farm began to replace the runs that hit a time or memory limit, but stopped before it
// reached the given run. The farm replaces such runs in the order of their positions (seats), with the builder last. So
// the evidence is an earlier seat that got a new worker after the given run was assigned.
func (j *judge) leftBehind(run indexedAttempt) bool {
	return slices.ContainsFunc(j.attempts.seats, func(before indexedAttempt) bool {
		next := slices.IndexFunc(j.attempts.seats, func(a indexedAttempt) bool { return a.Seat == before.Seat && a.index > before.index })
		return before.State == build.AttemptLimited && next >= 0 && j.attempts.seats[next].index > run.index && (run.Seat == 0 || before.Seat < run.Seat)
	})
}
