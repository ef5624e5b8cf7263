package display

import (
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

func TestASubmissionWaitsOnlyIfAbsentWorkersCanHelp(t *testing.T) {
	here, absent := &gavelv1.Worker{Pool: "house"}, &gavelv1.Worker{Pool: "house", Absent: true}
	for what, c := range map[string]struct {
		workers []*gavelv1.Worker
		want    bool
	}{
		"the third is absent":          {[]*gavelv1.Worker{here, here, absent}, true},
		"all are absent":               {[]*gavelv1.Worker{absent, absent, absent}, true},
		"too few even with it":         {[]*gavelv1.Worker{here, absent}, false},
		"nobody is absent":             {[]*gavelv1.Worker{here, here, here}, false},
		"the third is drained":         {[]*gavelv1.Worker{here, here, {Pool: "house", Absent: true, Draining: true}}, false},
		"the third is in another pool": {[]*gavelv1.Worker{here, here, {Pool: "other", Absent: true}}, false},
	} {
		if got := AwaitsAbsent(c.workers, &gavelv1.Pool{Name: "house"}, &build.Terms{Validators: 2}); got != c.want {
			t.Errorf("%s: %t", what, got)
		}
	}
}
