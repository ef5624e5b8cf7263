package draw

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"gavel/raftfsm/wire"
)

// The uniform draw chooses the validators of a build. Every domain has the same chance of each seat, however many workers
// it has. A domain is the owner of a worker, and usually its operator. So a forger cannot improve its odds by adding workers.
// The admin can set a pool to count machines as domains. That suits only a pool whose operators are trusted, because an
// operator with more machines then gets more seats.
//
// A seed is the hash of a signature that the coordinators make together, after the builder has committed to its result.
// So the builder cannot know who will check it, and an auditor can repeat the draw. The caller leaves out the builder's domain.
//
//  1. [Sampled] decides whether the build gets validators at all. A requester may order them for only a share of its builds.
//  2. [Domains] shuffles the domains, and picks one worker from each.
//  3. The caller fills the seats from the front of that list. If a worker is missing, the next name takes its seat. A panel
//     that decides a dispute takes the names after those. The list is not shuffled again, so a forger gains no new draw if
//     it keeps a validator away. Workers that are suspended or gave the build up move to the end (../build/draw_validators.go).
//
// Steps 1 and 2 take their numbers from a [Stream]. In validators_example_test.go the operator acme has four of six workers,
// and still gets the first seat in only a third of the draws:
//
//	name 1 of one draw: worker 3 of acme
//	name 2 of one draw: worker 5 of bolt
//	name 3 of one draw: worker 6 of cogs
//	first seats in 30000 draws: acme 9870, bolt 9974, cogs 10156

// Candidate is an eligible worker, with the independent party (domain) that it belongs to: its operator or its machine.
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
func groupByDomain(candidates []Candidate) [][]Candidate {
	sorted := candidates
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

// PPM is a probability of 1, in parts per million.
const PPM = 1_000_000

// Sampled decides whether a build is validated at all, with probability ratePPM / PPM. At a rate of PPM or
// more, every build is validated. Sampled hashes the seed with the word "sample", so its result is independent
// of any other draw from the same seed.
func Sampled(seed [32]byte, ratePPM uint64) bool {
	stream := NewStream(wire.NewHasher("sample").Fixed(seed).Sum())
	return stream.Below(PPM) < ratePPM
}

// Stream yields the bytes SHA-256(seed ‖ uint64be counter) for counter 0, 1, …
// eight at a time, as big-endian numbers.
type Stream struct {
	seed    [32]byte
	counter uint64 // the counter of the next block
	block   [32]byte
	used    int // bytes of block that are already used
}

// wordBytes is the number of stream bytes in one number.
const wordBytes = 8

// NewStream returns the stream for a seed.
func NewStream(seed [32]byte) *Stream {
	return &Stream{seed: seed, used: sha256.Size}
}

func (s *Stream) word() uint64 {
	if s.used == sha256.Size {
		var input [sha256.Size + wordBytes]byte
		copy(input[:], s.seed[:])
		binary.BigEndian.PutUint64(input[sha256.Size:], s.counter)
		s.block = sha256.Sum256(input[:])
		s.counter++
		s.used = 0
	}
	w := binary.BigEndian.Uint64(s.block[s.used:])
	s.used += wordBytes
	return w
}

// Below returns a uniform number in [0, n). It discards 64-bit words at or above the largest multiple of n
// within 2⁶⁴, because those words would make small results more likely. Each call uses at least one word,
// even for n = 1. Below panics for n = 0.
func (s *Stream) Below(n uint64) uint64 {
	if n == 0 {
		panic("draw: choosing from nothing")
	}
	excess := -n % n // 2⁶⁴ mod n
	for {
		if w := s.word(); w <= math.MaxUint64-excess {
			return w % n
		}
	}
}

// Permutation returns a uniformly random permutation of 0 … n−1. It uses a forward Fisher–Yates shuffle:
// entry i is swapped with entry i + Below(n−i), for i = 0 … n−2.
func (s *Stream) Permutation(n int) []int {
	order := make([]int, n)
	for i := range order {
		order[i] = i
	}
	for i := 0; i < n-1; i++ {
		j := i + int(s.Below(uint64(n-i)))
		order[i], order[j] = order[j], order[i]
	}
	return order
}
