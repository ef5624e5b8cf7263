package assurance

import (
	"errors"
	"math/rand/v2"
	"testing"
)

func TestMeets(t *testing.T) {
	agreed := Assurance{Verdict: Reproduced, Validators: 2, Confirmations: 2, Pool: "mine", Tools: []string{"a", "b"}}
	with := func(change func(*Assurance)) Assurance {
		a := agreed
		change(&a)
		return a
	}
	unsampled := Assurance{Verdict: Unsampled}
	varies := Assurance{Verdict: NotReproducible, Validators: 2, Contradictions: 1}
	for name, c := range map[string]struct {
		a    Assurance
		o    Order
		want error
	}{
		"agreed":                          {agreed, Order{Validators: 2, Confirmations: 2, Succeeded: true, Pool: "mine", Tools: []string{"b"}}, nil},
		"nothing is known":                {Assurance{}, Order{}, ErrNoVerdict},
		"an early answer":                 {Assurance{}, Order{Provisional: true, Validators: 2}, nil},
		"an early answer, strictly":       {Assurance{}, Order{Provisional: true, Confirmations: 1}, ErrTooFew},
		"no result":                       {Assurance{Verdict: Undecided}, Order{Provisional: true}, ErrNoVerdict},
		"a verdict of a later release":    {with(func(a *Assurance) { a.Verdict = Reproduced + 1 }), Order{}, ErrNoVerdict},
		"withdrawn":                       {with(func(a *Assurance) { a.Withdrawn = true }), Order{}, ErrWithdrawn},
		"two against one":                 {Assurance{Verdict: NotReproducible, Contradictions: 2}, Order{}, ErrContradicted},
		"two against two":                 {Assurance{Verdict: NotReproducible, Confirmations: 1, Contradictions: 2}, Order{}, ErrContradicted},
		"two against three":               {with(func(a *Assurance) { a.Contradictions = 2 }), Order{}, nil},
		"all differ":                      {varies, Order{Validators: 2}, nil},
		"all differ, strictly":            {varies, Strict(), ErrNotReproducible},
		"unsampled, at 5 %":               {unsampled, Order{}, nil},
		"unsampled, at 100 %":             {unsampled, Order{Validators: 1}, ErrNotRebuilt},
		"unsampled, strictly":             {unsampled, Strict(), ErrNotRebuilt},
		"more validators":                 {agreed, Order{Validators: 3}, ErrTooFew},
		"more confirmations":              {agreed, Order{Confirmations: 3}, ErrTooFew},
		"a failure":                       {with(func(a *Assurance) { a.Failed = true }), Order{Validators: 2}, nil},
		"a failure, strictly":             {with(func(a *Assurance) { a.Failed = true }), Strict(), ErrFailed},
		"another pool":                    {agreed, Order{Pool: "market"}, ErrPool},
		"other tools":                     {agreed, Order{Tools: []string{"c"}}, ErrTools},
		"other tools, and it has its own": {with(func(a *Assurance) { a.Image = "sha256:1" }), Order{Tools: []string{"c"}}, nil},
	} {
		if err := c.a.Meets(c.o); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

// Tally counts what asking each machine in turn counts.
func TestTallyAgainstANaiveCount(t *testing.T) {
	type machine struct {
		first, again          byte // again is 0 without a recheck
		limited, limitedAgain bool
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		machines := make([]machine, 1+rng.IntN(7))
		var runs []Run
		for i := range machines {
			m := machine{byte(1 + rng.IntN(3)), byte(rng.IntN(4)), rng.IntN(8) == 0, rng.IntN(8) == 0}
			machines[i], runs = m, append(runs, Run{Party: string(rune('a' + i)), Result: [32]byte{m.first}, Limited: m.limited})
			if m.again != 0 {
				runs = append(runs, Run{Party: string(rune('a' + i)), Result: [32]byte{m.again}, Recheck: true, Limited: m.limitedAgain})
			}
		}
		rng.Shuffle(len(runs), func(i, j int) { runs[i], runs[j] = runs[j], runs[i] })
		var have [4]int
		for _, m := range machines {
			if steady := m.again == 0 || m.limitedAgain || m.again == m.first; m.first == 1 || steady && !m.limited {
				have[m.first]++
			}
		}
		if confirm, contradict := Tally([32]byte{1}, runs); confirm != max(0, have[1]-1) || contradict != max(have[2], have[3]) {
			t.Fatalf("%+v: %d confirm and %d contradict", machines, confirm, contradict)
		}
	}
}
