package scenarios

import (
	"strings"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

// sizeCommand registers a worker with four slots and the size that a letter names: L has 8 processors and 8 GiB, c has
// one processor, m has 3 GiB, and o is an older release that states no processors.
func (f *farm) sizeCommand(w int, size byte) build.Command {
	room := build.Room{InputBytes: 4 << 30, ImageBytes: 32 << 30, MemoryBytes: 8 << 30, CPUMillis: 8000}
	switch size {
	case 'c':
		room.CPUMillis = 1000
	case 'm':
		room.MemoryBytes = 3 << 30
	case 'o':
		room.CPUMillis = 0
	}
	x := f.worker(w)
	return f.command(f.workers[w], build.TypeRegister, &build.Register{
		Key: f.workers[w], Name: x.Name, Pool: x.Pool, Operator: x.Operator, Machine: x.Machine, Class: x.Class,
		Platforms: []string{build.PlatformHost, build.PlatformImages}, Slots: 4, Sandbox: build.Sandbox{Profiles: withRoot, Room: room},
	})
}

// newSizedFarm has a worker for each letter of sizeCommand. The last one is the cheapest.
func newSizedFarm(t *testing.T, lane build.Lane, sizes string) *tooledFarm {
	f := newTooledFarm(t, lane, strings.Repeat("a", len(sizes)), 0)
	f.certify() // the second implementation judges each transcript
	for w := range sizes {
		f.must(f.sizeCommand(w, sizes[w]))
	}
	return f
}

func sizeOf(cpuMillis uint32, gibibytes uint64) func(*build.Terms) {
	return func(t *build.Terms) {
		t.Size = build.Size{Millis: 1_000, CPUMillis: cpuMillis, MemoryBytes: gibibytes << 30}
	}
}

var sizedLanes = []build.Lane{build.LaneHouse, build.LaneSpot, build.LaneRate, build.LaneBatch, build.LaneLottery}

// The cheapest seller had one processor. He won each build that declared two, was stopped at the time limit, and was fined.
func TestOnlyMachinesThatAreLargeEnoughGetABuild(t *testing.T) {
	for _, lane := range sizedLanes {
		for _, c := range []struct {
			last        string
			cpuMillis   uint32
			gibibytes   uint64
			image, gets bool
		}{
			{"c", 2000, 0, false, false},
			{"c", 2000, 0, true, false},
			{"c", 1000, 6, false, true},
			{"m", 8000, 6, true, false},
			{"m", 8000, 3, false, true},
			{"o", 2000, 0, false, true},
		} {
			f := newSizedFarm(t, lane, "LLLLLLL"+c.last)
			id := f.awarded(sizeOf(c.cpuMillis, c.gibibytes), func(t *build.Terms) {
				if c.image {
					inImage(t)
				}
			})
			b := f.build(id)
			if f.eligible(b, 7) != c.gets || (b.Classes.Domains == 8) == c.gets {
				t.Errorf("%v, %+v: the last worker's eligibility is wrong, or the record counts colluders among %d", lane, c, b.Classes.Domains)
			}
			if b := f.ends(id, honest); b.Verdict != build.Agreed {
				t.Errorf("%v, %+v: %v", lane, c, b.Verdict)
			}
			f.snapshotRestore(1)
		}
	}
}

// A buyer gave --cpus 64, got two processors, and was billed for 64.
func TestAPoolWithPricesRefusesASizeThatTooFewHave(t *testing.T) {
	for _, c := range []struct {
		sizes     string
		cpuMillis uint32
		gibibytes uint64
		want      string
	}{
		{"LLLLLLLL", 64_000, 0, "--cpus 8"},
		{"LLLLLccc", 4_000, 6, "--cpus 1"},
		{"LLLLLmmm", 4_000, 6, "--memory 3072MiB"},
		{"LLLLLLLc", 8_500, 64, "--cpus 8 --memory 8192MiB"},
		{"LLLLLL" + strings.Repeat("c", 10), 2_000, 0, "--cpus 1"}, // six would do alone, but four of the sixteen may collude
	} {
		f := newSizedFarm(t, build.LaneSpot, c.sizes)
		terms := f.terms(build.LaneSpot)
		sizeOf(c.cpuMillis, c.gibibytes)(&terms)
		terms.Budget = f.leastSpotBudget(&terms)
		if out := f.refused(build.CodeTooFew, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms})); !strings.HasSuffix(out, "works is "+c.want) {
			t.Errorf("%+v: the refusal is %q", c, out)
		}
	}
}

