package scenarios

import (
	"fmt"
	"slices"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// forgetMillis is how long the tests' reusable invitations keep gone workers, and waitMillis how long builds wait for them.
const forgetMillis, waitMillis = 20_000, 30_000

// reusable makes the n-th invitation reusable. The first requester lends the stake, and the second is the payee.
func (f *farm) reusable(n int, atOnce uint32, stake escrow.Credits) build.JoinInvitation {
	f.t.Helper()
	v := f.workerInvitation(n, func(v *build.JoinInvitation) { v.Operator, v.Stake = fmt.Sprint("fleet-", n), stake })
	f.must(f.command(f.admin, build.TypeReusable, &build.Reusable{Invitation: v, AtOnce: atOnce, WaitMillis: waitMillis, ForgetMillis: forgetMillis, Payee: build.AccountID(f.requesters[1])}))
	return v
}

func (f *farm) registers(n int, v build.JoinInvitation) build.Command {
	k, name := key("new worker", n), fmt.Sprint("new-", n)
	return f.command(k, build.TypeRegister, &build.Register{Key: k, Name: name, Pool: "pool", Operator: v.Operator, Machine: name, Class: "linux/amd64", Platforms: []string{"host"}, Slots: 1})
}

// comes has the n-th new worker join and register, and returns its index.
func (f *farm) comes(n int, v build.JoinInvitation) int {
	f.t.Helper()
	f.must(f.workerJoins(n, v, nil))
	f.must(f.registers(n, v))
	f.workers = append(f.workers, key("new worker", n))
	return len(f.workers) - 1
}

func (f *farm) leaves(w int, step build.LeaveStep) build.Command {
	return f.command(f.workers[w], build.TypeLeave, &build.Leave{Step: step})
}

func (f *farm) calls(closed bool, workers ...int) build.Command {
	m := &build.RollCall{Closed: closed}
	for _, w := range workers {
		m.Workers = append(m.Workers, build.AccountID(f.workers[w]))
	}
	return f.command(f.genesis.Coordinators[0].Key, build.TypeRollCall, m)
}

// drops has a worker lose its connection for good.
func (f *farm) drops(w int) {
	f.t.Helper()
	f.must(f.calls(true, w))
	f.tick(closedAnswerMillis)
}

func (f *farm) takesWork(w int) bool {
	worker, ok := f.state().Worker(build.AccountID(f.workers[w]))
	return ok && worker.Idle()
}

func (f *farm) hello(w int) build.Command {
	return f.command(f.workers[w], build.TypeUpdate, &build.Update{Platforms: []string{"host"}})
}

func (f *farm) manages(w int, act build.ManageAct) build.Command {
	return f.command(f.admin, build.TypeManage, &build.Manage{Worker: build.AccountID(f.workers[w]), Act: act})
}

// passes lets time pass in steps, so that one step of an expiry can follow another.
func (f *farm) passes(millis int64) {
	f.t.Helper()
	for ; millis > 0; millis -= 5000 {
		f.tick(min(millis, 5000))
	}
}

// firstRunEnds has the builder commit, and the validators drawn.
func (f *farm) firstRunEnds(id ID) {
	f.t.Helper()
	a := f.build(id).Builder()
	w, lease := f.workerIndex(a.Worker), a.Lease(id)
	f.must(f.command(f.workers[w], build.TypeStart, &build.LeaseRef{Build: id, Lease: lease}))
	f.must(f.commitCommand(w, id, lease, result("right", build.StatusExited)))
	f.duties()
}

func TestRollCallSparesWhoAnswers(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, replicas: 2})
	f.refusedFor("only a coordinator", f.command(f.workers[0], build.TypeRollCall, &build.RollCall{}))
	f.must(f.calls(true, 0, 1))
	f.must(f.calls(false, 2))
	if !f.state().Assignments(build.AccountID(f.workers[0])).Absent || !f.takesWork(0) {
		t.Error("a called worker must be asked for a command, and must get work until its time is over")
	}
	f.must(f.hello(0))
	f.snapshotRestore(1)
	f.tick(closedAnswerMillis)
	if !f.takesWork(0) || f.takesWork(1) || !f.takesWork(2) {
		t.Error("after a second only the silent one of those that closed their connections must be gone")
	}
	f.tick(f.genesis.Params.LeaseMillis)
	if f.takesWork(2) {
		t.Error("a worker that no coordinator knows of still gets work")
	}
	f.must(f.hello(1))
	if !f.takesWork(1) {
		t.Error("a worker that is back gets no work")
	}
	f.same()
}

