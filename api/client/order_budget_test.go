package client

import (
	"testing"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// spotDraft returns the draft of a build in a spot pool with flat fees. An expected time of 0 is a first build.
func spotDraft(t *testing.T, expected time.Duration, maxPrice *escrow.Credits) *draft {
	t.Helper()
	o, err := NewOrder(t.TempDir(), []string{"true"})
	if err != nil {
		t.Fatal(err)
	}
	o.ExpectTime, o.MaxPrice = expected, maxPrice
	rules := &build.Pool{Name: "default", Lane: build.LaneSpot}
	d := &draft{
		order: o, rules: rules, pool: &gavelv1.Pool{Name: rules.Name, Lane: rules.Lane.String(), Rules: wire.Encode(rules), SpotRate: int64(build.DefaultSpotRate)},
		info:     &gavelv1.InfoResponse{Rules: uint32(build.RulesPaid), AuctioneerFee: 100_000, ValidatorFee: 1_000_000, UploadFee: 1_000_000},
		estimate: o.request().EstimateOr(buildsize.Estimate{Millis: firstGuess.Milliseconds(), Guess: true}),
	}
	if d.terms, err = o.request().InPool(d.info, d.pool, d.estimate); err != nil {
		t.Fatal(err)
	}
	return d
}

func TestDefaultBudgetCoversTheValidatorsTime(t *testing.T) {
	for expected, want := range map[time.Duration]escrow.Credits{0: 21_100_000, time.Second: 21_100_000, 2 * time.Minute: 29_300_000, 9 * time.Minute: 34_100_000} {
		if got := spotDraft(t, expected, nil).terms.Budget; got != want {
			t.Errorf("a build of %v has a budget of %v, want %v", expected, got, want)
		}
	}
}

// A balance that was enough for a short build still starts a long one.
func TestBudgetShrinksToTheBalanceBeforeThePriceDoes(t *testing.T) {
	const credit = escrow.One
	for _, c := range []struct {
		maxPrice               *escrow.Credits
		balance, budget, price escrow.Credits // a budget of 0: nothing fits
	}{
		{nil, 25 * credit, 25 * credit, 10 * credit},
		{nil, 15 * credit, 15 * credit, 3_900_000},
		{new(12 * credit), 25 * credit, 25 * credit, 12 * credit},
		{new(12 * credit), 15 * credit, 0, 0},
	} {
		d := spotDraft(t, 9*time.Minute, c.maxPrice)
		fits := new(Farm).fitToBalance(d, c.balance)
		if fits != (c.budget > 0) || fits && (d.terms.Budget != c.budget || d.terms.Reserve != c.price) {
			t.Errorf("with %v credits: fits %v, budget %v, maximum price %v", c.balance, fits, d.terms.Budget, d.terms.Reserve)
		}
	}
}
