package operate

import "testing"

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
