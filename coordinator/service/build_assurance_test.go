package service

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"gavel/internal/protocol/assurancepb"
	"gavel/raftfsm/build"
)

// Clients read from a view the assurance that coordinators read from the record.
func TestAViewHasTheAssuranceOfItsBuild(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	verdicts := []build.State{0, build.Agreed, build.Judged, build.NonDeterministic, build.EnvironmentDependent, build.Unsampled, build.Unverified, build.Failed}
	statuses := []build.Status{build.StatusExited, build.StatusExited, build.StatusTimeout, build.StatusOOM, build.StatusMissingOutput}
	contradicted := 0
	for range 2000 {
		b := &build.Build{Verdict: verdicts[rng.IntN(len(verdicts))], Terms: build.Terms{Pool: "p", Platform: []string{"host", "sha256:1"}[rng.IntN(2)], Validators: 2}}
		results := make([]build.Summary, 3)
		for i := range results {
			results[i] = build.Summary{Status: statuses[rng.IntN(len(statuses))], ExitCode: uint32(rng.IntN(2)), Content: build.ID{byte(i)}}
		}
		for i, round := range []build.Round{build.RoundFirst, build.RoundFirst, build.RoundFirst, build.RoundRecheck, build.RoundRecheck, build.RoundRecheck, build.RoundPanel} {
			a := build.Attempt{Worker: build.ID{byte(i % 3), byte(i / 6)}, Round: round, Seat: uint32(i % 3), State: build.AttemptOpened, Class: "linux/host-" + string(rune('a'+i%3))}
			a.Opening.Summary = results[rng.IntN(3)]
			if i == 0 || rng.IntN(4) > 0 {
				b.Attempts = append(b.Attempts, a)
			}
		}
		b.Delivers, b.Delivered = b.Verdict.Delivering(), b.Attempts[0].Result()
		if b.Verdict == build.Unsampled {
			b.Sampling = build.SampledOut
		}
		if rng.IntN(2) == 0 {
			b.Odds = build.Odds{Parties: 12, Accomplices: 2, AllowedPPM: 100_000, Others: 2 + rng.Uint32N(10), Seats: 2, Asked: 2}
		}
		v := view(b, phonebook{build.LaneHouse}, outsider)
		if got, want := assurancepb.Of(v), b.Assurance(); !reflect.DeepEqual(got, want) {
			t.Fatalf("the view has %+v, and the record %+v", got, want)
		}
		if assurancepb.Contradicted(v) != nil {
			contradicted++
		}
	}
	if contradicted == 0 {
		t.Error("no result was contradicted")
	}
}
