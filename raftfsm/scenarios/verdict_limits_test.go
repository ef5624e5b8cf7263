package scenarios

import (
	"fmt"
	"slices"
	"testing"

	"gavel/internal/testkit/longtest"
	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// ends are the ways in which an honest run of a working command can end: normally, or
// because the machine was slow, out of memory or unreachable.
var ends = []struct {
	content string
	status  build.Status
	lost    bool
}{
	{"right", build.StatusExited, false},
	{"", build.StatusTimeout, false},
	{"", build.StatusOOM, false},
	{"", 0, true}, // the assignment lapses: a lost connection
}

// play takes a build through its rounds. First and second are the ends of the parties'
// two builds by seat, panel those of the panel's; a negative one is forged.
func (f *farm) play(id ID, first, second, panel []int) {
	f.t.Helper()
	for n := 0; f.build(id).State != build.Settled && !f.build(id).State.Delivering(); n++ {
		if n > 100 {
			f.t.Fatalf("the build is stuck in %v", f.build(id).State)
		}
		for _, a := range slices.Clone(f.build(id).Attempts) {
			if !a.Active() {
				continue
			}
			plan, seat := first, int(a.Seat)
			switch a.Round {
			case build.RoundRecheck:
				plan = second
			case build.RoundPanel:
				plan, seat = panel, seat-1
			}
			kind := plan[seat%len(plan)]
			if kind == 3 && slices.ContainsFunc(f.build(id).Attempts, func(o build.Attempt) bool {
				return o.Round == a.Round && o.Seat == a.Seat && o.State == build.AttemptSilent
			}) {
				kind = 0 // who takes the place of one that was lost is there
			}
			f.end(id, &a, kind)
		}
		f.duties()
		f.open()
		if b := f.build(id); b.State == build.Panel && !b.Panelled {
			f.tick(2000)
		}
	}
}

// end is one run: it commits its result, or is never heard of again.
func (f *farm) end(id ID, a *build.Attempt, kind int) {
	f.t.Helper()
	w, lease := f.workerIndex(a.Worker), a.Lease(id)
	content, status := "forged", build.StatusExited
	if kind >= 0 {
		if ends[kind].lost {
			f.must(f.command(f.workers[w], build.TypeAbandon, &build.LeaseRef{Build: id, Lease: lease}))
			f.must(f.command(f.workers[w], build.TypeUpdate, &build.Update{Platforms: []string{"host"}}))
			return
		}
		content, status = ends[kind].content, ends[kind].status
	}
	f.must(f.command(f.workers[w], build.TypeStart, &build.LeaseRef{Build: id, Lease: lease}))
	f.tick(1)
	f.must(f.commitCommand(w, id, lease, result(content, status)))
}

// combinations calls fn with every choice of one of kinds for each of n places.
func combinations(n int, kinds []int, fn func([]int)) {
	choice := make([]int, n)
	var fill func(int)
	fill = func(at int) {
		if at == n {
			fn(slices.Clone(choice))
			return
		}
		for _, k := range kinds {
			choice[at] = k
			fill(at + 1)
		}
	}
	fill(0)
}

// chosen takes one in step combinations, others with each seed.
func chosen(n, step int, seed uint64) bool { return (uint64(n)+seed)%uint64(step) == 0 }

// Limits, lost connections and busy machines may hit honest runs in any combination. No
// honest worker loses its stake for that. A validator or panel seat loses at most one
// fee, for an assignment that it did not answer in time. A builder that has committed
// loses nothing.
func TestHonestEndsCostNothing(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 20, replicas: 1, drop: 1_000_000 * credit, stake: 100_000 * credit, seed: 3})
	builds, verdicts := 0, map[build.State]int{}
	step, seed := longtest.Runs(1, 23), longtest.Seed(t)
	panels := [][]int{{0}, {1}, {2}, {1, 2}, {0, 1}, {0, 0, 2}, {0, 1, 3}, {1, 1, 0, 0}, {1, 0}}
	all := []int{0, 1, 2, 3}
	combinations(3, all, func(first []int) {
		if first[0] == 3 { // a builder that commits nothing defaults: PROTOCOL 7.4
			return
		}
		combinations(3, all, func(second []int) {
			if builds++; chosen(builds, step, seed) {
				f.honestBuild(first, second, panels[builds%len(panels)], verdicts)
			}
		})
	})
	f.same()
	for _, v := range []build.State{build.Agreed, build.Judged, build.EnvironmentDependent} {
		if verdicts[v] == 0 {
			t.Errorf("no build ended %v: the test does not reach it", v)
		}
	}
	t.Logf("%d builds: %v", builds, verdicts)
}

