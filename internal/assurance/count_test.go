package assurance

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
)

func TestACountNamesMachinesAndOperators(t *testing.T) {
	for want, vouchers := range map[string][]Voucher{
		"3 machines of 1 operator":                    {{Party: "a", Operator: "x", Host: 1}, {Party: "b", Operator: "x", Host: 2}, {Party: "c", Operator: "x", Host: 3}},
		"2 machines of 2 operators (all on one host)": {{Party: "a", Operator: "x", Host: 1}, {Party: "b", Operator: "y", Host: 1, Pretended: true}},
		"2 machines of 1 operator (not counting 1 more worker on the same computer)": {
			{Party: "a", Operator: "x", Host: 1}, {Party: "b", Operator: "y", Host: 1}, {Party: "c", Operator: "x", Host: 2},
		},
		"2 machines of 1 operator": {{Party: "a", Operator: "x", Host: 1}, {Party: "b", Operator: "x"}, {Party: "b", Operator: "x", Warm: true}},
		"1 machine of 1 operator (not counting 2 warm runs; not counting 1 revoked key)": {
			{Party: "a", Operator: "x", Warm: true}, {Party: "b", Operator: "y"}, {Party: "c", Operator: "z", Revoked: true}, {Party: "d", Operator: "z", Warm: true},
		},
		"no machine (not counting 1 warm run)": {{Party: "a", Warm: true}},
	} {
		if got := CountOf(vouchers).String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestACountOfZeroSaysThatNobodyVouches(t *testing.T) {
	for want, c := range map[string]*Count{
		"1 machine of 1 operator in this build":                                     {Machines: 1, Operators: 1},
		"no machine vouches for the result of this build":                           {},
		"no machine (not counting 1 warm run) vouches for the result of this build": {Warm: 1},
	} {
		if got := CountIn(c, "this build"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// A count that meets a demand of N must hold a sound run of some party outside of any N parties.
func TestSoManyLiarsNeverMeetTheDemand(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		liars := random.IntN(4)
		var vouchers []Voucher
		sound := map[string]bool{}
		for range random.IntN(9) {
			v := Voucher{Party: fmt.Sprint(random.IntN(6)), Warm: random.IntN(4) == 0, Revoked: random.IntN(6) == 0}
			vouchers = append(vouchers, v)
			if !v.Warm && !v.Revoked {
				sound[v.Party] = true
			}
		}
		is := Assurance{Verdict: Reproduced, Confirmations: 8, Count: CountOf(vouchers)}
		err := is.Meets(Strict().Counting(liars))
		if want := liars == 0 || len(sound) > liars; (err == nil) != want || err != nil && !errors.Is(err, ErrTooFew) {
			t.Fatalf("%+v with a demand of %d: %v", vouchers, liars, err)
		}
	}
}

func TestTheWeakestCountPromisesNoMoreThanAnyStep(t *testing.T) {
	a, b := &Count{Machines: 3, Operators: 3, Warm: 1}, &Count{Machines: 4, Operators: 1, Hosts: 2}
	want := Count{Machines: 3, Operators: 1, Hosts: 2, Warm: 1}
	if *Weakest(a, b) != want || *Weakest(b, a) != want || Weakest(nil, a) != a || Weakest(nil, nil) != nil {
		t.Errorf("got %v and %v, want %v", Weakest(a, b), Weakest(b, a), want)
	}
}
