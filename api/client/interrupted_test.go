package client

import (
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/sizing"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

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
