package scenarios

import (
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// A requester's command looks for a mark of one machine, a rival's (its host name, its
// processor), and writes another output there. Everybody is honest and runs what it is
// given. The rival repeats its own result in the recheck, the panel agrees on the other
// one, and the rival is judged like a forger.
//
// By digests alone Apply cannot tell this worker from a forger that repeats its forgery. So
// the requester must gain nothing by it, and the rival can lose no more than it has said it
// puts at risk for one build.

// oneMachine is how such a build ended.
type oneMachine struct {
	verdict build.State
	parties []int          // workers of the first round, the builder first
	paid    escrow.Credits // by the requester, in all
	lost    escrow.Credits // by the rival
}

// playOneMachine takes a build to its end; rival is the marked worker, −1 for none.
// The same seed makes the same award and the same draws.
func playOneMachine(t *testing.T, seed uint64, rival int, risk, limit escrow.Credits) (out oneMachine) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 16, replicas: 1, drop: 10_000 * credit, stake: 2_000 * credit, seed: seed})
	money := f.balance(build.AccountID(f.requesters[0]))
	var had escrow.Credits
	if limit > 0 {
		f.must(f.command(f.workers[rival], build.TypeLimit, &build.Limit{Most: limit}))
	}
	if rival >= 0 {
		had = f.balance(build.AccountID(f.workers[rival]))
	}
	terms := f.terms(build.LaneSpot)
	terms.ValueAtRisk = risk
	id := f.submit(0, terms)
	f.auctionAll(id) // worker 0 is the cheapest
	f.run(id, func(w int, a *build.Attempt) (string, build.Status) {
		if w == rival {
			return "marked", build.StatusExited
		}
		return honest(w, a)
	})
	if f.build(id).State.Delivering() {
		f.deliver(id)
	}
	out.verdict, out.paid = f.build(id).Verdict, f.left(0, money)
	for _, a := range f.build(id).Round(build.RoundFirst) {
		out.parties = append(out.parties, f.workerIndex(a.Worker))
	}
	if rival >= 0 {
		out.lost = had - f.balance(build.AccountID(f.workers[rival]))
	}
	f.same()
	return out
}

// eachRival plays the build with nobody marked, then with its winner marked, then with
// a validator marked. A requester that aims at a validator repeats the build until the
// rival is drawn. The value at risk raises the stake.
func eachRival(t *testing.T, limit escrow.Credits, look func(t *testing.T, ordinary, marked oneMachine)) {
	for _, risk := range []escrow.Credits{0, 4_000 * credit} {
		ordinary := playOneMachine(t, 1, -1, risk, 0)
		if ordinary.verdict != build.Agreed {
			t.Fatalf("the unmarked build ended %v", ordinary.verdict)
		}
		for seat, name := range []string{"builds", "validates"} {
			t.Run("the rival "+name+", value at risk "+risk.String(), func(t *testing.T) {
				look(t, ordinary, playOneMachine(t, 1, ordinary.parties[seat], risk, limit))
			})
		}
	}
}

// Such a build costs its requester at least what an ordinary one does.
func TestOneMachineBuildIsNotCheaper(t *testing.T) {
	eachRival(t, 0, func(t *testing.T, ordinary, marked oneMachine) {
		if marked.paid < ordinary.paid {
			t.Errorf("verdict %v: the requester paid %v credits, an ordinary build costs %v; the rival lost %v",
				marked.verdict, marked.paid, ordinary.paid, marked.lost)
		}
	})
}

// A worker loses no more than the limit that it has stated. It is not asked for builds that
// would put more at risk.
func TestOneMachineBuildTakesNoMoreThanTheLimit(t *testing.T) {
	const limit = 20 * credit
	lost := false
	eachRival(t, limit, func(t *testing.T, ordinary, marked oneMachine) {
		lost = lost || marked.lost > 0
		if marked.lost > limit {
			t.Errorf("verdict %v: the rival lost %v credits, and had limited its risk to %v", marked.verdict, marked.lost, escrow.Credits(limit))
		}
	})
	if !lost {
		t.Error("no build took anything, so the limit was not tried")
	}
}
