package raftfsm

import (
	"testing"

	"gavel/raftfsm/build"
)

// dated is an honest run of a shift whose row 1 has the date. The day ends after the builder's first run.
func dated(a *build.Attempt, l Lease) string {
	if l.Builder || a.Seat == 0 && l.Rows.Keeps(1) {
		return "aaa"
	}
	return "aba"
}

// Nobody disputes a row with the only party that has a result. If it kept its rows, it would seem to repeat them.
func TestTheOnlyVoterRunsAllRowsAgain(t *testing.T) {
	for lane, validators := range map[build.Lane]int{build.LaneHouse: 1, build.LaneSpot: 2} {
		f := rowsFarm(t, lane, 12, 3)
		id := f.submitRows(lane, validators)
		f.runRows(id, func(a *build.Attempt, l Lease) string {
			if a.Round != build.RoundPanel && a.Seat > 0 {
				return "T"
			}
			return dated(a, l)
		})
		b := f.build(id)
		if points, _ := f.state().PenaltyPoints(b.Builder().Worker); b.Verdict != build.Judged || b.Builder().Slashed || points > 3 {
			t.Errorf("%v: %v; the builder is slashed: %v, and has %d points", lane, b.Verdict, b.Builder().Slashed, points)
		}
	}
}

// A requester knows the rows of its direct answers. Its validator claims their digests, so no row is run again.
func TestFalseRowDigestsSuspendNoHonestBuilder(t *testing.T) {
	f := houseFarm(t, 0, 6)
	for range 3 {
		terms := f.namedTerms(0)
		terms.Validators = 1
		id := f.submit(0, terms)
		f.runRows(id, func(a *build.Attempt, l Lease) string {
			if a.Round != build.RoundPanel && a.Seat > 0 {
				return "aba/aaa"
			}
			return dated(a, l)
		})
		if b := f.build(id); b.Verdict != build.Judged {
			t.Fatalf("%v: %s", b.Verdict, b.Reason)
		}
	}
	f.wantRecord(9, 3)
}
