package build

import (
	"slices"
	"testing"
)

// A worker whose lodged recheck does not match is slashed, although its first result
// may be the one that the panel confirms. It is not asked to deliver that result. Its
// statement still counts as evidence, and its class as one on which the result comes
// out (PROTOCOL 9.3 and 12.3).
func TestWhoHasTheDeliveredResult(t *testing.T) {
	right, wrong := Summary{Status: StatusExited}, Summary{Status: StatusExited, ExitCode: 1}
	of := func(round Round, seat uint32, class string, state AttemptState, s Summary, slashed bool) Attempt {
		return Attempt{Round: round, Seat: seat, Class: class, State: state, Opening: Opening{Summary: s}, Slashed: slashed}
	}
	b := Build{
		Terms: Terms{Validators: 2}, PanelSeats: 3, Delivers: true, Delivered: right.Digest(),
		Attempts: []Attempt{
			of(RoundFirst, 0, "slashed", AttemptOpened, right, true),
			of(RoundFirst, 2, "second seat", AttemptOpened, right, false),
			of(RoundFirst, 1, "first seat", AttemptOpened, right, false),
			of(RoundFirst, 1, "silent", AttemptSilent, right, false),
			of(RoundRecheck, 1, "recheck", AttemptOpened, right, false),
			of(RoundPanel, 1, "wrong", AttemptOpened, wrong, true),
			of(RoundPanel, 3, "panel", AttemptOpened, right, false),
		},
	}
	if got, want := b.holders(), []int{2, 1, 6}; !slices.Equal(got, want) {
		t.Errorf("%v are asked for the result, want %v", got, want)
	}
	if got, want := b.Agreeing(), []int{0, 1, 2, 6}; !slices.Equal(got, want) {
		t.Errorf("the statements of %v are due, want %v", got, want)
	}
	claim := (&Transcript{Build: b}).Claim()
	if want := []string{"first seat", "panel", "recheck", "second seat", "slashed"}; !slices.Equal(claim.Classes, want) {
		t.Errorf("the result came out on %q, want %q", claim.Classes, want)
	}
	b.Delivers = false // nobody delivered it, but Has still knows who had it
	if !b.Has(&b.Attempts[0]) || b.Has(&b.Attempts[5]) || b.Agreeing() != nil || len((&Transcript{Build: b}).Claim().Classes) != 0 {
		t.Error("a result that nobody delivered has statements, or Has does not know who had it")
	}
}
