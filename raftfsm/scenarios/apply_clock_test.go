package scenarios

import (
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

const yearMillis = 400 * 24 * 3_600_000

// jumpTo is the tick of a leader whose clock has just jumped there from 0.
func (f *farm) jumpTo(wall int64) build.Command {
	return f.command(nil, build.TypeTick, &build.Tick{WallMillis: wall, DoubtMillis: wall, RecentDoubtMillis: wall})
}

// A lone coordinator that booted with a clock that was a year ahead ended all tokens for good.
func TestAJumpOfTheClockEndsNothing(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 7, replicas: 2, drop: 1000 * escrow.One, stake: 500 * escrow.One})
	owner, rule := f.requesters[0], f.must(f.addCIRule())
	token, revoked := f.must(f.command(owner, build.TypeOpenOrder, orderOf(100*credit))), f.must(f.command(owner, build.TypeOpenOrder, orderOf(100*credit)))
	job, leaving, later := f.jobOf(rule, 0), f.jobOf(rule, 1), f.jobOf(rule, 2)
	f.must(f.startJob(job, 2))
	left := f.must(f.startJob(leaving, 2))
	used, unused, reusable := f.workerInvitation(1, nil), f.workerInvitation(2, nil), f.reusable(3, 2, 0)
	f.must(f.workerJoins(1, used, nil))
	submit := func() build.Command {
		return f.command(job.Key, build.TypeSubmit, &build.Submit{Terms: f.terms(build.LaneSpot)})
	}

	f.must(f.jumpTo(yearMillis))
	f.refusedFor("has expired", f.submitFor(token, f.terms(build.LaneSpot)))
	f.refusedFor("has ended", submit())
	f.refusedFor("has expired", f.workerJoins(2, unused, nil))
	f.must(f.revokeOrder(owner, revoked))
	f.must(f.command(leaving.Key, build.TypeEndJob, &build.EndJob{}))
	f.snapshotRestore(1)

	f.wallAt(1)
	f.must(f.submitFor(token, f.terms(build.LaneSpot)))
	f.refusedFor("was revoked", f.submitFor(revoked, f.terms(build.LaneSpot)))
	f.must(submit())
	f.must(f.startJob(later, 2))
	f.must(f.workerJoins(2, unused, nil))
	f.refusedFor("used already", f.workerJoins(4, used, nil))
	f.must(f.workerJoins(5, reusable, nil))
	f.must(f.workerJoins(6, reusable, nil))
	f.wallAt(1 + jobGraceMillis)
	if _, open := f.state().Account(left); open {
		t.Error("the job that ended under the wrong clock keeps its account")
	}

	f.wallAt(yearMillis) // the leader has run for that long
	if _, ok := f.state().StandingOrder(revoked); ok {
		t.Error("the token never leaves the farm state")
	}
	f.same()
}

// A client adds 15 minutes to the farm time that it has learned, and a crash may have lost two hours of that time.
func TestAnExpiryMayRestOnLostTime(t *testing.T) {
	for rules, hours := range map[build.Rules]int64{build.RulesTolerant: 1, build.RulesShared: 3} {
		f := newFarm(t, farmOptions{lane: build.LaneHouse, replicas: 1, under: rules})
		for late, want := range []build.Code{build.Done, build.CodeMalformed} {
			m := f.command(f.admin, build.TypeMint, &build.Money{Account: build.AccountID(f.requesters[0]), Amount: 1})
			m.ValidUntilMillis = f.state().Now() + hours*3_600_000 + int64(late)
			m.Signature = f.sign(f.admin, m.SigningBytes(f.state().Cluster()))
			if out := f.send(m)[0]; out.Code != want {
				t.Errorf("rules %d, %d ms over the limit: %+v", rules, late, out)
			}
		}
	}
}
