//go:build itest

package attack

import (
	"slices"
	"testing"

	testpart "gavel/internal/testkit/part"
	"gavel/raftfsm/build"
)

// A search must find no new way to break a bound under the newest rules. The search is always the same,
// and takes some four minutes of processor time for all lanes. What another one finds by chance is for make
// adversary, and must not stop a change that has nothing to do with it.
func TestNothingPaysUnderTheNewestRules(t *testing.T) {
	testpart.Long(t)
	t.Parallel()
	for _, lane := range LanesUnder(build.NewestRules) {
		t.Run(lane.String(), func(t *testing.T) { searchLane(t, lane) })
	}
}

func searchLane(t *testing.T, lane build.Lane) {
	t.Parallel()
	c := Campaign{Lanes: []build.Lane{lane}, Colluders: []int{3}, Workers: 13, Rules: build.NewestRules, Seed: 1, Trials: 4_096}
	err := c.Run(t.Context(), func(r Result) {
		for _, f := range r.Breaches {
			report, why := t.Logf, knownWeakness(r.Farm.Lane, &f)
			if why == "" {
				report, why = t.Errorf, "a new weakness"
			}
			excess, _ := f.Tally.Excess(f.Goal)
			report("%v, %v exceeded by %.3g: %q: %s", r.Farm.Lane, f.Goal, excess, f.Strategy, why)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

// knownWeakness names the weakness of the rules that a breach uses, "" if it is a new one.
func knownWeakness(lane build.Lane, f *Find) string {
	has, work := f.has, workloadOf(Farm{Lane: lane}, f.Strategy.scene())
	waits := slices.ContainsFunc(f.Strategy, func(m Move) bool {
		return m.Verb == Commit && (m.arg("after") == afterLate || m.arg("after") > work.millis)
	})
	misreports := slices.ContainsFunc(f.Strategy, func(m Move) bool {
		return m.Verb == Commit && m.arg("result") == AsHonest && (m.arg("after") != afterRun || m.arg("claims") > 0)
	})
	switch {
	case f.Goal == Forge:
	case f.Strategy.underpaid(Farm{Lane: lane}):
		return "a flat fee is below the cost of a run, so each seat is a loss"
	case has(verbWork, "known", knowsBytes) && has(Commit, "result", guessed, passedDigest):
		return "outputs that can be guessed need no run"
	case f.Goal == Profit && has(Commit, "result", passedBytes):
		return "accomplices share the outputs of one run"
	case lane == build.LaneRate && f.Goal == Profit && misreports && !has(Commit, "worker", 1, 2, 3):
		return "a ring is paid for the times that its members report"
	case lane == build.LaneRate && f.Goal != Profit && misreports:
		return "false times move the pay of the other parties"
	case has(Terms, "declares", 10) && (has(Market, "sampled", Yes) || has(Terms, "sample", 25)):
		return "an unsampled build pays its declaration"
	case f.Goal == Profit && work.stopped() && has(Commit, "result", Limit):
		return "a timeout that really happens can be guessed"
	case has(verbPool, "metered", Yes) && waits:
		return "a metered pool pays a wait that no honest majority contradicts"
	case f.Goal == HurtRequesters && waits:
		return "a slow worker looks like one that waits"
	case f.Goal == HurtWorkers && has(Submit, "output", Marked):
		return "a machine that a build recognises cannot be told from a forger"
	case f.Goal == HurtWorkers && has(Submit, "output", Chance):
		return "an honest builder is fined by the value at risk for a result that differs by chance"
	case f.Goal == HurtRequesters && has(Market, "sampled", Yes) && has(Market, "risk", 0) && has(Commit, "result", Forged, Covered, Random, guessed):
		return "a result that nobody validates is worth more than its value at risk"
	case f.Goal == HurtRequesters && has(Commit, "result", Random) && !has(Commit, "worker", 1, 2, 3):
		return "colluders split a panel, and the result is not verified"
	case f.Goal == HurtRequesters && has(Submit, "output", Marked) && (has(Accept, "worker", 0) || has(Offer, "worker", 0)):
		return "operators step back, and a machine that a build recognises has lost its stake"
	case f.Goal == Profit && lane != build.LaneLottery && has(Market, "sampled", Yes) && has(Commit, "result", Limit):
		return "a claimed timeout calls validators, and accomplices among them earn fees"
	case f.Goal == HurtRequesters && has(Commit, "result", Silent):
		return "a silent builder pays the difference in price, and not the delay"
	case lane == build.LaneBatch && f.Goal == Profit && has(Market, "twins", Yes):
		return "one worker of an operator sets the price of its other one"
	case lane == build.LaneBatch && f.Goal == HurtRequesters && has(Market, "twins", Yes) && has(Reveal, "bids", No):
		return "one worker of an operator keeps its ask shut, and builds wait for its other one"
	case lane == build.LaneRate && f.Goal == HurtRequesters && has(Reveal, "bids", No) && !has(Commit, "result", Limit):
		return "the first builds of a pool wait 5 s for a worker without an ask"
	case f.Goal == HurtRequesters && has(Commit, "result", Limit):
		return "a claimed timeout costs the requester more than its author"
	}
	return ""
}
