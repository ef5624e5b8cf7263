package assurance

import (
	"errors"
	"math/bits"
	"strings"
	"testing"
)

// naivePPM tries every set of places that c accomplices can have among n parties.
func naivePPM(n, c, drawn, least int) int {
	all, enough := 0, 0
	for places := range uint(1) << n {
		if bits.OnesCount(places) != c {
			continue
		}
		all++
		if bits.OnesCount(places&(1<<drawn-1)) >= least {
			enough++
		}
	}
	return (enough*ppm + all - 1) / all
}

func TestOddsAreThoseOfCounting(t *testing.T) {
	for n := 1; n <= 11; n++ {
		for c := 0; c <= n; c++ {
			for drawn := 1; drawn <= n; drawn++ {
				for least := 1; least <= drawn; least++ {
					d := Draw{Others: n, Accomplices: c, Asked: drawn}
					if got, want := d.OddsPPM(least), naivePPM(n, c, drawn, least); got != want {
						t.Fatalf("%+v, %d confirmations: %d ppm, want %d", d, least, got, want)
					}
				}
			}
		}
	}
}

func TestValidatorsThatAClassNeeds(t *testing.T) {
	for _, c := range []struct {
		parties, class, ordered, want int // want is 0 if no number is enough
	}{
		{3, 3, 2, 2}, {4, 2, 1, 1}, {8, 3, 2, 2}, {9, 3, 2, 0}, {12, 3, 2, 0}, {12, 4, 2, 3}, {12, 5, 2, 3}, {12, 6, 2, 2},
		{12, 12, 1, 1}, {12, 11, 1, 2}, {100, 76, 2, 2}, {100, 75, 2, 3}, {100, 50, 2, 4}, {100, 25, 2, 0},
	} {
		d := NewDraw(c.parties, c.ordered, 250_000, 100_000)
		d.Others = c.class - 1
		if n, ok := d.Validators(32); ok != (c.want > 0) || n != max(c.want, c.ordered) {
			t.Errorf("%+v: %d validators, enough: %v", c, n, ok)
		}
	}
}

func TestOnlyStrictOrdersRefuseANarrowedDraw(t *testing.T) {
	for _, c := range []struct {
		what                                            string
		parties, others, asked, answered, confirmations int
		older                                           bool
		says                                            string // "" if the result passes
	}{
		{"the whole pool", 12, 11, 2, 2, 2, false, ""},
		{"a split vote in the whole pool", 12, 11, 2, 2, 1, false, ""},
		{"a class of six", 12, 5, 2, 2, 2, false, ""},
		{"a class of five", 12, 4, 2, 2, 2, false, "from 5 of the pool's 12"},
		{"a class of three", 12, 2, 2, 2, 2, false, "from 3 of the pool's 12"},
		{"a majority in a class of four", 12, 3, 3, 3, 2, false, "from 4 of the pool's 12"},
		{"one gave up", 12, 11, 3, 2, 2, false, ""},
		{"two gave up", 12, 11, 4, 2, 2, false, "passed over 2 that gave no result"},
		{"more validators than accomplices", 12, 11, 11, 3, 3, false, ""},
		{"an older class of three", 12, 2, 2, 2, 2, true, "from 3 of the pool's 12"},
		{"an older class of four", 12, 3, 2, 2, 2, true, ""},
		{"an older pool of two", 2, 1, 1, 1, 1, true, ""},
	} {
		a := Assurance{Verdict: Reproduced, Validators: 2, Confirmations: c.confirmations, Draw: NewDraw(c.parties, 2, 250_000, 100_000)}
		a.Draw.Others = c.others
		a.Draw.Asked = c.asked
		a.Draw.Answered = c.answered
		a.Draw.Older = c.older
		for _, o := range []Order{Strict(), Confirmed()} {
			if err := a.Meets(o); c.says == "" && err != nil || c.says != "" && (!errors.Is(err, ErrNarrowed) || !strings.Contains(err.Error(), c.says)) {
				t.Errorf("%s: %v, want %q", c.what, err, c.says)
			}
		}
		if err := a.Meets(Order{Validators: 2}); err != nil {
			t.Errorf("%s: the requester does not get the result: %v", c.what, err)
		}
	}
}
