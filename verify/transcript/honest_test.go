package transcript

import (
	"strings"
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// The last auction opens at 20.
func TestFirstAwardInTheMillisecondOfAnAuction(t *testing.T) {
	for name, c := range map[string]struct {
		awards     []int64
		first      int64
		deviations int
	}{
		"a successor, and then the auction's winner": {[]int64{10, 20, 30}, 30, 0},
		"a successor, and no winner":                 {[]int64{10, 20}, 10, 0},
		"the first of the auction before":            {[]int64{10, 20, 30}, 20, 0},
		"no successor":                               {[]int64{20, 30}, 30, 1},
		"an earlier award despite a winner":          {[]int64{10, 20, 30}, 10, 1},
		"the winner's successor":                     {[]int64{10, 20, 30, 40}, 40, 1},
	} {
		j := &judge{b: &build.Build{OpenedAt: 20, FirstAwardedAt: c.first}, report: new(Report)}
		for _, when := range c.awards {
			j.attempts.builders = append(j.attempts.builders, indexedAttempt{Attempt: &build.Attempt{AssignedAt: when}})
		}
		j.firstAward()
		if len(j.report.Deviations) != c.deviations {
			t.Errorf("%s: %v", name, j.report.Deviations)
		}
	}
}

func TestTwoFinesOfOneWorkerAreToldApart(t *testing.T) {
	j := &judge{t: new(build.Transcript), b: new(build.Build)}
	want := []movement{{purpose: "silence", from: [32]byte{1}, amount: 5}, {purpose: "silence", from: [32]byte{2}, amount: 5}, {purpose: "silence", from: [32]byte{2}, amount: 7}}
	for amount, index := range map[escrow.Credits]int{5: 1, 7: 2, 9: 1} {
		if got := j.closestFine(want, &build.Transfer{ID: j.transferID(want[1]), From: want[1].from, Amount: amount}); got != index {
			t.Errorf("a fine of %d is taken for number %d, want %d", amount, got, index)
		}
	}
}

// Each attempt is a seat and a result. T is a run that hit a limit, and t one that was set aside for it.
func TestNamesRunOutOnlyWhereASeatWasToPassOn(t *testing.T) {
	for attempts, want := range map[string]bool{
		"0a 1a 2T":          true,
		"0T 1a 2a":          true,
		"0a 1t 2T 1b":       true,
		"0T 1t 2a 1b":       true,
		"0a 1a 2a":          false,
		"0a 1b 2T":          false,
		"0a 1t 2t 1b 2T":    false,
		"0T 1a 2a 3a":       false,
		"0a 1a 2t 2t 2t 2T": false,
	} {
		b := &build.Build{Rules: build.RulesAssured, Names: make([]build.Candidate, 20), NextName: 20}
		b.Terms.Validators = 2
		j := &judge{t: new(build.Transcript), b: b, report: new(Report)}
		var all []indexedAttempt
		for i, word := range strings.Fields(attempts) {
			a := &build.Attempt{Round: build.RoundFirst, Seat: uint32(word[0] - '0'), State: build.AttemptOpened}
			a.Opening.Summary.Status, a.Opening.Summary.ExitCode = build.StatusExited, uint32(word[1])
			if word[1] == 't' || word[1] == 'T' {
				a.Opening.Summary.Status = build.StatusTimeout
			}
			if word[1] == 't' {
				a.State = build.AttemptLimited
				j.ending.passed++
			}
			all = append(all, indexedAttempt{a, i})
		}
		j.attempts.winner, j.attempts.seats = &all[0], all[1:]
		if got := j.ranOut(len(all) - 2); got != want {
			t.Errorf("%s: %t, want %t", attempts, got, want)
		}
	}
}