func (f *farm) honestBuild(first, second, panel []int, verdicts map[build.State]int) {
	f.t.Helper()
	terms := f.terms(build.LaneSpot)
	terms.TimeoutMillis = creditMillis // a run that needs more than half of its limit may hit it on a slower machine
	id := f.submit(0, terms)
	f.auctioned(id, bids(20)...)
	f.play(id, first, second, panel)
	if f.build(id).State.Delivering() {
		f.deliver(id)
	}
	b := f.build(id)
	verdicts[b.Verdict]++
	name := fmt.Sprintf("first %v, again %v, panel %v: %v", first, second, panel, b.Verdict)
	const pay = 686_850 // 0.65 + 2/19 · (1 − 0.65), rounded up to a rate of 13,737
	fee := f.genesis.Params.ValidatorFee
	for i := range b.Attempts {
		if b.Attempts[i].Slashed {
			f.t.Errorf("%s: an honest worker is slashed", name)
		}
	}
	if b.Payment < 0 {
		f.t.Errorf("%s: the builder owes %v", name, -b.Payment)
	}
	lost := map[ID]escrow.Credits{}
	for _, x := range b.Transfers {
		if x.From != build.EscrowID(id) && x.From != b.Requester {
			if lost[x.From] += x.Amount; x.Purpose != "silence" || lost[x.From] > fee {
				f.t.Errorf("%s: an honest worker pays %v as %s", name, x.Amount, x.Purpose)
			}
		}
	}
	// A builder whose run ended normally is paid at least its bid, unless most of a panel
	// hit limits. Then nobody can tell it from a builder that has built nothing.
	alone := b.Verdict == build.Judged && limitedResult(b.Delivered) ||
		b.Verdict == build.Unverified && !slices.Contains(panel, 0) // two parties that ended contradict the limit
	if first[0] == 0 && !alone && b.Payment < bids(20)[0] || b.Verdict == build.Agreed && b.Payment != pay {
		f.t.Errorf("%s: the builder is paid %v", name, b.Payment)
	}
}

// A forger gains nothing from such ends. It may repeat its forgery, return the right
// result, or claim a limit in the second round. If a panel decides for another result,
// it loses more stake than it would have been paid. No end of a build pays it the price
// for a forgery.
func TestForgerHidesBehindNoEnd(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 20, replicas: 1, drop: 1_000_000 * credit, stake: 100_000 * credit, seed: 4})
	caught, builds, tried := 0, 0, 0
	step, seed := longtest.Runs(1, 11), longtest.Seed(t)
	panels := [][]int{{0}, {0, 0, 1}, {0, 2}, {0, 0, 3}, {1}}
	all := []int{0, 1, 2, 3}
	combinations(2, all, func(validators []int) {
		combinations(3, []int{-1, 0, 1, 3}, func(second []int) {
			if second[1] < 0 || second[2] < 0 { // they are honest
				return
			}
			if builds++; !chosen(builds, step, seed) {
				return
			}
			tried++
			panel := panels[builds%len(panels)]
			id := f.submit(0, f.terms(build.LaneSpot))
			f.auctioned(id, prices(20)...)
			forger := f.build(id).Builder().Worker
			had := f.balance(forger)
			f.play(id, append([]int{-1}, validators...), second, panel)
			if f.build(id).State.Delivering() {
				f.deliver(id)
			}
			b := f.build(id)
			gain := f.balance(forger) - had
			name := fmt.Sprintf("validators %v, again %v, panel %v: %v, the forger gains %v", validators, second, panel, b.Verdict, gain)
			switch b.Verdict {
			case build.Judged:
				caught++
				if b.Delivered != result2("right") && !limitedResult(b.Delivered) || b.Delivered == result2("right") && gain > -prices(20)[1] {
					f.t.Error(name)
				}
			case build.Unverified, build.TooFew: // no price; at most the fee for building again
				if gain > f.genesis.Params.ValidatorFee {
					f.t.Error(name)
				}
			default:
				f.t.Error(name)
			}
		})
	})
	if caught < tried/2 {
		t.Errorf("a panel decided %d of %d builds", caught, tried)
	}
	f.same()
}

// Saying that a limit was hit, without building, earns nothing where others see the
// build end: neither a validator nor a seat of the panel.
func TestClaimedLimitEarnsNothing(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 20, replicas: 1, drop: 1_000_000 * credit, stake: 100_000 * credit, seed: 5})
	id := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(id, prices(20)...)
	f.play(id, []int{0, 1, 0}, []int{0, 1, 0}, []int{0, 0, 2})
	f.deliver(id)
	b := f.build(id)
	if b.Verdict != build.Judged || b.Delivered != result2("right") {
		t.Fatalf("%v: %s", b.Verdict, b.Reason)
	}
	paid := map[ID]escrow.Credits{}
	for _, x := range b.Transfers {
		paid[x.To] += x.Amount
	}
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if limited := limitedResult(a.Result()); limited != (paid[a.Worker] == 0) {
			t.Errorf("%v seat %d, which hit a limit: %v, is paid %v", a.Round, a.Seat, limited, paid[a.Worker])
		}
	}
}

func limitedResult(d ID) bool {
	for _, e := range ends[1:3] {
		if o := result(e.content, e.status); o.Summary.Digest() == d {
			return true
		}
	}
	return false
}
