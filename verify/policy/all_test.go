package policy_test

import (
	"fmt"
	"strings"
	"testing"

	"gavel/verify/policy"
)

func all(t *testing.T, rules ...string) (*policy.Policy, error) {
	var each []*policy.Policy
	for _, text := range rules {
		p, err := policy.Parse([]byte(`{"type": "gavel.policy/v1", ` + text + `}`))
		if err != nil {
			t.Fatal(err)
		}
		each = append(each, p)
	}
	return policy.All(each...)
}

// Of two --policy flags the first was dropped in silence.
func TestEachOfSeveralPoliciesCounts(t *testing.T) {
	one, two := strings.Repeat("01", 32), strings.Repeat("02", 32)
	sum := [32]byte([]byte(strings.Repeat("\x01", 32)))
	p, _ := all(t, `"min_operators": 2, "tool_inputs": ["a/*"]`, `"images": ["host"], "min_operators": 2, "clusters": ["`+one+`"], "tool_inputs": ["sha256:`+one+`"]`)
	var broken []string
	for _, v := range p.Check(&policy.Evidence{}) {
		broken = append(broken, v.Rule)
	}
	if got := fmt.Sprint(broken); got != "[min_operators clusters images]" || !p.NamesFarm() {
		t.Errorf("the broken rules are %s", got)
	}
	pins := func(path string) bool { pinned, _ := p.Pins(path, sum); return pinned }
	if !p.AllowsToolInput("a/x", sum) || p.AllowsToolInput("b/x", sum) || p.AllowsToolInput("a/x", [32]byte{}) || !pins("a/x") || pins("b/x") {
		t.Error("an input must be allowed by all policies")
	}

	workflow := func(path string) string {
		return `"release_repository": "https://example.org/app", "release_ref": "refs/tags/v*", "release_workflow": "` + path + `"`
	}
	p, _ = all(t, `"release_farms": ["`+one+`"]`, `"release_farms": ["`+two+`", "`+one+`"], `+workflow("r.yml"))
	if len(p.ReleaseFarms) != 2 || p.Workflow == nil {
		t.Errorf("got %+v", p)
	}
	p.ReleaseFarms, p.Workflow = nil, nil
	if len(p.Check(&policy.Evidence{})) > 0 { // as the check of a release does
		t.Error(p.Check(&policy.Evidence{}))
	}
	for _, pair := range [][]string{{workflow("a.yml"), workflow("b.yml")}, {`"release_farms": ["` + one + `"]`, `"release_farms": ["` + one + "/" + two + `"]`}} {
		if _, err := all(t, pair...); err == nil {
			t.Errorf("%s contradict each other", pair)
		}
	}
}
