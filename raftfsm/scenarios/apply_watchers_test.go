package scenarios

import (
	"fmt"
	"slices"
	"testing"

	"gavel/internal/testkit/longtest"
	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

// timeless is what is asked of a worker, without times that a heartbeat changes.
func timeless(a Assignments) string {
	for i := range a.Leases {
		a.Leases[i].LeaseUntil, a.Leases[i].BoundUntil = 0, 0
	}
	a.Uploads = slices.Clone(a.Uploads)
	for i := range a.Uploads {
		a.Uploads[i].Until = 0
	}
	return fmt.Sprintf("%+v", a)
}

// Whoever is asked for something new is told, and so is whoever follows a build: after each of
// many random entries everything is compared with what it was before. Nobody may be forgotten,
// because a worker that is not told would wait for ever.
func TestEveryEntryWakesThoseItConcerns(t *testing.T) {
	longtest.Slow(t)
	seed := longtest.Seed(t)
	for i, lane := range []build.Lane{build.LaneSpot, build.LaneHouse, build.LaneBatch, build.LaneLease, build.LaneLottery, build.LaneRate} {
		t.Run(lane.String(), func(t *testing.T) {
			t.Parallel()
			rules := build.NewestRules
			if lane != build.LaneRate && (seed+uint64(i))%3 == 1 {
				rules = build.Rules(1 + seed%2)
			}
			c := newChaosUnder(t, rules, lane, lane == build.LaneSpot, seed+uint64(i), 1)
			f := c.replicas[0]
			asked, versions := map[ID]string{}, map[ID]uint64{}
			for _, k := range c.workers {
				asked[build.AccountID(k)] = timeless(f.State().Assignments(build.AccountID(k)))
			}
			spared := 0
			for c.applied < longtest.Runs(20_000, 1_000) {
				before := f.State().Index()
				c.step()
				known := f.State().Index() == before+1 // of several entries only the last one's concerns are
				for _, k := range c.workers {
					id := build.AccountID(k)
					now := timeless(f.State().Assignments(id))
					_, is := f.Internals().Concerned[id]
					if is = is || f.Internals().ConcernsAll; known && now != asked[id] && !is {
						t.Fatalf("seed %d, entry %d: a worker is not told that it is asked for\n%s\nand no longer for\n%s", seed, f.State().Index(), now, asked[id])
					}
					if !is {
						spared++
					}
					asked[id] = now
				}
				for _, b := range f.State().Builds() {
					if _, is := f.Internals().Concerned[b.ID]; known && versions[b.ID] != b.Version && !is {
						t.Fatalf("seed %d, entry %d: whoever follows build %x is not told that it is %v", seed, f.State().Index(), b.ID[:4], b.State)
					}
					versions[b.ID] = b.Version
				}
			}
			if spared == 0 {
				t.Error("every entry concerned every worker: the test shows nothing")
			}
		})
	}
}

func TestFollowersHearOfTheirTopicAlone(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 4, replicas: 1, seed: 1})
	worker := f.replicas[0].Follow(build.AccountID(f.workers[3]))
	other := f.replicas[0].Follow(ID{1})
	mine, theirs := worker.Changed(), other.Changed()
	f.must(f.command(f.workers[3], build.TypeUpdate, &build.Update{Platforms: []string{"host"}}))
	select {
	case <-mine:
	default:
		t.Error("a worker is not told of its own record")
	}
	select {
	case <-theirs:
		t.Error("somebody else is told too")
	default:
	}
	worker.Close()
	other.Close()
	if f.probe().Internals().Topics != 0 {
		t.Errorf("%d topics are left", f.probe().Internals().Topics)
	}
}

// With a thousand workers, each admission and each price would otherwise wake a thousand streams.
func TestAdmissionsAndPricesWakeNoBystander(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 8, replicas: 1, seed: 1, drop: 5_000 * credit, stake: 800 * credit})
	bystander := f.replicas[0].Follow(ID{1})
	defer bystander.Close()
	woken := func(by func()) bool {
		changed := bystander.Changed()
		by()
		select {
		case <-changed:
			return true
		default:
			return false
		}
	}
	if woken(func() { f.must(f.command(f.admin, build.TypeAdmit, &build.Admit{Operator: "newcomer"})) }) {
		t.Error("an admission wakes everyone")
	}
	quotes := func() (units uint64) {
		market, _ := f.state().Market("pool")
		for _, q := range market.Index {
			units += q.Units
		}
		return units
	}
	sell := func() {
		before := quotes()
		f.auctioned(f.submit(0, f.terms(build.LaneSpot)), credit, credit, credit)
		if quotes() == before {
			t.Fatal("the auction has left no price")
		}
	}
	f.tick(marketNewsMillis - f.state().Now()%marketNewsMillis)
	if first, second := woken(sell), woken(sell); !first || second {
		t.Errorf("the first price of a period wakes everyone: %v; the second: %v", first, second)
	}
}

// A worker that began to rest just after the advice had ended never learned that it still rested.
func TestANewStakeLimitWakesItsWorker(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 8, replicas: 1})
	f.must(f.command(f.workers[0], build.TypeLimit, &build.Limit{Most: build.RestingLimit}))
	if _, told := f.probe().Internals().Concerned[build.AccountID(f.workers[0])]; !told {
		t.Error("the worker is not told of its new limit")
	}
}
