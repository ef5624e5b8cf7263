package client

import (
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/sizing"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

func TestASubmissionWaitsOnlyIfAbsentWorkersCanHelp(t *testing.T) {
	here, absent := &gavelv1.Worker{Pool: "house"}, &gavelv1.Worker{Pool: "house", Absent: true}
	for what, c := range map[string]struct {
		workers []*gavelv1.Worker
		want    bool
	}{
		"the third is absent":       {[]*gavelv1.Worker{here, here, absent}, true},
		"all are absent":            {[]*gavelv1.Worker{absent, absent, absent}, true},
		"too few even with it":      {[]*gavelv1.Worker{here, absent}, false},
		"nobody is absent":          {[]*gavelv1.Worker{here, here, here}, false},
		"the third is drained":      {[]*gavelv1.Worker{here, here, {Pool: "house", Absent: true, Draining: true}}, false},
		"the third has another job": {[]*gavelv1.Worker{here, here, {Pool: "other", Absent: true}}, false},
	} {
		if got := awaitsAbsent(c.workers, &gavelv1.Pool{Name: "house"}, &build.Terms{Validators: 2}); got != c.want {
			t.Errorf("%s: %t", what, got)
		}
	}
}

func TestABudgetLimitsAllTriesTogether(t *testing.T) {
	info := &gavelv1.InfoResponse{Pools: []*gavelv1.Pool{{Name: "spot", Lane: build.LaneSpot.String()}}, AuctioneerFee: 100_000, ValidatorFee: 1_000_000}
	terms := build.Terms{Pool: "spot", Reserve: 10 * escrow.One, Validators: 2, SamplePPM: 1_000_000}
	least := sizing.Rules(info.Pools[0]).LeastBudget(sizing.Params(info), &terms)
	const cost = 2 * escrow.One
	for budget, want := range map[escrow.Credits]escrow.Credits{least: least, least + 5*escrow.One: least + 5*escrow.One - cost} {
		terms.Budget = budget
		b := &gavelv1.Build{Terms: wire.Encode(&terms), RequesterName: "ann", Transfers: []*gavelv1.Transfer{{From: "ann", Amount: int64(cost)}}}
		if next, _, err := termsAgain(b, info); err != nil || next.Budget != want {
			t.Errorf("after a budget of %s the terms are %+v (%v), want a budget of %s", budget, next, err, want)
		}
	}
}
