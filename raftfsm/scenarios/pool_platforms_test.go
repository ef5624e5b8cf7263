package scenarios

import (
	"fmt"
	"reflect"
	"testing"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

func (f *farm) platformRow(name, value string, means build.Meaning, to string) build.Command {
	return f.command(f.admin, build.TypePlatformRow, &build.ChangePlatformRow{Row: build.PlatformRow{Name: name, Value: value, Means: means, To: to}})
}

func TestPlatformSettings(t *testing.T) {
	f, _ := spot(t)
	limits := build.PlatformLimits{TimeoutMillis: 1000, MaxMemoryBytes: 1 << 30}
	earlier := f.platformRow("Pool", "gpu", build.MeansKind, "a100")
	f.must(earlier)
	f.must(f.platformRow("POOL", "GPU", build.MeansPool, "pool"))
	f.must(earlier) // somebody has recorded it
	f.must(f.command(f.admin, build.TypePlatformLimits, &limits))
	f.snapshotRestore(1)
	f.same()
	want := build.Platforms{Rows: []build.PlatformRow{{Name: "POOL", Value: "GPU", Means: build.MeansPool, To: "pool"}}, Limits: limits}
	_, hashed, _ := f.probe().Hashed()
	if got := f.replicas[1].State().Platforms(); !reflect.DeepEqual(got, want) || !hashed {
		t.Errorf("the settings are %+v, or not in the state hash", got)
	}

	remove := &build.ChangePlatformRow{Remove: true, Row: build.PlatformRow{Name: "pool", Value: "gpu"}}
	f.refusedFor("only the admin", f.command(f.requesters[0], build.TypePlatformRow, remove))
	f.refusedFor("only the admin", f.command(f.requesters[0], build.TypePlatformLimits, &limits))
	f.refusedFor("no pool", f.platformRow("a", "*", build.MeansPool, "other"))
	f.refusedFor("a kind must have", f.platformRow("a", "*", build.MeansKind, "a b"))
	f.refusedFor("unknown meaning", f.platformRow("a", "*", "gpu", ""))
	f.refusedFor("may end with one *", f.platformRow("*a", "*", build.MeansIgnore, ""))
	f.refusedFor("above the maximum", f.command(f.admin, build.TypePlatformLimits, &build.PlatformLimits{TimeoutMillis: 2, MaxTimeoutMillis: 1}))
	f.refusedFor("16MiB", f.command(f.admin, build.TypePlatformLimits, &build.PlatformLimits{MemoryBytes: -1}))
	f.must(f.command(f.admin, build.TypePlatformRow, remove))
	f.refusedFor("no such row", f.command(f.admin, build.TypePlatformRow, remove))
	for i := range build.MaxPlatformRows {
		f.must(f.platformRow(fmt.Sprint("p", i), "*", build.MeansIgnore, ""))
	}
	f.refusedFor("the limit", f.platformRow("more", "*", build.MeansIgnore, ""))
	f.must(f.platformRow("p0", "*", build.MeansSilo, ""))
	f.same()

	old := twoKinds(t, build.RulesGuarded)
	old.refusedFor("only a registered worker", old.platformRow("a", "*", build.MeansIgnore, "")) // like any unknown command
	terms := old.terms(build.LaneSpot)
	terms.Kind = "intel"
	old.refused(build.CodeMalformed, old.command(old.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms}))
}

func TestOnlyTheKindOfTheTermsBuildsAndJudges(t *testing.T) {
	f := twoKinds(t, build.NewestRules)
	f.must(f.kindCommand("amd", span(0, 12)...))
	log, terms := f.certify(), f.terms(build.LaneSpot)
	terms.Kind = "arm"
	f.refusedFor("gavel worker kind", f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms}))
	terms.Kind = "amd"
	id := f.submit(0, terms)
	f.auctioned(id, prices(2)...)
	awarded := f.build(id).Clone()
	f.run(id, honest)
	f.deliver(id)
	f.duties()
	challenge := f.must(f.command(f.requesters[1], build.TypeChallenge, log.challengeOf(log.find(id))))
	for b, eligible := range map[*build.Build]int{awarded: 12, f.build(challenge): 12 - 3} {
		for _, c := range b.Eligible {
			if f.state().Kind(c.Worker) != "amd" {
				t.Errorf("worker %d is eligible", f.workerIndex(c.Worker))
			}
		}
		if len(b.Eligible) != eligible {
			t.Errorf("%d workers are eligible, want %d", len(b.Eligible), eligible)
		}
	}
	f.snapshotRestore(1)
	f.same()
}

