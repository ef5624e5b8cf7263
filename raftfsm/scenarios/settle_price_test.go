package scenarios

import (
	"fmt"
	"slices"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// rareSpotPay is the builder's pay for the spot build of awardedUnder, if one build in 1,000 is sampled: a rate of
// 5,000 + 0.002/7 · 15,000, rounded up.
const rareSpotPay = 5_005 * 50

// awardedUnder founds a farm and has one build awarded. had is what the requester had before.
func awardedUnder(t *testing.T, rules build.Rules, lane build.Lane, samplePPM uint32) (f *farm, id ID, had escrow.Credits) {
	f = newFarm(t, farmOptions{lane: lane, workers: 8, replicas: 2, drop: 1_000_000 * credit, stake: 100_000 * credit, seed: 7, under: rules})
	had = f.balance(build.AccountID(f.requesters[0]))
	terms := f.terms(lane)
	terms.SamplePPM = samplePPM
	switch lane {
	case build.LaneLottery:
		f.must(f.ticketCommand(0, 1))
		id = f.submit(0, terms)
	case build.LaneBatch:
		open := f.seal("pool", map[int]askTerms{0: {credit / 8, 1}, 1: {credit / 4, 1}})
		id = f.submit(0, terms)
		f.tick(300)
		open()
	default:
		id = f.submit(0, terms)
		f.auctioned(id, credit/8, credit/4)
	}
	f.duties()
	return f, id, had
}

// builderEnds plays a build to its settlement. The builder's runs end as given, and all others are
// honest. It returns what the builder has gained.
func (f *farm) builderEnds(id ID, content string, status build.Status) escrow.Credits {
	f.t.Helper()
	builder := f.build(id).Builder().Worker
	had := f.balance(builder)
	for range 2 { // the second time for validators that are drawn after the opening
		f.run(id, func(w int, a *build.Attempt) (string, build.Status) {
			if a.Worker == builder {
				return content, status
			}
			return honest(w, a)
		})
	}
	f.deliver(id)
	if f.build(id).State == build.Pricing {
		f.tick(f.genesis.Pools[0].Batch.EpochMillis)
	}
	if b := f.build(id); b.State != build.Settled {
		f.t.Fatalf("the build is %v", b.State)
	}
	f.same()
	return f.balance(builder) - had
}

// Under rules 6 a lottery's builder had no price and, without a value at risk, no stake. It saved its
// run by forging or by claiming a timeout, and the requester paid for the dispute.
func TestLotteryPaysOnlyForHonestWork(t *testing.T) {
	for _, c := range []struct {
		rules       build.Rules
		content     string
		status      build.Status
		gains, pays escrow.Credits // the builder; the requester beside its ticket
	}{
		{build.RulesSecured, "right", build.StatusExited, 0, 2 * credit},
		{build.RulesSecured, "", build.StatusTimeout, 0, 3 * credit},
		{build.RulesSecured, "forged", build.StatusExited, 0, 9 * credit},
		{build.NewestRules, "right", build.StatusExited, credit, 3 * credit},
		{build.NewestRules, "", build.StatusTimeout, 0, 3 * credit},
		{build.NewestRules, "forged", build.StatusExited, -8 * credit, 3 * credit},
	} {
		f, id, had := awardedUnder(t, c.rules, build.LaneLottery, 1_000_000)
		gains := f.builderEnds(id, c.content, c.status)
		if pays := f.left(0, had) - ticketPrice; gains != c.gains || pays != c.pays {
			t.Errorf("%+v: the builder gains %v and the requester pays %v", c, gains, pays)
		}
	}
}

// Under rules 6 a builder claimed a timeout, and was paid for it whenever nobody was drawn. Now the
// requester gets its result. The builder may be honest, so it loses nothing, however low the price. Only a pool
// that pays by time takes the pay of one run.
func TestUnsampledLimitIsValidated(t *testing.T) {
	for _, lane := range []build.Lane{build.LaneSpot, build.LaneBatch, build.LaneLottery} {
		for rules, want := range map[build.Rules]build.State{build.RulesSecured: build.Unsampled, build.NewestRules: build.Judged} {
			t.Run(fmt.Sprint(lane, rules), func(t *testing.T) {
				f, id, _ := awardedUnder(t, rules, lane, 1_000)
				gains := f.builderEnds(id, "", build.StatusTimeout)
				fine := map[build.Lane]escrow.Credits{build.LaneSpot: credit}[lane]
				if got := f.build(id).Verdict; got != want || want == build.Judged && gains != -fine {
					t.Errorf("the verdict is %v, want %v; the builder gains %v", got, want, gains)
				}
			})
		}
	}
}

// The builder's result is open already when these validators are drawn. If all stay silent, the
// checker of transcripts must accept that.
func TestUnsampledLimitWithoutValidators(t *testing.T) {
	f, id, _ := awardedUnder(t, build.NewestRules, build.LaneSpot, 1_000)
	lease := f.build(id).Builder().Lease(id)
	f.must(f.command(f.workers[0], build.TypeStart, &build.LeaseRef{Build: id, Lease: lease}))
	f.must(f.commitCommand(0, id, lease, result("", build.StatusTimeout)))
	f.duties()
	f.open()
	f.snapshotRestore(1)
	f.duties()
	for slices.ContainsFunc(f.build(id).Attempts, func(a build.Attempt) bool { return a.Active() }) {
		f.tick(f.genesis.Params.LeaseMillis)
	}
	if b := f.build(id); b.Verdict != build.TooFew || b.Payment != 0 {
		t.Errorf("the verdict is %v, and the builder is paid %v", b.Verdict, b.Payment)
	}
}

// Under rules 6 the cheapest worker of a batch pool took a build in every epoch and gave it up, until
// the build expired. Now it gets the build again only if nobody else asks.
func TestBatchPassesOverWhoGaveUp(t *testing.T) {
	cheap, dear := askTerms{credit / 8, 1}, askTerms{credit, 1}
	for _, c := range []struct {
		rules build.Rules
		asks  map[int]askTerms
		want  int
	}{
		{build.RulesSecured, map[int]askTerms{0: cheap, 1: dear}, 0},
		{build.NewestRules, map[int]askTerms{0: cheap, 1: dear}, 1},
		{build.NewestRules, map[int]askTerms{0: cheap}, 0},
	} {
		f, id, _ := awardedUnder(t, c.rules, build.LaneBatch, 1_000_000)
		lease := &build.LeaseRef{Build: id, Lease: f.build(id).Builder().Lease(id)}
		f.must(f.command(f.workers[0], build.TypeStart, lease))
		for !f.build(id).Priced {
			f.tick(1_000)
			f.must(f.command(f.workers[0], build.TypeHeartbeat, lease))
		}
		f.must(f.command(f.workers[0], build.TypeAbandon, lease))
		f.idle(true)
		open := f.seal("pool", c.asks)
		f.tick(f.genesis.Params.RetryMillis)
		f.tick(300)
		open()
		f.duties()
		if got := f.workerIndex(f.build(id).Allotted); got != c.want {
			t.Fatalf("%+v: the build went to worker %d", c, got)
		}
		f.builderEnds(id, "right", build.StatusExited)
	}
}