func TestGoodbyeLastsUntilTheNextStart(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, replicas: 2})
	v := f.reusable(0, 1, 0)
	w := f.comes(0, v)
	f.must(f.command(f.workers[w], build.TypeArrive, &build.Arrive{Process: [16]byte{1}}))
	f.refusedFor("another process", f.leaves(w, build.LeaveGoodbye))
	f.must(f.command(f.workers[w], build.TypeLeave, &build.Leave{Process: [16]byte{1}, Step: build.LeaveGoodbye}))
	f.must(f.hello(w))
	if f.takesWork(w) {
		t.Error("a late command has ended a goodbye")
	}
	f.must(f.registers(0, v))
	if !f.takesWork(w) {
		t.Error("a worker that has started again gets no work")
	}
	f.must(f.manages(w, build.ManageDrain))
	f.must(f.hello(w))
	f.must(f.registers(0, v))
	if f.takesWork(w) {
		t.Error("a worker has ended the admin's drain")
	}
	f.refusedFor("only the admin", f.command(f.workers[w], build.TypeManage, &build.Manage{Worker: build.AccountID(f.workers[w]), Act: build.ManageUndrain}))
	f.must(f.manages(w, build.ManageUndrain))
	if !f.takesWork(w) {
		t.Error("the admin cannot end its drain")
	}
	f.same()
}

// Whoever leaves after the eligible workers are fixed is drawn all the same, and pays for its silence.
func TestLeavingSteersNoDrawAndEscapesNoFine(t *testing.T) {
	play := func(leave func(f *farm, w int)) (seated []ID, fined escrow.Credits) {
		f, _ := spot(t)
		id := f.submit(0, f.terms(build.LaneSpot))
		f.auctioned(id, prices(len(f.workers))...)
		for w := range f.workers {
			if f.workerIndex(f.build(id).Builder().Worker) != w {
				leave(f, w)
			}
		}
		f.firstRunEnds(id)
		f.tick(f.genesis.Params.LeaseMillis)
		for _, a := range f.build(id).Attempts {
			seated = append(seated, a.Worker)
		}
		for _, a := range f.build(id).Attempts { // the fine is taken at the settlement, from stake that stays held
			if a.State == build.AttemptSilent {
				fined += f.account(f.workers[f.workerIndex(a.Worker)]).Held
			}
		}
		f.same()
		return seated, fined
	}
	seated, fined := play(func(*farm, int) {})
	if len(seated) != 5 || fined == 0 {
		t.Fatalf("%d workers had a part, and silence cost %v", len(seated), fined)
	}
	for how, leave := range map[string]func(*farm, int){
		"goodbye": func(f *farm, w int) { f.must(f.leaves(w, build.LeaveGoodbye)) },
		"drop":    func(f *farm, w int) { f.must(f.calls(true, w)) },
	} {
		got, paid := play(func(f *farm, w int) {
			leave(f, w)
			if w == len(f.workers)-1 {
				f.tick(closedAnswerMillis)
			}
		})
		if !slices.Equal(got, seated) || paid != fined {
			t.Errorf("%s: other validators were drawn, or they paid %v in place of %v", how, paid, fined)
		}
	}
}

