package client

import (
	"slices"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// After many warm builds a rate pool would be told a time at which it stops every cold worker.
func TestWarmBuildsDeclareTheTimeOfAColdRun(t *testing.T) {
	ran := func(millis int64, warm bool) *gavelv1.Build {
		return &gavelv1.Build{
			Status: build.StatusExited.String(), Size: &gavelv1.Size{Millis: 39_000},
			Attempts: []*gavelv1.Attempt{{Agreed: true, Warm: warm, WorkedMillis: millis}},
		}
	}
	for want, earlier := range map[int64][]*gavelv1.Build{
		0:      {ran(1_000, false), ran(40_000, false)},
		40_000: {ran(1_000, true), ran(40_000, true)},
		39_000: slices.Repeat([]*gavelv1.Build{ran(1_000, true)}, earlierAsked),
	} {
		if got := slowestWarm(earlier); got != want {
			t.Errorf("after %d builds it declares %d ms, want %d", len(earlier), got, want)
		}
	}
}

// Workers without root built cold, and the user heard nothing.
func TestAWarmOrderThatRanCold(t *testing.T) {
	warm := &Order{Warm: []string{"/tmp/c"}}
	if !warm.ranCold(&Report{Delivered: true}) {
		t.Error("a build without a warm worker is not noticed")
	}
	for _, r := range []*Report{{Delivered: true, Warm: []string{"w1"}}, {Delivered: true, Reused: true}, {}} {
		if warm.ranCold(r) {
			t.Errorf("%+v is said to have run cold", r)
		}
	}
	if new(Order).ranCold(&Report{Delivered: true}) {
		t.Error("an order without --warm is told about it")
	}
}
