package buildsize

import (
	"math/rand/v2"
	"testing"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/verify/attest"
)

func TestASizeMustMatchItsAction(t *testing.T) {
	plain, large := &action.Action{}, &action.Action{Limits: attest.Limits{CPUMillis: 4000, MemoryBytes: 64 << 30}}
	small, shift := &action.Action{Limits: attest.Limits{MemoryBytes: 1 << 20}}, &action.Action{Argv: []string{attest.ShiftCommand, "2"}}
	for i, c := range []struct {
		size       build.Size
		a          *action.Action
		rows       []*action.Action
		flat, rate bool // whether such pools take it
	}{
		{build.Size{CPUMillis: 8000}, plain, nil, true, true},
		{build.Size{CPUMillis: 1000, Rows: 1}, plain, nil, false, false},
		{build.Size{CPUMillis: 1000, MemoryBytes: 1 << 20}, plain, nil, false, false},
		{Of(large, nil), large, nil, true, true},
		{build.Size{CPUMillis: 4000}, large, nil, true, false},
		{build.Size{CPUMillis: 1000, MemoryBytes: 64 << 30}, large, nil, false, false},
		{build.Size{CPUMillis: 1000}, shift, []*action.Action{plain, plain}, false, false},
		{build.Size{CPUMillis: 1000, Rows: 2}, shift, []*action.Action{plain, large}, false, false},
		{build.Size{CPUMillis: 4000, MemoryBytes: 64 << 30, Rows: 2}, shift, []*action.Action{plain, large}, true, true},
		{build.Size{CPUMillis: 1000, MemoryBytes: 1 << 20, Rows: 2}, shift, []*action.Action{plain, small}, false, false},
	} {
		flat, rate := Check(c.size, c.a, c.rows, &build.Pool{Lane: build.LaneLease}), Check(c.size, c.a, c.rows, &build.Pool{Lane: build.LaneRate})
		if (flat == nil) != c.flat || (rate == nil) != c.rate {
			t.Errorf("case %d: %v; in a rate pool %v", i, flat, rate)
		}
	}
}

func TestExpect(t *testing.T) {
	ran := func(status string, exit uint32, millis ...int64) *gavelv1.Build {
		b := &gavelv1.Build{Status: status, ExitCode: exit, LimitMillis: 10_000, Size: &gavelv1.Size{CpuMillis: 1000}}
		for _, m := range millis {
			b.Attempts = append(b.Attempts, &gavelv1.Attempt{Agreed: true, WorkedMillis: m})
		}
		return b
	}
	ok := func(millis ...int64) *gavelv1.Build { return ran("exited", 0, millis...) }
	for name, c := range map[string]struct {
		earlier []*gavelv1.Build
		want    Estimate
	}{
		"none":              {nil, Estimate{}},
		"one overstates":    {[]*gavelv1.Build{ok(9000, 5000, 4900)}, Estimate{Millis: 5000}},
		"the middle one":    {[]*gavelv1.Build{ok(6000), ok(5000), ok(5200), ok(4100), ok(4100)}, Estimate{Millis: 5200}},
		"it has grown":      {[]*gavelv1.Build{ok(30_000), ran(Stopped, 0, 10_000), ok(50), ok(50)}, Estimate{Millis: 30_000}},
		"it failed at once": {[]*gavelv1.Build{ran("exited", 2, 10), ok(5000)}, Estimate{Millis: 5000}},
		"it was stopped":    {[]*gavelv1.Build{ran(Stopped, 0, 10_000), ok(50)}, Estimate{Millis: 20_000, Guess: true}},
	} {
		if got, known := Expect(c.earlier, 1000); got != c.want || known != (c.earlier != nil) {
			t.Errorf("%s: %+v, %v", name, got, known)
		}
	}
	if got, _ := Expect([]*gavelv1.Build{ok(5000)}, 4000); !got.Guess {
		t.Errorf("a run on other cores gives %+v", got)
	}
}