func TestPrivateBuildDoesNotWaitForTheGone(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 6, replicas: 2})
	id := f.submit(0, f.terms(build.LaneHouse))
	f.duties()
	first := f.build(id).Builder().Worker
	f.drops(f.workerIndex(first))
	if f.build(id).Builder() == nil || f.build(id).Builder().Worker == first {
		t.Fatal("the build waits for a builder that is gone")
	}
	f.firstRunEnds(id)
	seat := len(f.build(id).Attempts) - 1
	f.must(f.leaves(f.workerIndex(f.build(id).Attempts[seat].Worker), build.LeaveGoodbye))
	if f.build(id).Attempts[seat].Active() {
		t.Fatal("the build waits for a validator that has said goodbye")
	}
	f.run(id, honest)
	f.drops(f.workerIndex(f.build(id).Builder().Worker))
	if b := f.build(id); b.Attempts[b.Uploader].Seat == 0 {
		t.Fatal("the build waits for an uploader that is gone")
	}
	f.deliver(id)
	if f.build(id).Verdict != build.Agreed {
		t.Errorf("the build ended %v", f.build(id).Verdict)
	}
	f.same()
}

// A worker that is upgraded goes on with an assignment that nobody could take over.
func TestIrreplaceableWorkerMayComeBack(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, replicas: 1})
	id := f.submit(0, f.terms(build.LaneHouse))
	f.duties()
	f.firstRunEnds(id)
	w := f.workerIndex(f.build(id).Attempts[1].Worker)
	f.must(f.leaves(w, build.LeaveDraining))
	if f.state().Needing(build.AccountID(f.workers[w])) != 1 {
		t.Error("a validator is told that no build needs it")
	}
	f.drops(w)
	f.run(id, honest)
	if f.build(id).Verdict != build.Agreed {
		t.Errorf("the build ended %v", f.build(id).Verdict)
	}
}

func TestNewcomersValidateWhenTheFleetIsReplaced(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, replicas: 2})
	v := f.reusable(0, 5, 0)
	id := f.submit(0, f.terms(build.LaneHouse))
	f.duties()
	for w := range 3 {
		f.comes(w, v)
		if w != f.workerIndex(f.build(id).Builder().Worker) {
			f.must(f.leaves(w, build.LeaveGoodbye))
		}
	}
	f.firstRunEnds(id)
	f.run(id, honest)
	f.deliver(id)
	if f.build(id).Verdict != build.Agreed || len(f.build(id).Agreeing()) != 3 {
		t.Errorf("the build ended %v: %s", f.build(id).Verdict, f.build(id).Reason)
	}
	f.same()
}

func TestBuildsAwaitWorkers(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, replicas: 2})
	submit := func(change func(*build.Terms)) build.Command {
		terms := f.terms(build.LaneHouse)
		change(&terms)
		return f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms})
	}
	f.refused(build.CodePlatform, submit(func(*build.Terms) {}))
	v := f.reusable(0, 3, 0)
	f.refused(build.CodePlatform, submit(func(t *build.Terms) { t.Validators = 3 }))
	f.must(f.workerJoins(0, v, nil)) // it has a place, and has not registered yet
	id := f.submit(0, f.terms(build.LaneHouse))
	f.comes(0, v)
	f.refused(build.CodePlatform, submit(func(t *build.Terms) { t.Platform = "sha256:none" }))
	f.duties()
	if b := f.build(id); b.Dispatched || b.AuctionNumber > 0 || !f.state().LacksWorkers(b) || f.state().SlotsWanted(map[string]uint64{"pool": 4})["pool"] != 7 {
		t.Errorf("a build that lacks workers must rest in the queue, and want 3 slots: %+v", f.state().SlotsWanted(nil))
	}
	f.tick(waitMillis)
	if f.build(id).Reason != build.ReasonNoWorkers || f.state().SlotsWanted(nil)["pool"] != 0 {
		t.Fatalf("after the stated time the build is %v", f.build(id).State)
	}
	var ids []ID
	for range 4 {
		ids = append(ids, f.submit(0, f.terms(build.LaneHouse)))
	}
	f.comes(1, v)
	f.comes(2, v)
	f.tick(waitMillis)
	if slices.ContainsFunc(ids, func(id ID) bool { return f.build(id).State != build.Queued }) {
		t.Fatal("a build has ended although its workers have come")
	}
	f.duties()
	if f.build(ids[0]).State != build.Awarded {
		t.Errorf("with its workers the build is %v", f.build(ids[0]).State)
	}
	f.same()
}

