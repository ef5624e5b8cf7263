package builds

import (
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

func TestInitAsksForProcessorsThatEveryWorkerHas(t *testing.T) {
	member := func(millis uint32) *gavelv1.Worker { return &gavelv1.Worker{Pool: "p", CpuMillis: millis} }
	for name, c := range map[string]struct {
		workers []*gavelv1.Worker
		want    int
	}{
		"the smallest":   {[]*gavelv1.Worker{member(8000), member(2500)}, 2},
		"large machines": {[]*gavelv1.Worker{member(64_000)}, mostInitCPUs},
		"a small quota":  {[]*gavelv1.Worker{member(500)}, 1},
		"no workers":     {nil, 1},
		"others do not count": {[]*gavelv1.Worker{
			member(3000), member(0), {Pool: "other", CpuMillis: 1000},
			{Pool: "p", CpuMillis: 1000, Absent: true}, {Pool: "p", CpuMillis: 1000, Draining: true},
		}, 3},
	} {
		if got := commonCPUs(&build.Pool{Name: "p"}, c.workers); got != c.want {
			t.Errorf("%s: %d processors, want %d", name, got, c.want)
		}
	}
}
