package scenarios

import (
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

// An account could submit 13.6 builds a second, and all together 218.
func TestTableOfRequestsIsLargerUnderRules9(t *testing.T) {
	for rules, want := range map[build.Rules]build.Code{build.RulesGuarded: build.CodeBusy, build.RulesAssured: build.Done} {
		f := newFarm(t, farmOptions{lane: build.LaneSpot, replicas: 1, drop: credit, under: rules})
		mint := func() build.Command {
			return f.command(f.admin, build.TypeMint, &build.Money{Account: build.AccountID(f.requesters[0]), Amount: 1})
		}
		for range maxRequestsEach / build.MaxBatch {
			var batch []build.Command
			for range build.MaxBatch {
				batch = append(batch, mint())
			}
			f.send(batch...)
		}
		if out := f.send(mint())[0]; out.Code != want {
			t.Errorf("rules %d: a sender's request after %d others ends with %v, want code %d", rules, maxRequestsEach, out, want)
		}
	}
}

func TestBuildsUnderWayAreBounded(t *testing.T) {
	for rules, maximum := range map[build.Rules]int{build.RulesGuarded: 16_384, build.RulesAssured: 32_768} {
		f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, replicas: 1, under: rules})
		f.probe().AddUncertified(maximum - 1)
		f.submit(0, f.terms(build.LaneHouse))
		f.snapshotRestore(0)
		f.refused(build.CodeBusy, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: f.terms(build.LaneHouse)}))
	}
}

// With 500 workers each settled build took 54 kB of the farm state, and of every snapshot.
func TestSettledBuildKeepsOnlyItsOwnWorkers(t *testing.T) {
	for rules, want := range map[build.Rules][2]int{build.RulesGuarded: {20, 19}, build.RulesAssured: {3, 0}} {
		f := twoKinds(t, rules)
		b, _ := f.playKinds(func(int) string { return "right" }) // the judge checks the draws of its transcript
		if got := [2]int{len(b.Eligible), len(b.Names)}; b.State != build.Settled || got != want {
			t.Errorf("rules %d: the %v build has %v eligible workers and names, want %v", rules, b.State, got, want)
		}
		for i := range b.Attempts {
			if a := &b.Attempts[i]; b.KindOf(a) != f.state().Kind(a.Worker) {
				t.Errorf("rules %d: attempt %d is of the kind %q", rules, i, b.KindOf(a))
			}
		}
		f.snapshotRestore(1) // which hashes all records anew
		f.same()
	}
}

// On a busy farm 32 other builds settled before a worker could upload its odd result.
func TestOddResultIsAskedForWhileOtherBuildsSettle(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 8, replicas: 1, retained: evidenceBuilds + 2})
	var odd ID
	play := func(wrongSeat uint32) {
		id := f.submit(0, f.terms(build.LaneHouse))
		f.duties()
		f.run(id, func(_ int, a *build.Attempt) (string, build.Status) {
			if a.Round != build.RoundPanel && a.Seat == wrongSeat {
				odd = a.Worker
				return "wrong", build.StatusExited
			}
			return "right", build.StatusExited
		})
		f.deliver(id)
	}
	const none = 99
	play(1)
	for range evidenceBuilds + 1 {
		play(none)
	}
	f.snapshotRestore(0)
	if len(f.state().Assignments(odd).Uploads) != 1 {
		t.Fatal("the odd result is not asked for")
	}
	play(none)
	if _, told := f.probe().Internals().Concerned[odd]; !told || len(f.state().Assignments(odd).Uploads) > 0 {
		t.Error("the build has left the farm state, and its worker is not told")
	}
}
