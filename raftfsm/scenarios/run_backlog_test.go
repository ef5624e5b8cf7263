package scenarios

import (
	"slices"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

// provisional takes a provisional build to its builder's commitment.
func (f *farm) provisional(requester int) ID {
	f.t.Helper()
	terms := f.terms(build.LaneHouse)
	terms.Provisional = true
	id := f.submit(requester, terms)
	f.duties()
	w, lease := f.startBuilder(id)
	f.must(f.commitCommand(w, id, lease, result("a", build.StatusExited)))
	return id
}

// backlogOf makes n provisional builds whose validators are drawn.
func (f *farm) backlogOf(n int) (ids []ID) {
	for range n {
		ids = append(ids, f.provisional(0))
		f.duties()
	}
	return ids
}

// backlog adds up the deferred and the ordinary assignments. It compares the index with the builds.
func (f *farm) backlog() (deferred, engaged int) {
	f.t.Helper()
	f.same()
	for w := range f.workers {
		id := build.AccountID(f.workers[w])
		var waits, due, active int
		var parts []ID
		for _, b := range f.state().Live() {
			for _, a := range b.Attempts {
				switch {
				case a.Worker != id:
					continue
				case a.Deferred && b.Due:
					waits, due = waits+1, due+1
				case a.Deferred:
					waits++
				case a.Active():
					active++
				}
				if a.State != build.AttemptSilent && a.State != build.AttemptReleased && a.State != build.AttemptLimited && !slices.Contains(parts, b.ID) {
					parts = append(parts, b.ID)
				}
			}
		}
		for _, r := range f.replicas {
			if all, waited := r.State().Backlog(id); all != waits || waited != due || int(f.worker(w).Engaged) != active {
				f.t.Fatalf("worker %d has %d deferred, %d due, %d engaged; the builds say %d, %d, %d", w, all, waited, f.worker(w).Engaged, waits, due, active)
			}
			if busy := r.State().Assignments(id).Busy; len(busy) != len(parts) {
				f.t.Fatalf("worker %d is to keep the results of %d builds, and has a part in %d", w, len(busy), len(parts))
			}
		}
		deferred, engaged = deferred+waits, engaged+active
	}
	return deferred, engaged
}

func (f *farm) wantBacklog(when string, deferred, engaged int) {
	f.t.Helper()
	if d, e := f.backlog(); d != deferred || e != engaged {
		f.t.Fatalf("%s: %d deferred and %d ordinary assignments, want %d and %d", when, d, e, deferred, engaged)
	}
}

func (f *farm) hurry(key []byte, id ID) build.Command {
	return f.command(key, build.TypeHurry, &build.Hurry{Build: id})
}

// rebuild commits to a worker's first listed assignment, without a start.
func (f *farm) rebuild(w int) bool {
	leases := f.state().Assignments(build.AccountID(f.workers[w])).Leases
	if len(leases) == 0 || leases[0].Builder {
		return false
	}
	f.must(f.commitCommand(w, leases[0].Build, leases[0].Lease, result("a", build.StatusExited)))
	return true
}

// agreeAll rebuilds all that is listed, and wants the builds agreed.
func (f *farm) agreeAll(ids []ID) {
	f.t.Helper()
	for again := true; again; {
		again = false
		for w := range f.workers {
			again = f.rebuild(w) || again
		}
	}
	for _, id := range ids {
		if b := f.finished(id, script("aaa", "", "")); b.Verdict != build.Agreed {
			f.t.Fatalf("the build is %v: %s", b.Verdict, b.Reason)
		}
	}
	f.wantBacklog("at the end", 0, 0)
}

func TestDeferredRebuildsKeepNobodyBusy(t *testing.T) {
	f := houseFarm(t, 0, 3)
	ids := f.backlogOf(9) // each needs an idle builder
	f.tick(backlogMillis - 1)
	f.snapshotRestore(1)
	f.wantBacklog("without heartbeats", 18, 0)
	if n := f.probe().Internals().AgendaParties; n > 0 {
		t.Errorf("each entry looks at %d builds that only wait", n)
	}
	for w := range f.workers {
		leases := f.state().Assignments(build.AccountID(f.workers[w])).Leases
		if len(leases) != 2 || !leases[0].Deferred || f.build(leases[0].Build).Sequence > f.build(leases[1].Build).Sequence {
			t.Errorf("worker %d is not told its two oldest: %+v", w, leases)
		}
	}
	f.agreeAll(ids)
}

func TestOldRebuildsComeBeforeFirstRuns(t *testing.T) {
	f := houseFarm(t, 0, 3)
	ids := f.backlogOf(9)
	f.tick(backlogMillis + 100)
	f.wantBacklog("too old", 12, 6)
	first := f.submit(0, f.terms(build.LaneHouse))
	for range 2 {
		for w := range f.workers {
			f.rebuild(w)
		}
		f.duties()
		if f.build(first).State != build.Queued {
			t.Fatal("a first run has overtaken rebuilds that are due")
		}
	}
	f.must(f.command(f.requesters[0], build.TypeCancel, &build.Cancel{Build: first}))
	f.agreeAll(ids)
}

func TestFullBacklogGivesOrdinaryAssignments(t *testing.T) {
	f := houseFarm(t, 0, 3)
	for range 2 * backlogEach {
		b := f.build(f.backlogOf(1)[0])
		if i := slices.IndexFunc(b.Attempts, func(a build.Attempt) bool { return a.Active() && !a.Deferred }); i >= 0 {
			w := b.Attempts[i].Worker
			if n, _ := f.state().Backlog(w); n != backlogEach || f.worker(f.workerIndex(w)).Idle() {
				t.Errorf("a worker with %d deferred assignments got an ordinary one, or is idle with it", n)
			}
			return
		}
	}
	t.Error("the backlog has no bound")
}

func TestHurry(t *testing.T) {
	f := houseFarm(t, 0, 4)
	ids := f.backlogOf(3)
	f.refused(build.CodeNotAllowed, f.hurry(f.requesters[1], ids[0]))
	f.refused(build.CodeNotAllowed, f.hurry(f.workers[0], ids[0]))
	f.refused(build.CodeUnknownBuild, f.hurry(f.requesters[0], ID{1}))
	f.must(f.hurry(f.requesters[1], ID{}))
	f.must(f.hurry(f.genesis.Coordinators[0].Key, ID{}))
	f.wantBacklog("others hurried all of theirs", 6, 0)
	f.must(f.hurry(f.genesis.Coordinators[0].Key, ids[2]))
	f.wantBacklog("one is hurried", 4, 2)
	for _, a := range f.build(ids[2]).Attempts[1:] {
		if l := f.state().Assignments(a.Worker).Leases[0]; l.Build != ids[2] || l.Deferred {
			t.Errorf("the hurried build is not at the front: %+v", l)
		}
	}
	f.agreeAll(ids)

	undrawn := f.provisional(0)
	f.must(f.hurry(f.requesters[0], ID{}))
	f.duties()
	f.wantBacklog("hurried before the draw", 0, 2)
	f.agreeAll([]ID{undrawn})
}

func TestCIJobHurries(t *testing.T) {
	f := houseFarm(t, 0, 3)
	add := &build.ChangeCIRule{Rule: build.CIRule{Name: "app", System: build.GitLab, Payer: build.AccountID(f.requesters[0]), LifeMillis: jobLife}}
	job := f.jobOf(f.must(f.command(f.admin, build.TypeCIRule, add)), 0)
	f.must(f.command(job.Key, build.TypeReserveToken, &job.TokenUse))
	f.must(f.startJob(job, 2))
	f.requesters[1] = job.Key
	f.provisional(1)
	f.duties()
	f.must(f.hurry(job.Key, ID{}))
	f.wantBacklog("hurried", 0, 2)
}

// The outcomes are those of the releases, which do not know the command.
func TestEarlierRulesKnowNoHurry(t *testing.T) {
	f := houseFarm(t, build.RulesGuarded, 3)
	f.refused(build.CodeNotAllowed, f.hurry(f.requesters[0], ID{}))
	f.refused(build.CodeMalformed, f.hurry(f.workers[0], ID{}))
}

func TestSilentWorkerLosesItsBacklog(t *testing.T) {
	f := houseFarm(t, 0, 4)
	ids := f.backlogOf(8)
	seats := f.build(ids[0]).Attempts[1:]
	dead, alive := seats[0].Worker, f.workerIndex(seats[1].Worker)
	if n, _ := f.state().Backlog(dead); n < 2 {
		t.Fatalf("the worker has %d deferred assignments", n)
	}
	f.must(f.hurry(f.requesters[0], ids[0]))
	f.rebuild(alive)
	f.tick(f.genesis.Params.LeaseMillis)
	if n, _ := f.state().Backlog(dead); n > 0 {
		t.Errorf("the silent worker keeps %d assignments", n)
	}
	f.wantBacklog("replaced", 14, 1)
	f.agreeAll(ids)
}

func TestBacklogWaitsForAWorkerThatNobodyCanReplace(t *testing.T) {
	f := houseFarm(t, 0, 3)
	ids := f.backlogOf(6)
	f.submit(0, f.terms(build.LaneHouse))
	f.duties()
	f.tick(f.genesis.Params.LeaseMillis) // its builder is silent
	if deferred, _ := f.backlog(); deferred != 12 {
		t.Errorf("%d assignments are left of 12", deferred)
	}
	f.tick(backlogMillis)
	for range 2 {
		f.tick(f.genesis.Params.LeaseMillis)
	}
	f.passes(120_000) // the seats wait for the silent workers
	for _, id := range ids {
		if b := f.build(id); b.Verdict != build.TooFew {
			t.Errorf("no worker answers, and the build is %v", b.State)
		}
	}
}

func TestDisputesDoNotWait(t *testing.T) {
	f := houseFarm(t, 0, 6)
	b := f.finished(f.backlogOf(1)[0], func(_ int, a *build.Attempt) (string, build.Status) {
		if a.Round != build.RoundFirst && a.Deferred {
			t.Errorf("an assignment of the %v round is deferred", a.Round)
		}
		return script(" ba", "aba", "aaa")(0, a)
	})
	if b.Verdict != build.Judged {
		t.Errorf("the verdict is %v", b.Verdict)
	}
}

func TestBacklogAtRandom(t *testing.T) {
	f := houseFarm(t, 0, 5)
	var ids []ID
	for range 400 {
		w := f.rng.IntN(len(f.workers))
		leases := f.state().Assignments(build.AccountID(f.workers[w])).Leases
		switch n := f.rng.IntN(20); {
		case n < 5:
			terms := f.terms(build.LaneHouse)
			terms.Provisional = true
			if out := f.send(f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms}))[0]; out.Code == build.Done {
				ids = append(ids, out.Subject)
			}
		case n < 14 && len(leases) > 0:
			if l := leases[0]; !l.Deferred || n < 7 {
				if l.Builder || n%2 == 0 {
					f.must(f.command(f.workers[w], build.TypeStart, &build.LeaseRef{Build: l.Build, Lease: l.Lease}))
				}
				f.must(f.commitCommand(w, l.Build, l.Lease, result("a", build.StatusExited)))
			}
		case n == 14 && len(leases) > 0:
			f.must(f.command(f.workers[w], build.TypeAbandon, &build.LeaseRef{Build: leases[0].Build, Lease: leases[0].Lease}))
		case n == 15 && len(ids) > 0:
			f.must(f.hurry(f.requesters[0], ids[f.rng.IntN(len(ids))]))
		case n == 16:
			f.tick(f.rng.Int64N(3000))
		case n == 17:
			f.snapshotRestore(1)
		default:
			f.must(f.command(f.workers[w], build.TypeUpdate, &build.Update{Platforms: []string{"host"}}))
		}
		f.duties()
		f.open()
		f.backlog()
	}
	if !slices.ContainsFunc(ids, func(id ID) bool { return f.build(id).Verdict == build.Agreed }) {
		t.Error("no build was agreed")
	}
}
