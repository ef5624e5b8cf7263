package display

import (
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

func TestPoolDecides(t *testing.T) {
	for _, c := range []struct {
		lane               build.Lane
		domains, suspended uint32
		by, says           string
	}{
		{build.LaneHouse, 0, 0, "nothing", "0 machines: too few"},
		{build.LaneHouse, 1, 0, "nothing", "1 machine: too few"},
		{build.LaneHouse, 2, 0, "comparison", "not which is right"},
		{build.LaneHouse, 3, 0, "majority", "outvotes one"},
		{build.LaneHouse, 3, 1, "majority", "2 machines and 1 suspended"},
		{build.LaneHouse, 5, 0, "majority", "needs 6"},
		{build.LaneHouse, 6, 1, "majority", "needs 6"},
		{build.LaneHouse, 6, 0, "panel", "guilty"},
		{build.LaneSpot, 4, 0, "nothing", "needs 6"},
		{build.LaneSpot, 5, 0, "panel", "--validators 1"},
		{build.LaneSpot, 8, 0, "panel", "guilty"},
	} {
		d := DecidesOf(&gavelv1.Pool{Name: "p", Lane: c.lane.String(), Domain: "machine", Domains: c.domains, Suspended: c.suspended})
		if d.By != c.by || !strings.Contains(d.Says, c.says) {
			t.Errorf("%+v: %+v", c, d)
		}
	}
}
