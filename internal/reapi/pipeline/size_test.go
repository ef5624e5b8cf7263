package pipeline_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/fakefarm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

const fivePercent = draw.PPM / 20

// atARate makes the pool a rate pool, and the order a sampled one.
func atARate(s *settings, o *pipeline.Order) {
	s.Rate, s.Price = true, 1
	terms := o.Terms
	o.Terms = func(info *gavelv1.InfoResponse, a *action.Action) (*build.Terms, error) {
		t, err := terms(info, a)
		t.SamplePPM = fivePercent
		return t, err
	}
}

func (r *rig) declared(skip int) (millis []int64) {
	for _, b := range r.farm.Builds()[skip:] {
		millis = append(millis, b.Terms.Size.Millis)
	}
	return millis
}

func TestAStoppedActionGetsMoreTime(t *testing.T) {
	onFarm(t, atARate, func(r *rig) {
		j := job{Name: "slow", Takes: 100 * time.Second}
		r.right(r.run(j))
		r.right(r.begin(j, pipeline.Action{Fresh: true}))
		if got := r.declared(0); !slices.Equal(got, []int64{1000, 20_000, 160_000, 100_000}) {
			r.Fatalf("the builds declare %v ms", got)
		}
		for i, b := range r.farm.Builds() {
			if guess := i < 3; (b.Terms.SamplePPM == draw.PPM) != guess || b.Terms.Reserve != fakefarm.RatePool.Rate.Most(&b.Terms) {
				r.Errorf("build %d has the terms %+v", i, b.Terms)
			}
		}
	})
}

func TestOnlyAnActionsOwnTimeoutIsATimeout(t *testing.T) {
	onFarm(t, atARate, func(r *rig) {
		c := r.run(job{Name: "endless", Takes: 100 * time.Hour})
		last := r.farm.Builds()[len(r.farm.Builds())-1]
		if c.err != nil || c.Manifest.Status != build.StatusTimeout || last.View.LimitMillis != action.ForeignTimeout {
			r.Fatalf("%v, %+v after a limit of %d ms", c.err, c.Manifest, last.View.LimitMillis)
		}
	})
}

func TestARestartDoesNotHandOutAStop(t *testing.T) {
	onFarm(t, atARate, func(r *rig) {
		j := job{Name: "slow", Takes: 15 * time.Second}
		r.begin(j, pipeline.Action{})
		time.Sleep(5 * time.Second)
		r.restart()
		r.right(r.begin(j, pipeline.Action{Resumed: true}))
		if got := r.declared(0); !slices.Equal(got, []int64{1000, 20_000}) { // the new process once paid for the same stop again
			r.Errorf("the builds declare %v ms", got)
		}
	})
}

func TestALargerSizeStaysWithinTheOrder(t *testing.T) {
	onFarm(t, func(s *settings, o *pipeline.Order) { atARate(s, o); o.Caps.Price = new(escrow.One) }, func(r *rig) {
		r.right(r.run(job{Name: "fits", Takes: 40 * time.Second})) // a credit buys 50 s
		r.fails(r.run(job{Name: "too long", Tool: "ld", Takes: time.Minute}), codes.FailedPrecondition, "--max-price 1 is below")
		for _, b := range r.farm.Builds() {
			if b.Terms.Reserve > escrow.One {
				r.Errorf("a build offers %v", b.Terms.Reserve)
			}
		}
	})
}

// A build that is not sampled pays its declaration, so the declarations must add up to the true times.
// They do not include the time for sandboxes, which the annex has.
func TestDeclarationsAreUnbiased(t *testing.T) {
	const sandbox = 30 * time.Millisecond
	onFarm(t, func(s *settings, o *pipeline.Order) { atARate(s, o); s.Sandbox = sandbox }, func(r *rig) {
		random := rand.New(rand.NewPCG(1, 2))
		takes := map[string]int64{}
		for round := range 10 {
			all := jobs(fmt.Sprint(round, "-"), 100, 0)
			for i := range all {
				takes[all[i].Name] = 2 + int64(random.ExpFloat64()*40)
				all[i].Takes = sandbox + time.Duration(takes[all[i].Name])*time.Millisecond
			}
			r.right(r.beginAll(all)...)
		}
		var declared, ran int64
		for _, b := range r.farm.Builds() {
			if b.Shift != (b.Terms.Size.Rows > 0) {
				r.Fatalf("a build of %d actions declares %+v", len(b.Jobs), b.Terms.Size)
			}
			if b.Terms.SamplePPM == fivePercent {
				declared += b.Terms.Size.Millis
				for _, name := range b.Jobs {
					ran += takes[name]
				}
			}
		}
		if ran < 35_000 || declared < ran*9/10 || declared > ran*11/10 {
			r.Errorf("builds that may go unsampled declare %d ms, and ran %d", declared, ran)
		}
	})
}

func TestARateOrderPaysFlatPricesInAFlatPool(t *testing.T) {
	onFarm(t, func(s *settings, o *pipeline.Order) {
		routes(s, o)
		atARate(s, o)
		s.Pools[1].Rules = wire.Encode(&build.Pool{Name: "spot", Lane: build.LaneSpot, Domain: build.DomainOperator})
	}, func(r *rig) {
		r.right(r.run(on("Pool=spot", 1)[0]))
		r.right(r.run(on("Pool=spot", 2)[1]))
		if got, t := r.declared(0), r.farm.Builds()[0].Terms; t.Reserve != buildsize.FlatPrice || !slices.Equal(got, []int64{buildsize.FirstGuess.Milliseconds(), short.Milliseconds()}) {
			r.Errorf("the builds declare %v ms, and the first offers %v", got, t.Reserve)
		}
	})
}

// The first such action declared no size, so a seller with one processor could get it, and see another number than the validators.
func TestANewActionDeclaresItsProcessorsInAFlatPool(t *testing.T) {
	onFarm(t, func(s *settings, o *pipeline.Order) {
		routes(s, o)
		atARate(s, o)
		s.Pools[1].Rules = wire.Encode(&build.Pool{Name: "spot", Lane: build.LaneSpot, Domain: build.DomainOperator})
	}, func(r *rig) {
		r.right(r.run(on("Pool=spot cpus=2", 1)[0]))
		if size := r.farm.Builds()[0].Terms.Size; size.CPUMillis != 2000 || size.Millis != buildsize.FirstGuess.Milliseconds() {
			r.Errorf("the build declares %+v", size)
		}
	})
}

// A kind's actions get much slower, and a stopped shift shows it. With the old times their builders would be underpaid.
func TestAStoppedShiftIsLearntFrom(t *testing.T) {
	const slow = 800 * time.Millisecond
	onFarm(t, atARate, func(r *rig) {
		r.right(r.beginAll(jobs("quick-", 300, 10*time.Millisecond))...)
		r.right(r.beginAll(jobs("slow-", 300, slow))...)
		stopped := map[string]bool{}
		for _, b := range r.farm.Builds() {
			if b.View.Status == buildsize.Stopped {
				for _, name := range b.Jobs {
					stopped[name] = true
				}
			} else if each := b.Terms.Size.Millis / int64(len(b.Jobs)); stopped[b.Jobs[0]] && each < slow.Milliseconds()/10 {
				r.Fatalf("after a stop, %s is declared with %d ms", b.Jobs[0], each)
			}
		}
		if len(stopped) == 0 {
			r.Error("no shift was stopped")
		}
	})
}