// A rate pool refused --cpus 64 for lack of stake or credits, and named no size. Its advice for a long build did not
// name the time.
func TestARatePoolNamesTheSizeBeforeTheStakeAndTheBalance(t *testing.T) {
	const sellers = "ask for more --validators. Otherwise the sellers need more stake (gavel worker stake)"
	for _, c := range []struct {
		under     build.Rules
		cpuMillis uint32
		poor      bool
		code      build.Code
		has, ends string
	}{
		{build.NewestRules, 64_000, false, build.CodeTooFew, "64 processors", "works is --cpus 8"},
		{build.NewestRules, 64_000, true, build.CodeTooFew, "64 processors", "works is --cpus 8"},
		{build.NewestRules, 8_000, false, build.CodeTooFew, "require; give a shorter --expect-time", sellers},
		{build.NewestRules, 8_000, true, build.CodeFunds, "the balance", "add credits"},
		{build.RulesFair, 64_000, false, build.CodeTooFew, "require; declare a smaller size", "ask for more --validators"},
		{build.RulesFair, 64_000, true, build.CodeFunds, "the balance", "add credits"},
	} {
		f := newTooledFarm(t, build.LaneRate, "aaaaaaaa", c.under)
		for w := range f.workers {
			if c.under.Has(build.RuleMachineSizes) {
				f.must(f.sizeCommand(w, 'L'))
			}
			f.must(f.command(f.workers[w], build.TypeStake, &build.Stake{Amount: -19_950 * credit}))
		}
		terms := f.sized(60_000, func(t *build.Terms) { t.Size.CPUMillis = c.cpuMillis })
		if c.poor {
			terms.Budget = 200_000 * credit
		}
		out := f.refused(c.code, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms}))
		if !strings.Contains(out, c.has) || !strings.HasSuffix(out, c.ends) {
			t.Errorf("%+v: the refusal is %q", c, out)
		}
	}
}

func TestAPrivatePoolPrefersALargeBuilderAndRunsEveryBuild(t *testing.T) {
	f := newSizedFarm(t, build.LaneHouse, "cccL")
	for range 5 {
		id := f.awarded(sizeOf(4000, 0))
		if builder := f.workerIndex(f.build(id).Builder().Worker); builder != 3 {
			t.Errorf("worker %d builds beside an idle machine that is large enough", builder)
		}
		f.ends(id, honest)
	}
	if b := f.ends(f.awarded(sizeOf(64_000, 64)), honest); b.Verdict != build.Agreed {
		t.Errorf("a build that is too large for all machines ends as %v", b.Verdict)
	}
}

// A seller with 8 GiB and four slots won four builds of 6 GiB, and ran them in turn beside idle workers.
func TestABuilderMustHaveRoomBesideItsOtherBuilds(t *testing.T) {
	for _, lane := range []build.Lane{build.LaneHouse, build.LaneSpot, build.LaneRate} {
		for _, c := range []struct {
			cpuMillis uint32
			gibibytes uint64
			maximum   int
		}{{1000, 6, 1}, {5000, 0, 1}, {4000, 3, 2}, {1000, 2, 4}} {
			f := newSizedFarm(t, lane, "LLLLLLLL")
			builds := map[ID]int{}
			for range 6 {
				builds[f.build(f.awarded(sizeOf(c.cpuMillis, c.gibibytes))).Builder().Worker]++
			}
			for w, n := range builds {
				cheapest := lane != build.LaneHouse && f.workerIndex(w) == 7
				if n > c.maximum || cheapest && n != c.maximum {
					t.Errorf("%v, %+v: worker %d has %d builds at once", lane, c, f.workerIndex(w), n)
				}
			}
			f.snapshotRestore(1)
		}
	}
}

// Builds that one entry awards must see each other, although the indexes are updated only afterwards.
func TestARatePoolCountsTheAwardsOfOneEntry(t *testing.T) {
	f := newSizedFarm(t, build.LaneRate, "LLLLLLLL")
	var whole []ID
	for range 8 {
		whole = append(whole, f.awarded(sizeOf(8000, 0)))
	}
	var waiting []ID
	for range 3 {
		waiting = append(waiting, f.awarded(sizeOf(4000, 0)))
	}
	f.must(f.command(f.requesters[0], build.TypeCancel, &build.Cancel{Build: whole[0]}))
	f.duties()
	for i, id := range waiting {
		if b := f.build(id); (b.Builder() != nil) != (i < 2) {
			t.Errorf("waiting build %d is %v after one machine of 8 processors became free", i, b.State)
		}
	}
}

func TestSmallBuildsDoNotStarveALargeOne(t *testing.T) {
	f := newSizedFarm(t, build.LaneHouse, "LLL")
	var older []ID
	for range 3 {
		older = append(older, f.awarded(sizeOf(5000, 0)))
	}
	large := f.awarded(sizeOf(8000, 0), func(t *build.Terms) { t.DeadlineMillis = f.state().Now() + 4_000 })
	for range 3 {
		if b := f.build(f.awarded(sizeOf(3000, 0))); b.Builder() == nil {
			t.Fatal("a small build waits although it fits")
		}
	}
	f.must(f.command(f.requesters[0], build.TypeCancel, &build.Cancel{Build: older[0]}))
	f.duties()
	if b := f.build(large); b.State != build.Queued || b.AuctionNumber > 0 {
		t.Fatalf("without room the large build is %v, after %d draws", b.State, b.AuctionNumber)
	}
	f.tick(2_000)
	f.duties()
	if b := f.build(large); b.Builder() == nil {
		t.Errorf("an overdue build is %v, although only younger builds take its room", b.State)
	}
}

func TestOlderRulesRefuseStatedProcessors(t *testing.T) {
	f := newTooledFarm(t, build.LaneHouse, "aaa", build.RulesFair)
	f.refused(build.CodeMalformed, f.sizeCommand(0, 'L'))
	f.must(f.sizeCommand(0, 'o'))
}