// Whatever the pool's rules, the terms are valid, a stopped build gets more time until its timeout, and the farm's
// record tells which amounts the user has named.
func TestStoppedBuildsReachTheirTimeout(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		pool := &build.Pool{Lane: build.LaneRate, Rate: build.DefaultRateRules()}
		pool.Rate.Multiple, pool.Rate.FloorMillis = 1+r.Uint32N(5), r.Int64N(2)*2500
		terms := &build.Terms{Platform: "host", TimeoutMillis: 1 + r.Int64N(3_600_000), Validators: 1 + r.Uint32N(3), SamplePPM: 1 + r.Uint32N(draw.PPM)}
		for e := (Estimate{Millis: r.Int64N(5000)}); ; {
			if err := Declare(terms, new(build.Params), pool, build.Size{CPUMillis: 1000}, e, Caps{}); err != nil || pool.LimitMillis(terms) <= e.Outran {
				t.Fatalf("seed %d: %v, %+v after %d ms", seed, err, terms, e.Outran)
			}
			named, marked := Caps{}, *terms
			if r.IntN(2) == 0 {
				named.Price = new(terms.Reserve + escrow.Credits(r.IntN(2))*escrow.One)
			}
			if r.IntN(2) == 0 {
				named.Budget = new(terms.Budget + escrow.Credits(r.IntN(2))*escrow.One)
			}
			named.Mark(&marked, new(build.Params), pool)
			found := CapsOf(&marked, new(build.Params), pool)
			if err := marked.Validate(new(build.Params), pool); err != nil || (found.Price == nil) != (named.Price == nil) || (found.Budget == nil) != (named.Budget == nil) {
				t.Fatalf("seed %d: %v, %+v", seed, err, marked)
			}
			if e = After(pool.LimitMillis(terms)); e.Outran == terms.TimeoutMillis {
				break
			}
		}
	}
}

// A first build declared no size in a spot pool, and later ones declared the default memory as 0. So a seller with 1 GiB
// won every build, and a machine with too few processors could win the first action of a kind from Bazel.
func TestABuildDeclaresItsSizeAlsoWithAGuessedTime(t *testing.T) {
	for _, lane := range []build.Lane{build.LaneSpot, build.LaneLease, build.LaneBatch, build.LaneLottery} {
		for size, want := range map[build.Size]build.Size{
			{CPUMillis: 1000}:                         {Millis: 60_000, CPUMillis: 1000, MemoryBytes: 2 << 30},
			{CPUMillis: 1000, MemoryBytes: 512 << 20}: {Millis: 60_000, CPUMillis: 1000, MemoryBytes: 512 << 20},
			{CPUMillis: 2000}:                         {Millis: 60_000, CPUMillis: 2000, MemoryBytes: 2 << 30},
			{CPUMillis: 1000, MemoryBytes: 6 << 30}:   {Millis: 60_000, CPUMillis: 1000, MemoryBytes: 6 << 30},
		} {
			terms := &build.Terms{TimeoutMillis: 600_000}
			err := Declare(terms, new(build.Params), &build.Pool{Lane: lane}, size, Estimate{Millis: 1000, Guess: true}, Caps{})
			if err != nil || terms.Size != want {
				t.Errorf("%v, %+v: the terms declare %+v, %v", lane, size, terms.Size, err)
			}
		}
	}
}

func TestTheDefaultMemoryRaisesNoPriceInARatePool(t *testing.T) {
	for coreBytes, want := range map[uint64]uint64{4 << 30: 2 << 30, 2 << 30: 2 << 30, 1 << 30: 0} {
		pool := &build.Pool{Lane: build.LaneRate, Rate: build.DefaultRateRules()}
		pool.Rate.CoreBytes = coreBytes
		plain, terms := &action.Action{}, &build.Terms{TimeoutMillis: 600_000}
		if err := Declare(terms, new(build.Params), pool, Of(plain, nil), Estimate{Millis: 60_000}, Caps{}); err != nil {
			t.Fatal(err)
		}
		if err := Check(terms.Size, plain, nil, pool); err != nil || terms.Size.MemoryBytes != want || terms.Reserve != 4_800_400 {
			t.Errorf("a core of %d bytes: the terms declare %+v for %v credits, %v", coreBytes, terms.Size, terms.Reserve, err)
		}
	}
}
