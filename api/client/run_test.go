package client

import (
	"cmp"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

func TestABudgetLimitsAllTriesTogether(t *testing.T) {
	info := &gavelv1.InfoResponse{Pools: []*gavelv1.Pool{{Name: "spot", Lane: build.LaneSpot.String()}}, AuctioneerFee: 100_000, ValidatorFee: 1_000_000}
	terms := build.Terms{Pool: "spot", Reserve: 10 * escrow.One, Validators: 2, SamplePPM: 1_000_000}
	least := buildsize.Rules(info.Pools[0]).LeastBudget(buildsize.Params(info), &terms)
	const cost = 2 * escrow.One
	for budget, want := range map[escrow.Credits]escrow.Credits{least: least, least + 5*escrow.One: least + 5*escrow.One - cost} {
		terms.Budget = budget
		b := &gavelv1.Build{Pool: "spot", Terms: wire.Encode(&terms), RequesterName: "ann", Transfers: []*gavelv1.Transfer{{From: "ann", Amount: int64(cost)}}}
		if next, err := newNextTry(b, info); err != nil || next.terms.Budget != want {
			t.Errorf("after a budget of %s the terms are %+v (%v), want a budget of %s", budget, next, err, want)
		}
	}
}

func TestAnInterruptedBuildGetsThreeFurtherTries(t *testing.T) {
	b, counted := &gavelv1.Build{Interrupted: true}, tries{live: true}
	for i, want := range []retryReason{againInterrupted, againInterrupted, againInterrupted, notAgain} {
		if got := counted.next(b, NewReport(b), true); got != want {
			t.Errorf("after try %d the decision is %d, want %d", i+1, got, want)
		}
	}
}

func TestWhetherABuildRunsAgain(t *testing.T) {
	silent, plain, warm := &gavelv1.Build{Interrupted: true}, &Order{}, &Order{Warm: []string{"/tmp/c"}}
	stopped, contradicted, poisoned := Report{Status: buildsize.Stopped}, Report{Contradicted: true}, Report{Poisoned: []string{"w"}}
	for name, c := range map[string]struct {
		tries   tries
		build   *gavelv1.Build
		report  Report
		foreign bool
		want    retryReason
	}{
		"verified":                       {tries: tries{order: warm, live: true}},
		"stopped":                        {report: stopped, want: againStopped},
		"stopped, of another account":    {report: stopped, foreign: true},
		"stopped, of a token":            {report: stopped, build: &gavelv1.Build{Order: []byte{1}}},
		"interrupted before the call":    {build: silent},
		"interrupted, with a budget":     {tries: tries{order: &Order{Budget: new(escrow.One)}, live: true}, build: silent, want: againInterrupted},
		"contradicted":                   {tries: tries{order: plain}, report: contradicted, want: againContradicted},
		"contradicted, the third time":   {tries: tries{order: plain, placements: 2}, report: contradicted, want: againContradicted},
		"contradicted, the fourth time":  {tries: tries{order: plain, placements: 3}, report: contradicted},
		"contradicted, with a budget":    {tries: tries{order: &Order{Budget: new(escrow.One)}}, report: contradicted},
		"contradicted, without an order": {report: contradicted},
		"poisoned":                       {tries: tries{order: warm}, report: poisoned, want: againCold},
		"poisoned, already cold":         {tries: tries{order: plain}, report: poisoned},
	} {
		if got := c.tries.next(cmp.Or(c.build, &gavelv1.Build{}), &c.report, !c.foreign); got != c.want {
			t.Errorf("%s: the decision is %d, want %d", name, got, c.want)
		}
	}
}
