package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unicode"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm"
)

// Faults returns a sentence for each fault in a cluster's status, and whether states differ. Coordinators
// compare their states themselves. Those of earlier releases do not, so it also compares their answers.
func Faults(status *gavelv1.ClusterResponse) (all []string, statesDiffer bool) {
	all = []string{}
	add := func(n *gavelv1.NodeStatus, fault string) {
		if line := printable(n.Name + ": " + fault); fault != "" && !slices.Contains(all, line) {
			all = append(all, line)
		}
	}
	if !slices.ContainsFunc(status.Nodes, func(n *gavelv1.NodeStatus) bool { return n.State == "leader" }) && status.Leader == "" {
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
	return all, statesDiffer
}

// Warnings returns a sentence for each unsafe setting of a coordinator, and for a certificate that ends.
func Warnings(status *gavelv1.ClusterResponse) (all []string) {
	for _, n := range status.Nodes {
		for _, warning := range n.Warnings {
			all = append(all, printable(n.Name+": "+warning))
		}
	}
	return all
}

// printable keeps another machine's sentence from steering a terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text)
}
