package transcript

import (
	"testing"

	"gavel/raftfsm/build"
)

func TestSuspendedSitsOnlyAloneAndAtATie(t *testing.T) {
	for name, c := range map[string]struct {
		parties    []uint32 // exit codes, which their rechecks repeat
		panel      int
		deviations int
	}{"alone": {[]uint32{0, 1}, 1, 0}, "with another": {[]uint32{0, 1}, 2, 1}, "without a tie": {[]uint32{0, 1, 1}, 1, 1}} {
		suspended := build.ID{9}
		b := &build.Build{Rules: build.RulesAssured, Eligible: []build.Candidate{{Worker: suspended}}, Suspended: []build.ID{suspended}}
		b.Terms.Validators = uint32(len(c.parties) - 1)
		j := &judge{b: b, house: true, report: new(Report)}
		var first []indexedAttempt
		for seat, code := range c.parties {
			a := &build.Attempt{Worker: build.ID{byte(seat)}, Round: build.RoundFirst, Seat: uint32(seat), State: build.AttemptOpened}
			a.Opening.Summary.Status, a.Opening.Summary.ExitCode = build.StatusExited, code
			first = append(first, indexedAttempt{Attempt: a})
		}
		j.attempts.winner, j.attempts.seats, j.attempts.rechecks = &first[0], first[1:], first
		j.attempts.panel = []indexedAttempt{{Attempt: &build.Attempt{Worker: suspended}}, {Attempt: &build.Attempt{Worker: build.ID{8}}}}[:c.panel]
		j.checkSuspended()
		if len(j.report.Deviations) != c.deviations {
			t.Errorf("%s: %v", name, j.report.Deviations)
		}
	}
}
