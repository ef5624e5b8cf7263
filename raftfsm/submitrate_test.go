package raftfsm

import (
	"encoding/binary"
	"testing"

	"gavel/raftfsm/build"
)

// The table of requests once capped the farm at 218 submits a second. Here one account submits 2,000 a second of
// farm time, for longer than a build takes. The table already holds what that rate leaves while commands are valid.
func TestNoConstantCapsTheFarm(t *testing.T) {
	const (
		rate         = 2000
		perEntry     = 500
		validSeconds = 300 // of a client's command
		buildSeconds = 5   // as in docs/guides/operating/MACHINES.md
	)
	for rules, want := range map[build.Rules]int{build.RulesGuarded: 0, build.NewestRules: (buildSeconds + 1) * rate} {
		f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, replicas: 1, under: rules})
		table, earlier := &f.state().requests, &request{Sender: build.AccountID(f.requesters[0])}
		for i := range uint64(validSeconds * rate) {
			var key ID
			binary.BigEndian.PutUint64(key[:], i)
			table.byKey[key] = earlier
		}
		table.bySender[earlier.Sender] += validSeconds * rate

		taken, refusal := 0, build.Outcome{}
		for range (buildSeconds + 1) * rate / perEntry {
			var entry []build.Command
			for range perEntry {
				entry = append(entry, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: f.terms(build.LaneHouse)}))
			}
			for _, out := range f.send(entry...) {
				if out.Code == build.Done {
					taken++
				} else {
					refusal = out
				}
			}
			f.tick(1000 * perEntry / rate)
		}
		if taken != want {
			t.Errorf("rules %d take %d builds, want %d: %v", rules, taken, want, refusal)
		}
	}
}
