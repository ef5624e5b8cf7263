package service

import (
	"fmt"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/poolhealth"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// machineToJoin returns the machine that a worker should name when it joins, or "" if the farm knows none. A computer's
// host changes with each start, so only the farm can say which machine its other workers have.
func machineToJoin(st *raftfsm.State, account build.ID, in *gavelv1.SelfRequest) string {
	if in.GetOperator() == "" {
		return ""
	}
	for _, operator := range st.Operators() {
		if member, listed := operator.Member(account); listed && operator.Operator == in.Operator {
			return member.Machine // an interrupted join must be repeated as it was
		}
	}
	for _, w := range st.Workers() {
		if w.Operator == in.Operator && in.Host != 0 && st.Host(w.ID) == build.Host(in.Host) && !poolhealth.Removed(st, w) {
			return w.Machine
		}
	}
	return ""
}

// sharedHosts returns a sentence for each computer whose workers can validate each other. Every check counts such
// workers once, so their builds may fail it. All workers of a trial farm share a computer by design.
func sharedHosts(st *raftfsm.State) (sentences []string) {
	if st.Genesis().Simulated {
		return nil
	}
	named := map[build.Host]bool{}
	for _, pool := range poolsInOrder(st) {
		if closed, _ := st.PoolStanding(pool.Name); closed {
			continue
		}
		works := poolhealth.Working(st, pool)
		onHost := map[build.Host][]*build.Worker{}
		for _, w := range st.Workers() {
			if host := st.Host(w.ID); host != 0 && !named[host] && works(w) {
				onHost[host] = append(onHost[host], w)
			}
		}
		for host, workers := range onHost {
			if sentence := describeSharing(pool, workers); sentence != "" {
				named[host] = true
				sentences = append(sentences, sentence)
			}
		}
	}
	slices.Sort(sentences)
	return sentences
}

// describeSharing describes the workers of one computer, or returns "" if the pool counts them as one party.
func describeSharing(pool *build.Pool, workers []*build.Worker) string {
	slices.SortFunc(workers, func(a, b *build.Worker) int { return compareNames(a.Name, b.Name) })
	var names, cures []string
	for _, w := range workers {
		names = append(names, w.Name)
		if w.DomainIn(pool) != workers[0].DomainIn(pool) {
			cures = append(cures, "gavel worker remove "+w.Name)
		}
	}
	if len(cures) == 0 {
		return ""
	}
	return fmt.Sprintf("workers %s share a computer, and can validate each other in pool %s. A check counts them once, so it may refuse their builds: %s",
		strings.Join(names, ", "), pool.Name, strings.Join(cures, " && "))
}
