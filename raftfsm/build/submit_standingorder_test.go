package build

import (
	"testing"

	"gavel/raftfsm/wire"
)

// An order is checked at the prices of its opening. After the admin had lowered the rate, most budgets were refused.
func TestOrderCoversTheBudgetOfALowerRate(t *testing.T) {
	farm := DefaultParams()
	opened := (&Pool{Name: "spot", Lane: LaneSpot}).Under(NewestRules)
	now := Prices{Set: true, AuctioneerFee: farm.AuctioneerFee, SpotRate: 18_000}.In(opened)
	terms := &Terms{Pool: "spot", TimeoutMillis: 600_000, Validators: 2, SamplePPM: 1, Size: Size{Millis: 3_001, CPUMillis: 1000}}
	terms.Reserve = now.Rate.Most(terms)
	terms.Budget = now.LeastBudget(&farm, terms)
	order := &StandingOrder{Pool: "spot", Validators: 2, SamplePPM: 1}
	if err := order.Covers(terms, &farm, opened, opened, new(Platforms), 18_000); err != nil {
		t.Error(err)
	}
	terms.Budget++
	if order.Covers(terms, &farm, opened, opened, new(Platforms), 18_000) == nil {
		t.Error("the order covers more than the least budget")
	}
}

func FuzzOrderCommands(f *testing.F) {
	order := StandingOrder{Name: "laptop", Pool: "spot", Validators: 2, SamplePPM: 1, Total: 5, Early: true, ID: fill(1), Spent: 3}
	for _, r := range []wire.Record{
		&order, &OpenOrder{Order: order, LifeMillis: 1}, &RevokeOrder{fill(1)}, &SubmitFor{fill(1), sampleTerms()},
		&Build{Terms: sampleTerms(), State: Queued, Rules: RulesAssured, Order: fill(1)},
	} {
		f.Add(wire.Encode(r))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		for _, r := range []wire.Record{&StandingOrder{}, &OpenOrder{}, &RevokeOrder{}, &SubmitFor{}, &Build{}} {
			roundTrip(t, raw, r)
		}
	})
}
