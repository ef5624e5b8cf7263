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
