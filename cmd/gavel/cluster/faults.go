package cluster

import (
	"bytes"
	"fmt"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/printable"
	"gavel/raftfsm"
)

// faults returns a sentence for each fault in a cluster's status, and reports whether the coordinators' replicated
// states differ. Coordinators normally detect that themselves. Faults also compares their state hashes, because earlier
// releases do not.
func faults(status *gavelv1.ClusterResponse) (all []string, statesDiffer bool) {
	all = []string{}
	add := func(n *gavelv1.NodeStatus, fault string) {
		if line := printable.Spaced(n.Name + ": " + fault); fault != "" && !slices.Contains(all, line) {
			all = append(all, line)
		}
	}
	led := slices.ContainsFunc(status.Nodes, func(n *gavelv1.NodeStatus) bool { return n.State == "leader" })
	if answering, voters := countVoters(status.Nodes); !led && answering < voters && 2*answering <= voters {
		all = append(all, fmt.Sprintf("the farm has lost its majority: %d of %d coordinators answer. %s", answering, voters, majorityCure))
	}
	if !led && status.Leader == "" {
		all = append(all, "no coordinator leads")
	}
	for i, n := range status.Nodes {
		if n.State == unreachable {
			if !stands(n, raftfsm.StandingLeaving) {
				add(n, "it does not answer at "+n.Address)
			}
			continue
		}
		add(n, n.StoreTrouble)
		for _, fault := range n.Faults {
			add(n, fault)
		}
		statesDiffer = statesDiffer || n.StateDiffers
		for _, other := range status.Nodes[:i] {
			if other.State != unreachable && other.Index == n.Index && !bytes.Equal(other.StateHash, n.StateHash) {
				statesDiffer = true
				add(n, fmt.Sprintf("its state differs from that of %s", other.Name))
			}
		}
	}
	for _, sentence := range status.SharedHosts {
		all = append(all, printable.Spaced(sentence))
	}
	return all, statesDiffer
}

// countVoters counts the coordinators that vote in Raft, and those of them that answer.
func countVoters(nodes []*gavelv1.NodeStatus) (answering, voters int) {
	for _, n := range nodes {
		if !n.Votes && n.Standing != "" { // earlier releases tell neither, and all their nodes vote
			continue
		}
		voters++
		if n.State != unreachable {
			answering++
		}
	}
	return answering, voters
}

// warnings returns a sentence for each warning of a coordinator, such as an unsafe setting or an expiring certificate.
func warnings(status *gavelv1.ClusterResponse) (all []string) {
	for _, n := range status.Nodes {
		for _, warning := range n.Warnings {
			all = append(all, printable.Spaced(n.Name+": "+warning))
		}
	}
	return all
}
