package cluster

import (
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
)

func TestFaults(t *testing.T) {
	for _, c := range []struct {
		b      *gavelv1.NodeStatus
		want   string
		differ bool
	}{
		{&gavelv1.NodeStatus{Index: 5, StateHash: []byte{1}}, "", false},
		{&gavelv1.NodeStatus{Index: 4, StateHash: []byte{2}}, "", false},
		{&gavelv1.NodeStatus{Index: 5, StateHash: []byte{2}}, "b: its state differs from that of a", true},
		{&gavelv1.NodeStatus{Index: 4, StateDiffers: true, Faults: []string{"odd\x1b[2J"}}, "b: odd [2J", true},
		{&gavelv1.NodeStatus{StoreTrouble: "full", Faults: []string{"full"}}, "b: full", false},
		{&gavelv1.NodeStatus{State: unreachable, Address: "b:1"}, "b: it does not answer at b:1", false},
		{&gavelv1.NodeStatus{State: unreachable, Standing: "leaving"}, "", false},
	} {
		c.b.Name = "b"
		all, differ := faults(&gavelv1.ClusterResponse{Nodes: []*gavelv1.NodeStatus{{Name: "a", State: "leader", Index: 5, StateHash: []byte{1}}, c.b}})
		if got := strings.Join(all, "\n"); got != c.want || differ != c.differ {
			t.Errorf("%v: %q, %v", c.b, got, differ)
		}
	}
}

func TestFaultsNameALostMajorityAndItsCure(t *testing.T) {
	voter := func(state string) *gavelv1.NodeStatus {
		return &gavelv1.NodeStatus{State: state, Standing: "member", Votes: true}
	}
	joining := &gavelv1.NodeStatus{State: unreachable, Standing: "candidate"}
	for _, c := range []struct {
		nodes []*gavelv1.NodeStatus
		want  string
	}{
		{[]*gavelv1.NodeStatus{voter("candidate"), voter(unreachable), voter(unreachable)}, "the farm has lost its majority: 1 of 3 coordinators answer. " + majorityCure},
		{[]*gavelv1.NodeStatus{voter("follower"), voter(unreachable)}, "the farm has lost its majority: 1 of 2 coordinators answer. " + majorityCure},
		{[]*gavelv1.NodeStatus{voter("candidate"), voter("follower"), voter(unreachable), joining}, "no coordinator leads"},
	} {
		if all, _ := faults(&gavelv1.ClusterResponse{Nodes: c.nodes}); all[0] != c.want {
			t.Errorf("%v: got %q, want first %q", c.nodes, all, c.want)
		}
	}
}
