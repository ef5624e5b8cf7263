package build

import (
	"testing"

	"gavel/raftfsm/wire"
)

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