// With 16 slots a machine, a figure of 3 would start one machine, and no build could begin.
func TestStoppedWorkersAreAwaitedAndWantedWhole(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, slots: 16, replicas: 1})
	for w := range 3 {
		f.must(f.leaves(w, build.LeaveGoodbye))
	}
	f.submit(0, f.terms(build.LaneHouse))
	if got := f.state().SlotsWanted(nil)["pool"]; got != 48 {
		t.Errorf("%d slots are wanted, want 48", got)
	}
	if !f.state().Awaits(build.AccountID(f.requesters[0]), "pool") || f.state().Awaits(build.AccountID(f.requesters[1]), "pool") {
		t.Error("only an account with a build under way may add to the figure")
	}
}

// A drain of ten seconds failed the builds of a team with three machines.
func TestBuildWaitsForADrainedWorker(t *testing.T) {
	update := func(f *farm, m build.Update) build.Command { return f.command(f.workers[0], build.TypeUpdate, &m) }
	submit := func(f *farm) build.Command {
		return f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: f.terms(build.LaneHouse)})
	}
	for _, byAdmin := range []bool{false, true} {
		drained := func(rules build.Rules) *farm {
			f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, replicas: 2, under: rules})
			terms, d := f.terms(build.LaneHouse), build.Departure{Worker: f.worker(0).ID, Returns: true}
			foretold := f.state().ProspectAfter(d, &terms)
			if byAdmin {
				f.must(f.manages(0, build.ManageDrain))
			} else {
				f.drain(0)
			}
			if p := f.state().Prospect(&terms); p != foretold {
				t.Errorf("rules %d: the prospect is %+v, but %+v was foretold", rules, p, foretold)
			}
			return f
		}
		f := drained(build.RulesFair)
		f.refused(build.CodeTooFew, submit(f))

		f = drained(build.NewestRules)
		late := f.must(submit(f))
		f.passes(defaultWaitMillis - 5000)
		soon := f.must(submit(f))
		f.passes(5000)
		if b := f.build(late); b.Reason != build.ReasonNoWorkers {
			t.Errorf("after its time the build is %v", b.State)
		}
		if byAdmin {
			f.must(f.manages(0, build.ManageUndrain))
		} else {
			f.must(update(f, build.Update{Platforms: []string{build.PlatformHost}}))
		}
		f.duties()
		if b := f.build(soon); b.Builder() == nil {
			t.Errorf("after the drain the build is %v", b.State)
		}
		f.must(update(f, build.Update{Draining: true})) // removed
		f.refused(build.CodeTooFew, submit(f))
		f.same()
	}
}

func TestEarlierRulesKnowNoAttendance(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 1, replicas: 1, under: build.RulesGuarded})
	f.refusedFor("unknown", f.leaves(0, build.LeaveGoodbye))
	f.refused(build.CodeNotAllowed, f.calls(true, 0))
	f.refused(build.CodeNotAllowed, f.manages(0, build.ManageDrain))
}

func TestGoneWorkerGetsNoWorkAfterItsLease(t *testing.T) {
	f := leaseFarm(t, 6, 9)
	w := f.buyLease(0, 1, 2*credit)
	f.must(f.leaves(w, build.LeaveGoodbye))
	if f.worker(w).Draining {
		t.Error("a goodbye has ended the duty to the lease's holder")
	}
	f.tick(60_000)
	if f.worker(w).LeasedTo != (ID{}) || !f.worker(w).Draining {
		t.Errorf("after its lease the gone worker is %+v", f.worker(w))
	}
	f.restored()
}
