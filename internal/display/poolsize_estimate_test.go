package display

import (
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

func TestTheEstimateWarnsOfTheLastWorkerOfANeededDomain(t *testing.T) {
	worker := func(name, operator string) *gavelv1.Worker {
		return &gavelv1.Worker{Id: []byte(name), Pool: "p", Operator: operator, Machine: name, Platforms: []string{build.PlatformHost}}
	}
	all := []*gavelv1.Worker{worker("alone", "ann"), worker("twin", "bob"), worker("other twin", "bob"), worker("drained", "ann")}
	all[3].Draining = true
	priced := func(name, shares string, domains uint32) *gavelv1.Pool {
		return &gavelv1.Pool{Name: name, Shares: shares, Lane: build.LaneRate.String(), Domain: build.DomainOperator.String(), Domains: domains}
	}
	private := func(domains uint32) *gavelv1.Pool {
		return &gavelv1.Pool{Name: "p", Lane: build.LaneHouse.String(), Domain: build.DomainMachine.String(), Domains: domains}
	}
	for _, c := range []struct {
		pool   *gavelv1.Pool
		worker string
		warns  bool
	}{
		{priced("p", "", 6), "alone", true}, {priced("p", "", 7), "alone", false}, {priced("p", "", 6), "twin", false}, {priced("p", "", 6), "drained", false},
		{priced("q", "p", 6), "alone", true}, {priced("q", "", 6), "alone", false}, {private(3), "twin", true}, {private(4), "twin", false},
	} {
		if got := EstimateLoss(c.pool, all, []byte(c.worker)); (got != "") != c.warns {
			t.Errorf("%v without %s: %q", c.pool, c.worker, got)
		}
	}
}
