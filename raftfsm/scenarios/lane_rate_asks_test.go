package scenarios

import (
	"strings"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func (f *farm) askDuty(w int) AskDuty {
	return f.state().Assignments(build.AccountID(f.workers[w])).Asks[0]
}

// wantSilence wants a farm that asks nothing of anybody.
func (f *farm) wantSilence() {
	f.t.Helper()
	f.duties()
	if _, waits, _ := f.probe().Deadlines(); waits || len(f.probe().Secrets()) > 0 {
		f.t.Fatalf("the market has a deadline (%t), or one of the secrets %v", waits, f.probe().Secrets())
	}
	for w, k := range f.workers {
		if d := f.askDuty(w); !d.Sealed || d.Opens != 0 || f.account(k).Held != 0 {
			f.t.Fatalf("worker %d has the duty %+v, and %v held", w, d, f.account(k).Held)
		}
	}
}

func TestRatesStandUntilTheyAreReplaced(t *testing.T) {
	f := rateFarm(t, farmOptions{}, risingRates(8)...)
	f.wantSilence()
	open := f.seal("pool", map[int]askTerms{0: {9_000, 1}, 7: {500, 1}})
	if d := f.askDuty(0); d.Stands || !d.Sealed {
		t.Errorf("a worker that has sealed a new ask has the duty %+v", d)
	}
	f.tick(9_999)
	f.snapshotRestore(1)
	if d := f.askDuty(0); d.Opens != 0 {
		t.Fatal("an ask is replaced before it has stood for an epoch")
	}
	f.tick(1)
	id := f.submit(0, f.sized(50))
	f.wantAward(id, 0, 2_000) // at the old asks, while the new ones are opened
	f.runTimed(id, 50, takes(50))
	open()
	f.wantSilence()
	if d := f.askDuty(0); !d.Stands || d.Standing != 9_000 {
		t.Errorf("after the epoch the duty is %+v", d)
	}
	f.wantAward(f.submit(0, f.sized(50)), 7, 2_000)
	f.same()
}

// While an ask can still be opened nobody reads the others. One that is never opened costs its bond, and the old one stands.
func TestUnopenedRateCostsItsBond(t *testing.T) {
	f := rateFarm(t, farmOptions{}, risingRates(8)...)
	worker := build.AccountID(f.workers[0])
	before := f.balance(worker)
	f.seal("pool", map[int]askTerms{0: {9_000, 1}})
	f.standRates(map[int]askTerms{1: {7_777, 1}})
	f.snapshotRestore(1)
	public := f.market("pool").Public()
	if rate, _ := public.Rate(build.AccountID(f.workers[1])); rate != 2_000 || public.Epoch.Asks[0].Price+public.Epoch.Asks[1].Price != 0 || len(f.probe().Secrets()) != 1 {
		t.Errorf("an opened ask can be read: %+v, secrets %v", public.Epoch, f.probe().Secrets())
	}
	f.tick(2_000)
	if rate, _ := f.market("pool").Public().Rate(build.AccountID(f.workers[1])); rate != 7_777 || len(f.probe().Secrets()) != 0 {
		t.Errorf("a shut ask holds the epoch up: the other's rate is %d", rate)
	}
	f.tick(30_000)
	if lost := before - f.balance(worker); lost != 4*validatorRate {
		t.Errorf("the worker lost %v", lost)
	}
	f.wantSilence()
	f.wantAward(f.submit(0, f.sized(50)), 0, 3_000)
	f.same()
}

// The fastest worker of a new farm is not paid the validators' rate because the others' asks are late.
func TestFirstBuildWaitsForFirstRates(t *testing.T) {
	for _, late := range []bool{true, false} {
		f := newFarm(t, farmOptions{lane: build.LaneRate, workers: 6, replicas: 2, drop: 1_000 * credit, stake: 100 * credit})
		id := f.submit(0, f.sized(50))
		f.standRates(map[int]askTerms{5: {6_000, 1}})
		if b := f.build(id); b.State != build.Queued {
			t.Fatalf("after one ask the build is %v", b.State)
		}
		if late { // first asks do not wait for the epoch's end
			f.standRates(map[int]askTerms{0: {1_000, 1}, 1: {2_000, 1}, 2: {3_000, 1}, 3: {4_000, 1}, 4: {5_000, 1}})
			f.wantAward(id, 0, 2_000)
		} else {
			f.tick(5_000)
			f.wantAward(id, 5, validatorRate)
		}
		if now := f.state().Now(); late && now > 1_000 {
			t.Errorf("the award came after %d ms", now)
		}
	}
}

func TestDearWorkersAreNotEligible(t *testing.T) {
	rates := append(risingRates(6), validatorRate+1)
	f := rateFarm(t, farmOptions{}, rates...)
	f.must(f.command(f.workers[0], build.TypeUpdate, &build.Update{Platforms: []string{"host"}, MinFee: 50 * credit})) // only flat pools ask for it
	b := f.runTimed(f.submit(0, f.sized(50)), 50, takes(50))
	if b.Verdict != build.Agreed || b.Domains != 6 || b.Builder().Worker != build.AccountID(f.workers[0]) {
		t.Errorf("the build is %v among %d domains", b.Verdict, b.Domains)
	}
	f.standRates(map[int]askTerms{5: {validatorRate + 1, 1}})
	why := f.refused(build.CodeTooFew, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: f.sized(50)}))
	if !strings.Contains(why, "ask more than the validators' rate of 0.02") {
		t.Errorf("the refusal is %q", why)
	}
}

// Whatever the others ask, and whoever is drawn, no ask earns a worker more than its cost does.
func TestAskingOnesCostIsBest(t *testing.T) {
	const cost = 3_500
	for _, m := range []uint32{0, 3} {
		earned := func(ask escrow.Credits) (sum escrow.Credits) {
			f := rateFarm(t, farmOptions{replicas: 1, rules: func(p *build.Pool, _ *build.Params) { p.Settings.Chance = m }}, ask, 2_000, 3_000, 4_000, 5_000, 6_000, 7_000)
			for range 18 { // enough that the worker is drawn, whatever the farm's id
				id := f.submit(0, f.sized(980))
				f.duties()
				if b := f.build(id); f.workerIndex(b.Builder().Worker) == 0 {
					sum += b.Share - cost
				}
				f.must(f.command(f.requesters[0], build.TypeCancel, &build.Cancel{Build: id}))
			}
			return sum
		}
		truthful := earned(cost)
		if (truthful > 0) != (m == 3) {
			t.Errorf("m = %d: the true cost earns %d", m, truthful)
		}
		for _, ask := range []escrow.Credits{0, 1_999, 2_500, 3_999, 4_999, 5_001, validatorRate} {
			if got := earned(ask); got > truthful {
				t.Errorf("m = %d: an ask of %d earns %d, the true cost %d", m, ask, got, truthful)
			}
		}
	}
}

func TestRatePoolHandsOverItsKey(t *testing.T) {
	f := rateFarm(t, farmOptions{}, 1_000, 1_000, 1_000, 1_000, 1_000, 1_000, 1_000)
	f.bindKeys()
	old := f.submit(0, f.sized(50))
	f.duties()
	f.handOver()
	f.duties()
	if len(f.state().FormerKeys()) != 1 {
		t.Fatal("the key was not handed over")
	}
	for _, id := range []ID{old, f.submit(0, f.sized(50))} {
		if b := f.runTimed(id, 50, takes(50)); b.Verdict != build.Agreed {
			t.Errorf("a build is %v, %v", b.State, b.Verdict)
		}
	}
	f.wantSilence()
	f.same()
}
