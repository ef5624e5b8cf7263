package policy

import (
	"slices"
	"testing"
)

func TestColdCountsNoWarmParty(t *testing.T) {
	p, err := Parse([]byte(`{"type": "gavel.policy/v1", "cold": true, "min_validators": 1}`))
	if err != nil {
		t.Fatal(err)
	}
	for warm, want := range [][]string{nil, nil, {"min_validators"}, {"cold", "min_validators"}} {
		e := &Evidence{Summarised: true, Verdict: "agreed", Warm: map[Party]bool{}}
		for i, name := range []string{"a", "b", "c"} {
			party := Party{Domain: name, Operator: name}
			e.Agreed, e.Warm[party] = append(e.Agreed, party), i < warm
		}
		var broken []string
		for _, v := range p.Check(e) {
			broken = append(broken, v.Rule)
		}
		if !slices.Equal(broken, want) {
			t.Errorf("%d of 3 warm: %q are broken, want %q", warm, broken, want)
		}
	}
}
