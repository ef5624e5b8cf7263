package pipeline_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/wire"
)

// routes gives the farm the pools house and spot, and a table in which the property machine names a kind.
func routes(s *settings, _ *pipeline.Order) {
	s.Pools = []*gavelv1.Pool{
		{Name: "house", Lane: build.LaneHouse.String(), Domains: 5, KindDomains: map[string]uint32{"gpu": 2}},
		{Name: "spot", Lane: build.LaneSpot.String()},
	}
	s.Platforms = wire.Encode(&build.Platforms{Rows: []build.PlatformRow{{Name: "machine", Value: "*", Means: build.MeansKind}}})
}

// on returns short jobs with one platform property, after which they are named.
func on(property string, n int) []job {
	all := jobs(property+" ", n, short)
	for i := range all {
		all[i].Property = property
	}
	return all
}

func TestRoutedActionsShareShiftsOnlyWithTheirLike(t *testing.T) {
	onFarm(t, routes, func(r *rig) {
		before := r.learn()
		want := map[string]string{"Pool=default": "pool ", "Pool=house": "house ", "machine=gpu": "pool gpu"}
		r.right(r.beginAll(slices.Concat(on("Pool=default", 4), on("Pool=house", 4), on("machine=gpu", 4)))...)
		builds := r.farm.Builds()[before:]
		for _, b := range builds {
			for _, name := range b.Jobs {
				if got := b.Terms.Pool + " " + b.Terms.Kind; got != want[strings.Fields(name)[0]] {
					r.Errorf("%s is built by %q", name, got)
				}
			}
		}
		if len(builds) > 6 {
			r.Errorf("12 actions of 3 routes take %d builds", len(builds))
		}
	})
}

func TestARouteNeverCostsMoreThanTheOrderAllows(t *testing.T) {
	onFarm(t, routes, func(r *rig) {
		r.fails(r.run(on("Pool=spot", 1)[0]), codes.FailedPrecondition, "--pool spot and --total")
		r.built(0)
	})
	onFarm(t, func(s *settings, o *pipeline.Order) { routes(s, o); priced(s, o) }, func(r *rig) {
		r.right(r.run(on("Pool=spot", 1)[0]), r.run(on("Pool=house", 1)[0]))
		if b := r.farm.Builds(); b[0].Terms.Pool != "spot" || b[0].Terms.Budget != 2*price || b[1].Terms.Pool != "house" || b[1].Terms.Budget != 0 {
			r.Errorf("the terms are %+v and %+v", b[0].Terms, b[1].Terms)
		}
	})
}

func TestValidatorsFitTheKind(t *testing.T) {
	onFarm(t, func(s *settings, o *pipeline.Order) {
		routes(s, o)
		s.Platforms = wire.Encode(&build.Platforms{Rows: []build.PlatformRow{{Name: "gpu", Value: "*", Means: build.MeansKind, To: "gpu"}, {Name: "where", Value: "*", Means: build.MeansPool}}})
		o.Validators = func(domains uint32) uint32 { return domains - 1 }
	}, func(r *rig) {
		r.run(job{Name: "a", Property: "where=house"})
		r.run(job{Name: "b", Property: "gpu=1 where=house"})
		if b := r.farm.Builds(); b[0].Terms.Validators != 4 || b[len(b)-1].Terms.Validators != 1 {
			r.Errorf("the terms are %+v and %+v", b[0].Terms, b[len(b)-1].Terms)
		}
	})
}

func TestARoutedActionGetsNoDirectAnswer(t *testing.T) {
	onFarm(t, func(s *settings, o *pipeline.Order) { routes(s, o); early(s, o) }, func(r *rig) {
		r.learnDirect()
		for property, direct := range map[string]bool{"Pool=default": true, "machine=gpu": false, "Pool=house": false} {
			if c := r.run(on(property, 1)[0]); c.err != nil || (c.Build == nil) != direct {
				r.Errorf("%s: %v, with the build %v", property, c.err, c.Build)
			}
			time.Sleep(later)
		}
	})
}

func TestANewPipelineResumesRoutedBuilds(t *testing.T) {
	onFarm(t, func(s *settings, o *pipeline.Order) { routes(s, o); priced(s, o) }, func(r *rig) {
		routed := job{Name: "a", Takes: time.Second, Property: "Pool=spot"}
		r.beginAll([]job{routed})
		time.Sleep(long / 2)
		r.restart()
		r.right(r.run(routed))
		r.built(0, 1)
		r.right(r.run(job{Name: "a", Takes: time.Second}))
		r.built(0, 1, 1)
	})
}

func TestTheNextActionHasTheNewTable(t *testing.T) {
	onFarm(t, nil, func(r *rig) {
		if c := r.run(on("machine=gpu", 1)[0]); c.err == nil {
			r.Fatal("an unknown property is taken")
		}
		r.farm.Set(func(s *settings) { routes(s, nil) })
		time.Sleep(pipeline.InfoFor)
		r.right(r.run(on("machine=gpu", 1)[0]))
	})
}

func TestTestsOnce(t *testing.T) {
	for once, ppm := range map[bool]uint32{true: 0, false: draw.PPM} {
		onFarm(t, func(_ *settings, o *pipeline.Order) { o.TestsOnce = once }, func(r *rig) {
			before, tests := r.learn(), jobs("test", 4, short)
			for i := range tests {
				tests[i].Test = true
			}
			for _, c := range r.beginAll(slices.Concat(tests, []job{{Name: "test alone", Tool: "sh", Test: true}}, jobs("cc", 4, short))) {
				if c.wait().err != nil {
					r.Fatal(c.err)
				}
			}
			for _, b := range r.farm.Builds()[before:] {
				for _, name := range b.Jobs {
					if test := strings.HasPrefix(name, "test"); test && b.Terms.SamplePPM != ppm || !test && b.Terms.SamplePPM != draw.PPM {
						r.Errorf("once %t: %s is sampled with %d ppm", once, name, b.Terms.SamplePPM)
					}
				}
			}
			if r.Order().TestsOnce != once {
				r.Errorf("once %t: look-ups have the order %+v", once, r.Order())
			}
		})
	}
}
