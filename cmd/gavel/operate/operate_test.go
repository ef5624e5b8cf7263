package operate

import (
	"context"
	"errors"
	"slices"
	"testing"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// refusing is a farm that refuses some of what it is asked.
type refusing struct {
	drains, stakes error
	asked          []string
}

func (r *refusing) Drain(context.Context, *client.Worker, bool) error {
	r.asked = append(r.asked, "undo")
	return r.drains
}

func (r *refusing) Do(context.Context, build.Type, wire.Record) (*gavelv1.Receipt, error) {
	r.asked = append(r.asked, "deposit")
	return nil, r.stakes
}

// Who repeats a refused gavel worker drain --undo --stake does not deposit twice.
func TestNoStakeForARefusedUndo(t *testing.T) {
	no := errors.New("no")
	for _, c := range []struct {
		farm refusing
		want []string
	}{
		{refusing{drains: no}, []string{"undo"}},
		{refusing{stakes: no}, []string{"undo", "deposit"}},
		{refusing{}, []string{"undo", "deposit"}},
	} {
		err := undrainAndStake(t.Context(), &c.farm, &client.Worker{Name: "worker-1"}, cli.Credits{Given: true, Value: 5})
		if refused := c.farm.drains != nil || c.farm.stakes != nil; (err != nil) != refused || !slices.Equal(c.farm.asked, c.want) {
			t.Errorf("asked for %q, want %q: %v", c.farm.asked, c.want, err)
		}
	}
}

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

func TestTheListShowsAWorkersSizeInUse(t *testing.T) {
	for want, w := range map[string]*client.Worker{
		"1.5/8cpus 2048/16384MiB": {CPUMillis: 8000, UsedCPUMillis: 1500, MemoryBytes: 16 << 30, UsedMemoryBytes: 2 << 30},
		"- -":                     {UsedCPUMillis: 1000},
	} {
		if processors, memory := sizeInUse(w); processors+" "+memory != want {
			t.Errorf("got %s %s, want %s", processors, memory, want)
		}
	}
}
