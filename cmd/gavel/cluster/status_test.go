package cluster

import (
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
)

func TestADeadLeaderDoesNotLead(t *testing.T) {
	nodes := []clusterNodeReport{{Name: "a", State: "leader"}, {Name: "b", State: "unreachable"}}
	for leader, want := range map[string]string{
		"a": "a leads in term 3",
		"b": "b was elected in term 3 and does not answer",
		"":  "nobody leads in term 3",
	} {
		if got := (&ClusterReport{Leader: leader, Term: 3, Nodes: nodes}).leadership(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestCanBuildPassesOnlyOnTheFarmsWord(t *testing.T) {
	info := &gavelv1.InfoResponse{Node: "c1", Pools: []*gavelv1.Pool{{Name: "default", Lane: "spot", Domain: "operator", Domains: 9}}}
	for answer, passes := range map[string]bool{display.AbilityYes: true, display.Waits: false, display.AbilityNo: false, display.Closed: false, display.AbilityUnknown: false} {
		abilities := []*gavelv1.PoolAbility{{Pool: "default", CanBuild: answer, Domains: 5}}
		counted := 5
		if answer == display.AbilityUnknown { // a coordinator of an earlier release
			abilities, counted = nil, 9
		}
		r := new(ClusterReport)
		r.addPools(info, abilities)
		if r.Pools[0].CanBuild != answer || r.Decides[0].Independent != counted || (r.cannotBuild("default") == nil) != passes {
			t.Errorf("%s: --can-build gives %v for %+v", answer, r.cannotBuild("default"), r)
		}
		if r.failure(true) != nil || r.cannotBuild("") != nil || r.cannotBuild("other") == nil {
			t.Errorf("%s: --check alone fails, or a pool that does not exist passes", answer)
		}
	}
}