// The builds of one entry share a computed field if they are alike, which builds for two kinds are not.
func TestBuildsForTwoKindsInAPrivatePool(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 7, replicas: 2, seed: 1})
	f.must(f.kindCommand("a", 0, 1, 2))
	f.must(f.kindCommand("b", 3, 4, 5))
	f.must(f.kindCommand("c", 6))
	submit := func(kind string) build.Command {
		terms := f.terms(build.LaneHouse)
		terms.Kind = kind
		return f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms})
	}
	f.refusedFor("Only workers of the kind c", submit("c"))
	for _, out := range f.send(submit("a"), submit("b")) {
		f.duties()
		f.run(out.Subject, honest)
		b := f.build(out.Subject)
		for _, a := range b.Attempts {
			if f.state().Kind(a.Worker) != b.Terms.Kind {
				t.Errorf("worker %d has built for the kind %s", f.workerIndex(a.Worker), b.Terms.Kind)
			}
		}
		if len(b.Attempts) != 3 {
			t.Errorf("the build for the kind %s has %d attempts", b.Terms.Kind, len(b.Attempts))
		}
	}
}

func TestAnOrderReachesThePoolsThatTheTableRoutesTo(t *testing.T) {
	f, _ := spot(t)
	f.extraPool(build.Pool{Name: "other", Lane: build.LaneSpot})
	order := f.must(f.command(f.requesters[0], build.TypeOpenOrder, orderOf(1000*credit)))
	routed := func() build.Terms {
		terms := f.terms(build.LaneSpot)
		terms.Pool = "other"
		return terms
	}
	f.must(f.submitFor(order, routed()))
	dear := routed()
	dear.Reserve++
	dear.Value = auction.Constant(dear.Reserve)
	f.refusedFor("a maximum price", f.submitFor(order, dear))
	f.must(f.platformRow("pool", "*", build.MeansRefuse, ""))
	f.refusedFor("is for pool", f.submitFor(order, routed()))
	f.must(f.platformRow("size", "large", build.MeansPool, "other"))
	f.must(f.submitFor(order, routed()))
	if o, _ := f.state().StandingOrder(order); o.Held != 2*routed().Budget {
		t.Errorf("the order holds %s credits", o.Held)
	}
}

func TestOnlyAnOrderWithTestsOnceTakesTermsWithoutRebuilds(t *testing.T) {
	f, _ := spot(t)
	open, terms := orderOf(100*credit), f.terms(build.LaneSpot)
	terms.SamplePPM = 0
	f.refusedFor("sampling rate", f.submitFor(f.must(f.command(f.requesters[0], build.TypeOpenOrder, open)), terms))
	open.Order.TestsOnce = true
	order := f.must(f.command(f.requesters[0], build.TypeOpenOrder, open))
	f.must(f.submitFor(order, terms))
	terms.SamplePPM = 1
	f.refusedFor("sampling rate", f.submitFor(order, terms))
}

func FuzzPlatformRecords(f *testing.F) {
	records := func() []wire.Record {
		return []wire.Record{new(build.Platforms), new(build.ChangePlatformRow), new(build.NameHost), new(build.Terms), new(build.Claim)}
	}
	for _, r := range append(records(), &build.Terms{Kind: "a"}, &build.Claim{Kind: "a"}, &build.Claim{Kind: "a", LeftOut: ".t"}) {
		f.Add(wire.Encode(r))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		for _, r := range records() {
			if wire.Decode(raw, r) == nil && string(wire.Encode(r)) != string(raw) {
				t.Errorf("%T has two encodings", r)
			}
		}
	})
}
