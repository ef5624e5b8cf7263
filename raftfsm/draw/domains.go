package draw

import (
	"slices"
	"strings"

	"gavel/raftfsm/wire"
)

// Candidate is an eligible worker and its independence domain.
type Candidate struct {
	Domain string
	Worker [32]byte
}

// Compare orders candidates by domain, then worker.
func Compare(a, b Candidate) int {
	if c := strings.Compare(a.Domain, b.Domain); c != 0 {
		return c
	}
	return wire.Compare32(a.Worker, b.Worker)
}

// Domains draws an ordered list with one worker from each domain. It sorts the domains bytewise and
// shuffles them. For each domain in the shuffled order, it then picks a random worker from the domain's
// workers, sorted by id. All random numbers come from one Stream. Because domains are drawn first, a
// domain's chance of a seat does not depend on how many workers it has. Repeated candidates count once,
// and the order of candidates does not matter. The argument is not changed.
func Domains(seed [32]byte, candidates []Candidate) []Candidate {
	domains := groupByDomain(candidates)
	stream := NewStream(seed)
	order := stream.Permutation(len(domains))
	names := make([]Candidate, len(order))
	for seat, domain := range order {
		workers := domains[domain]
		names[seat] = workers[stream.Below(uint64(len(workers)))]
	}
	return names
}

// groupByDomain returns one sorted slice without duplicates for each domain. It sorts a copy, unless the
// candidates are in order already, as a build's eligible workers are.
func groupByDomain(sorted []Candidate) [][]Candidate {
	for i := 1; i < len(sorted); i++ {
		if Compare(sorted[i-1], sorted[i]) >= 0 {
			sorted = slices.Compact(slices.SortedFunc(slices.Values(sorted), Compare))
			break
		}
	}
	domains := make([][]Candidate, 0, len(sorted))
	start := 0
	for i := range sorted {
		if i+1 == len(sorted) || sorted[i+1].Domain != sorted[i].Domain {
			domains = append(domains, sorted[start:i+1])
			start = i + 1
		}
	}
	return domains
}
