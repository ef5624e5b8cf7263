package display

import (
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

func TestMachineOfAnotherArchitectureIsToldItsPool(t *testing.T) {
	const create = "gavel pool create arm64 --lane house --own --class linux/arm64 --domain machine"
	rules := wire.Encode(&build.Pool{Name: "house", Lane: build.LaneHouse, Domain: build.DomainMachine})
	house := func(domains uint32) *gavelv1.Pool {
		return &gavelv1.Pool{Name: "house", Lane: "house", Rules: rules, KindDomains: map[string]uint32{"linux/amd64": domains, "big": 9, "linux/amd64/big": 9}}
	}
	arm := &gavelv1.Pool{Name: "pi", Lane: "house", Class: "linux/arm64"}
	for name, c := range map[string]struct {
		rules   build.Rules
		pools   []*gavelv1.Pool
		says    string
		refused bool
	}{
		"a pool that works":  {build.NewestRules, []*gavelv1.Pool{house(3)}, create, true},
		"one early worker":   {build.NewestRules, []*gavelv1.Pool{house(1)}, create, false},
		"older rules":        {build.RulesFair, []*gavelv1.Pool{house(3)}, create, false},
		"its pool exists":    {build.NewestRules, []*gavelv1.Pool{house(3), arm}, "types:\n  gavel cluster invite --worker --operator acme --pool pi", true},
		"a pool without any": {build.NewestRules, []*gavelv1.Pool{house(0)}, "", false},
	} {
		advice, refused := Misfit(&gavelv1.InfoResponse{Rules: uint32(c.rules), Pools: c.pools}, "house", "acme", "linux/arm64")
		if !strings.Contains(advice, c.says) || (advice == "") != (c.says == "") || refused != c.refused {
			t.Errorf("%s: refused: %t, with the advice %q", name, refused, advice)
		}
	}
	info := &gavelv1.InfoResponse{Pools: []*gavelv1.Pool{house(3), arm}}
	if first, other := Processor(info, ""), Processor(info, "pi"); first != "amd64" || other != "arm64" {
		t.Errorf("the pools have the processors %q and %q", first, other)
	}
}
