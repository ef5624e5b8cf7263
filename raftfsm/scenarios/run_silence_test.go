package scenarios

import (
	"slices"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// eachTolerance runs a test under the released rules 9, and under the newest, which try silent workers again.
func eachTolerance(t *testing.T, test func(t *testing.T, rules build.Rules, tolerant bool)) {
	t.Run("rules 9", func(t *testing.T) { test(t, build.RulesAssured, false) })
	t.Run("newest rules", func(t *testing.T) { test(t, build.NewestRules, true) })
}

// stalls lets time pass in which coordinators work and no worker says anything.
func (f *farm) stalls(millis int64) {
	f.t.Helper()
	for ; millis > 0; millis -= 1000 {
		f.tick(1000)
		f.duties()
	}
}

// wakes has all workers say that they are there.
func (f *farm) wakes() {
	f.t.Helper()
	for w := range f.workers {
		f.must(f.hello(w))
	}
	f.stalls(1000)
}

// awarded returns a build that a builder has got, in a private pool of four workers or a spot pool of eight.
func awarded(t *testing.T, rules build.Rules, lane build.Lane) (*farm, ID) {
	if lane == build.LaneHouse {
		f := newFarm(t, farmOptions{lane: lane, workers: 4, replicas: 2, seed: 3, under: rules})
		id := f.submit(0, f.terms(lane))
		f.duties()
		return f, id
	}
	f, _ := spotUnder(t, rules)
	id := f.submit(0, f.terms(lane))
	f.auctioned(id, prices(8)...)
	return f, id
}

func (f *farm) agrees(id ID) {
	f.t.Helper()
	f.run(id, honest)
	f.deliver(id)
	if b := f.build(id); b.State != build.Settled || b.Verdict != build.Agreed || b.Interrupted() {
		f.t.Errorf("the build is %v, and ended %v: %s", b.State, b.Verdict, b.Reason)
	}
	f.same()
}

func (f *farm) ended(id ID, verdict build.State, interrupted bool) {
	f.t.Helper()
	if b := f.build(id); b.State != build.Settled || b.Verdict != verdict || b.Interrupted() != interrupted {
		f.t.Errorf("the build is %v and ended %v (%s), interrupted: %v; want %v, %v", b.State, b.Verdict, b.Reason, b.Interrupted(), verdict, interrupted)
	}
	f.same()
}

func eachStalledLane(t *testing.T, test func(t *testing.T, f *farm, id ID, lane build.Lane, tolerant bool)) {
	for _, lane := range []build.Lane{build.LaneHouse, build.LaneSpot} {
		t.Run(lane.String(), func(t *testing.T) {
			eachTolerance(t, func(t *testing.T, rules build.Rules, tolerant bool) {
				f, id := awarded(t, rules, lane)
				test(t, f, id, lane, tolerant)
			})
		})
	}
}

// The host of all workers stood still for 22 s, and the build failed for good.
func TestSilentBuildersAreTriedAgain(t *testing.T) {
	eachStalledLane(t, func(t *testing.T, f *farm, id ID, lane build.Lane, tolerant bool) {
		f.stalls(60_000)
		if !tolerant {
			f.ended(id, build.Failed, true)
			return
		}
		f.snapshotRestore(1)
		f.wakes()
		if lane == build.LaneSpot {
			f.auctioned(id, prices(8)...)
		}
		if a := f.build(id).Builder(); a == nil || a.Ordinal != 1 {
			t.Fatalf("the builder is %+v, want one that was silent before", a)
		}
		f.agrees(id)
	})
}

func TestBuildersThatGiveUpAreNotTriedAgain(t *testing.T) {
	eachStalledLane(t, func(t *testing.T, f *farm, id ID, _ build.Lane, _ bool) {
		for range f.workers {
			a := f.build(id).Builder()
			w := f.workerIndex(a.Worker)
			f.must(f.command(f.workers[w], build.TypeAbandon, &build.LeaseRef{Build: id, Lease: a.Lease(id)}))
			f.must(f.hello(w))
		}
		f.ended(id, build.Failed, false)
	})
}

func TestValidatorsThatGiveUpAreNoInterruption(t *testing.T) {
	f, id := awarded(t, build.NewestRules, build.LaneHouse)
	f.firstRunEnds(id)
	for f.build(id).Verdict == 0 {
		seats := f.build(id).Attempts
		i := slices.IndexFunc(seats, func(a build.Attempt) bool { return a.Seat > 0 && a.State != build.AttemptSilent })
		if i < 0 {
			t.Fatal("the build goes on without a validator")
		}
		f.must(f.command(f.workers[f.workerIndex(seats[i].Worker)], build.TypeAbandon, &build.LeaseRef{Build: id, Lease: seats[i].Lease(id)}))
	}
	f.ended(id, build.TooFew, false)
}

// A builder that sends heartbeats until its bound was not silent.
func TestBuildersThatNeverEndAreNotTriedAgain(t *testing.T) {
	f, id := awarded(t, build.NewestRules, build.LaneHouse)
	for a := f.build(id).Builder(); a != nil; a = f.build(id).Builder() {
		f.must(f.command(f.workers[f.workerIndex(a.Worker)], build.TypeHeartbeat, &build.LeaseRef{Build: id, Lease: a.Lease(id)}))
		f.tick(4000)
	}
	f.ended(id, build.Failed, false)
}

func TestEachBuilderHasThreeTries(t *testing.T) {
	for _, lane := range []build.Lane{build.LaneHouse, build.LaneSpot} {
		f, id := awarded(t, build.NewestRules, lane)
		for range 3 {
			f.stalls(60_000)
			f.wakes()
			if f.build(id).State == build.Bidding {
				f.auctioned(id, prices(8)...)
			}
		}
		f.ended(id, build.Failed, true)
		if len(f.build(id).Attempts) != 3*len(f.workers) {
			t.Errorf("%v: %d workers had %d tries", lane, len(f.workers), len(f.build(id).Attempts))
		}
	}
}

func TestSilentLeasedWorkerIsTriedAgain(t *testing.T) {
	eachTolerance(t, func(t *testing.T, rules build.Rules, tolerant bool) {
		f := leaseFarmUnder(t, rules, 6, 9)
		f.buyLease(0, 1, 2*credit)
		id := f.submit(0, f.terms(build.LaneLease))
		w, _ := f.startBuilder(id)
		f.tick(f.genesis.Params.LeaseMillis)
		f.wakes()
		a := f.build(id).Builder()
		if again := a != nil && f.workerIndex(a.Worker) == w; again != tolerant {
			t.Fatalf("the build is %v, with the builder %+v", f.build(id).State, a)
		}
		if tolerant {
			f.agrees(id)
		}
	})
}

// Validators that come back get seats of the same draw. Each silence costs one fine, and waiting costs nothing.
func TestSilentValidatorsAreTriedAgain(t *testing.T) {
	eachStalledLane(t, func(t *testing.T, f *farm, id ID, lane build.Lane, tolerant bool) {
		f.firstRunEnds(id)
		before := f.build(id).Clone()
		had := map[ID]escrow.Credits{}
		for _, c := range before.Names {
			had[c.Worker] = f.balance(c.Worker)
		}
		f.stalls(60_000)
		if !tolerant {
			f.ended(id, build.TooFew, true)
			return
		}
		f.snapshotRestore(1)
		f.wakes()
		f.stalls(60_000)
		f.wakes()
		b := f.build(id)
		if !slices.Equal(b.Draws, before.Draws) || !slices.Equal(b.Names[:len(before.Names)], before.Names) {
			t.Error("silence brought another draw")
		}
		seats := b.Attempts[len(b.Attempts)-2:]
		if seats[0].Worker != before.Names[0].Worker || seats[1].Worker != before.Names[1].Worker {
			t.Error("the seats did not go to the first names")
		}
		f.agrees(id)
		fines := 2 * min(b.Stake, 2*credit)
		for worker, balance := range had {
			if lost := balance + earnedAs(f.build(id), worker, "validator") - f.balance(worker); lost != fines {
				t.Errorf("worker %d lost %v for two silences, want %v", f.workerIndex(worker)+1, lost, fines)
			}
		}
	})
}

// A validator that comes back could copy the results of the others if they were opened while its seat is empty.
func TestNothingIsOpenedWhileASeatWaits(t *testing.T) {
	f, id := awarded(t, build.NewestRules, build.LaneHouse)
	f.firstRunEnds(id)
	a := f.build(id).Attempts[1]
	w, ref := f.workerIndex(a.Worker), &build.LeaseRef{Build: id, Lease: a.Lease(id)}
	f.must(f.command(f.workers[w], build.TypeStart, ref))
	for range 4 {
		f.must(f.command(f.workers[w], build.TypeHeartbeat, ref))
		f.stalls(4000)
	}
	f.must(f.commitCommand(w, id, ref.Lease, result("right", build.StatusExited)))
	if b := f.build(id); b.State != build.Validating || len(f.state().Openings()) > 0 {
		t.Fatalf("the build is %v, and %d results may be opened", b.State, len(f.state().Openings()))
	}
	f.wakes()
	f.agrees(id)
}

// Workers that were silent in another build are absent at the draw.
func TestSeatsWaitForWorkersThatAreAbsentAtTheDraw(t *testing.T) {
	eachTolerance(t, func(t *testing.T, rules build.Rules, tolerant bool) {
		f, id := awarded(t, rules, build.LaneHouse)
		a := *f.build(id).Builder()
		for range 3 {
			f.submit(1, f.terms(build.LaneHouse))
			f.duties()
		}
		f.tick(3000)
		f.must(f.command(f.workers[f.workerIndex(a.Worker)], build.TypeHeartbeat, &build.LeaseRef{Build: id, Lease: a.Lease(id)}))
		f.tick(2000)
		f.firstRunEnds(id)
		if !tolerant {
			f.ended(id, build.TooFew, true)
			return
		}
		f.stalls(30_000)
		f.wakes()
		f.agrees(id)
	})
}

func TestSeatsDoNotWaitForEver(t *testing.T) {
	f, id := awarded(t, build.NewestRules, build.LaneHouse)
	f.firstRunEnds(id)
	f.stalls(10_000 + 119_000)
	if f.build(id).State == build.Settled { // two leases, and nearly two minutes
		t.Error("the build did not wait for two minutes")
	}
	f.stalls(1000)
	f.ended(id, build.TooFew, true)

	f, id = awarded(t, build.NewestRules, build.LaneHouse)
	f.firstRunEnds(id)
	for range 3 {
		f.stalls(20_000)
		f.wakes()
	}
	f.ended(id, build.TooFew, true)
}

func TestLastUploaderMayBeSilent(t *testing.T) {
	eachTolerance(t, func(t *testing.T, rules build.Rules, tolerant bool) {
		f, id := awarded(t, rules, build.LaneHouse)
		f.run(id, honest)
		f.stalls(60_000)
		if tolerant {
			f.agrees(id)
			f, id = awarded(t, rules, build.LaneHouse)
			f.run(id, honest)
			f.stalls(75_000)
		}
		f.ended(id, build.Failed, true)
	})
}

func (f *farm) timeoutCommand(millis int64) build.Command {
	var m build.SetRules
	check(f.t, wire.Decode(f.rulesCommand(max(build.RulesTolerant, f.state().Rules()), 3).Payload, &m))
	m.LeaseMillis = millis
	return f.command(f.admin, build.TypeRules, &m)
}

// A build keeps the timeout that held at its submission, so that its transcript can be judged.
func TestAdminChangesTheWorkerTimeout(t *testing.T) {
	f, before := awarded(t, build.RulesAssured, build.LaneHouse)
	f.refused(build.CodeWrongState, f.timeoutCommand(30_000))
	f.must(f.rulesCommand(build.NewestRules, 3))
	for _, millis := range []int64{-1, 1_999, 600_001} {
		f.refused(build.CodeMalformed, f.timeoutCommand(millis))
	}
	first := f.timeoutCommand(2_000)
	f.must(first)
	f.must(f.timeoutCommand(30_000))
	f.must(first) // a replay changes nothing
	f.must(f.rulesCommand(build.NewestRules, 3))
	f.snapshotRestore(1)
	after := f.submit(0, f.terms(build.LaneHouse))
	f.duties()
	if l := f.state().Assignments(f.build(after).Builder().Worker).Leases[0]; l.LeaseMillis != 30_000 || f.state().LeaseMillis() != 30_000 {
		t.Errorf("the worker is told %d ms, and the farm has %d ms", l.LeaseMillis, f.state().LeaseMillis())
	}
	silent := func(id ID) bool { return f.build(id).Attempts[0].State == build.AttemptSilent }
	f.tick(5_000)
	if !silent(before) {
		t.Error("the earlier build has the new timeout")
	}
	f.wakes()
	f.agrees(before)
	f.tick(f.build(after).AwardedAt + 29_999 - f.state().Now())
	if silent(after) {
		t.Error("the later build's worker is given up before 30 s")
	}
	f.tick(1)
	if !silent(after) {
		t.Error("the later build's worker is not given up after 30 s")
	}
	f.wakes()
	f.agrees(after)
}
