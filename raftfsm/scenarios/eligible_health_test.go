package scenarios

import (
	"slices"
	"strings"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

func (f *farm) reports(w int, sickness build.Sickness) build.Command {
	return f.command(f.workers[w], build.TypeHealth, &build.Health{Sickness: sickness})
}

func TestASickWorkerDrainsUntilItIsHealthy(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, replicas: 2})
	f.must(f.reports(0, build.SickEngine))
	f.must(f.hello(0))
	f.snapshotRestore(1)
	f.must(f.hello(0))
	if w := f.worker(0); !w.Draining || w.Absent || f.state().Presence(w.ID).Sickness != build.SickEngine {
		t.Errorf("the sick worker is %+v", w)
	}
	f.must(f.reports(0, build.Healthy))
	if !f.takesWork(0) {
		t.Error("a worker that has recovered gets no work")
	}

	f.must(f.command(f.workers[1], build.TypeUpdate, &build.Update{Platforms: []string{"host"}, Draining: true}))
	f.must(f.reports(1, build.SickDisk))
	f.must(f.reports(1, build.Healthy))
	if f.takesWork(1) {
		t.Error("a recovery has ended the owner's drain")
	}

	f.must(f.reports(2, build.SickSandbox))
	f.must(f.command(f.workers[2], build.TypeArrive, &build.Arrive{Process: [16]byte{1}}))
	if !f.takesWork(2) {
		t.Error("a new process has the sickness of the old one")
	}
	f.refused(build.CodeMalformed, f.command(f.workers[2], build.TypeHealth, rawPayload{4}))
	f.same()
}

func TestRules11KnowNoSickness(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, replicas: 1, under: build.RulesShared})
	if out := f.send(f.reports(0, build.SickDisk))[0]; out.Code == build.Done || !f.takesWork(0) {
		t.Errorf("the outcome is %+v", out)
	}
}

func TestABuildWaitsAMinuteForASickWorker(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, replicas: 1})
	submit := func() ID {
		terms := f.terms(build.LaneHouse)
		terms.DeadlineMillis = f.state().Now() + 10*sickWaitMillis
		return f.submit(0, terms)
	}
	f.must(f.reports(0, build.SickDisk))
	late := submit()
	f.passes(sickWaitMillis - 5000)
	soon := submit()
	if b := f.build(late); b.State != build.Queued {
		t.Fatalf("before its time is over the build is %v", b.State)
	}
	f.passes(5000)
	if b := f.build(late); b.Verdict != build.Expired {
		t.Errorf("after its time the build is %v", b.State)
	}
	f.must(f.reports(0, build.Healthy))
	f.duties()
	if b := f.build(soon); b.Builder() == nil {
		t.Errorf("after the recovery the build is %v", b.State)
	}

	f.must(f.reports(0, build.SickDisk))
	f.must(f.command(f.workers[1], build.TypeUpdate, &build.Update{Draining: true})) // removed
	why := f.refused(build.CodeTooFew, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: f.terms(build.LaneHouse)}))
	if !strings.Contains(why, f.worker(0).Name+" is sick: its disk") {
		t.Errorf("the refusal says %q", why)
	}
	f.must(f.command(f.workers[0], build.TypeUpdate, &build.Update{Platforms: []string{build.PlatformImages}}))
	why = f.refused(build.CodeTooFew, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: f.terms(build.LaneHouse)}))
	if strings.Contains(why, "sick") {
		t.Errorf("the refusal blames a worker that runs only images: %q", why)
	}
}

func TestSicknessFreesNobodyFromASeatOrFromTheOdds(t *testing.T) {
	for _, lane := range []build.Lane{build.LaneHouse, build.LaneSpot} {
		p := newPlot(t, lane, 8, 0, build.NewestRules)
		p.must(p.reports(7, build.SickDisk))
		id := p.awarded()
		for w := range 7 {
			p.must(p.reports(w, build.SickEngine))
		}
		p.firstRunEnds(id)
		b := p.build(id)
		if seated := len(b.Round(build.RoundFirst)) - 1; seated != int(b.Terms.Validators) || b.Odds.Parties != 8 || b.Domains != 7 {
			t.Errorf("%v: %d sick workers have a seat, %d are eligible, and the odds are %+v", lane, seated, b.Domains, b.Odds)
		}
	}
}

func TestABuilderThatGaveUpIsDrawnLast(t *testing.T) {
	for _, c := range []struct {
		lane    build.Lane
		workers int
		rules   build.Rules
	}{{build.LaneSpot, 7, build.NewestRules}, {build.LaneHouse, 5, build.NewestRules}, {build.LaneHouse, 3, build.NewestRules}, {build.LaneHouse, 5, build.RulesShared}} {
		p := newPlot(t, c.lane, c.workers, 0, c.rules)
		const builds = 12
		seats := 0
		for range builds {
			id := p.awarded()
			first := *p.build(id).Builder()
			p.givesUp(id, &first)
			p.comeBack()
			p.firstRunEnds(id)
			b := p.ends(id, honest) // the judge checks the transcript
			if b.Verdict != build.Agreed {
				t.Fatalf("%+v: the verdict is %v", c, b.Verdict)
			}
			if slices.ContainsFunc(b.Attempts, func(a build.Attempt) bool { return a.Worker == first.Worker && a.Seat > 0 }) {
				seats++
			}
		}
		switch {
		case c.rules == build.RulesShared && seats > 0, c.workers == 3 && seats == builds:
		case c.rules == build.RulesShared, c.workers == 3, seats > 0:
			t.Errorf("%+v: the builder that gave up has validated %d of %d builds", c, seats, builds)
		}
	}
}

func TestASickWorkerLosesItsHolder(t *testing.T) {
	f := leaseFarm(t, 5, 9)
	w := f.buyLease(0, 2, credit)
	for f.worker(w).LeasedTo == (ID{}) {
		f.tick(1000)
	}
	f.must(f.reports(w, build.SickEngine))
	if worker := f.worker(w); worker.LeasedTo != (ID{}) || !worker.Draining {
		t.Errorf("the sick worker is %+v", worker)
	}
}

// The judge once put a suspended worker that had given up behind the other suspended ones, and the farm did not.
func TestSuspendedWorkersKeepTheirOrderAlsoIfTheyGaveUp(t *testing.T) {
	for seed := range uint64(8) {
		f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 5, replicas: 1, seed: seed})
		f.suspendFirst(5)
		p := &plot{tooledFarm: &tooledFarm{farm: f, lane: build.LaneHouse}}
		id := p.awarded()
		p.givesUp(id, f.build(id).Builder())
		p.comeBack()
		p.firstRunEnds(id)
		if b := p.ends(id, honest); b.Verdict != build.Agreed { // the judge checks the transcript
			t.Fatalf("the verdict is %v", b.Verdict)
		}
	}
}
