package transcript

import (
	"fmt"
	"slices"
	"strings"

	"gavel/internal/base/plural"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/wire"
)

// collectDraws fills j.proofs with the build's draws, checks the subject and round of each, and queues its signature for verification. Other methods
// recompute what was drawn.
func (j *judge) collectDraws() {
	b := j.b
	j.proofs = map[string]build.DrawProof{}
	number := uint64(b.AuctionNumber) << 32
	market := wire.NewHasher("pool").Fixed(j.t.Cluster).Text(b.Terms.Pool).Sum()
	for i, p := range b.Draws {
		field := fmt.Sprintf("Build.Draws[%d]", i)
		if _, twice := j.proofs[p.Purpose]; twice {
			j.deviate(field+".Purpose", "at most one draw for each purpose", show(p.Purpose))
			continue
		}
		if !slices.Contains(j.purposes(), p.Purpose) {
			j.deviate(field+".Purpose", "one of "+strings.Join(j.purposes(), ", "), show(p.Purpose))
			continue
		}
		j.proofs[p.Purpose] = p
		subject, round := b.ID, uint64(0)
		switch p.Purpose {
		case build.PurposeAuctioneer:
			round = number | uint64(b.AuctioneerRound)
			if b.Auctioneer == ([32]byte{}) {
				round-- // the auctioneer missed its deadline, and no successor was drawn
			}
		case build.PurposeAward, build.PurposeBuilder:
			round = number
		case build.PurposeSeal:
			subject, round = market, b.Seal
		}
		expect(j, field+".Subject", subject, p.Subject)
		expect(j, field+".Round", round, p.Round)
		j.queueSignature(field+".Signature", p.Purpose, p.Subject, p.Round, p.Signature)
	}
	if n := len(b.Draws); n > 0 {
		j.proven("the %s made for this build or its pool, and each outcome was recomputed from the draw's signature", plural.Of(n, "random draw was", "random draws were"))
	}
}

// purposes lists what this build's random draws may decide, such as the builder or the validators. The list depends on
// how the pool assigns builds, for example by auction or by lot.
func (j *judge) purposes() []string {
	if j.b.Contest != nil {
		return []string{build.PurposePanel}
	}
	switch j.t.Pool.Lane {
	case build.LaneBatch:
		return []string{build.PurposeSeal}
	case build.LaneHouse, build.LaneLottery, build.LaneRate:
		return []string{build.PurposeBuilder, build.PurposeSample, build.PurposeSeats}
	}
	return []string{build.PurposeAuctioneer, build.PurposeAward, build.PurposeSample, build.PurposeSeats}
}

// seed returns the randomness of a draw; ok is false if the draw was not made. In a batch pool, the seed is derived from one
// signature that several builds share.
func (j *judge) seed(purpose string) (seed [32]byte, ok bool) {
	if j.t.Pool.Lane == build.LaneBatch && j.b.Contest == nil {
		p, made := j.proofs[build.PurposeSeal]
		if !made {
			return seed, false
		}
		shared := beacon.Randomness(beacon.Signature(p.Signature))
		return wire.NewHasher("seal").Fixed(shared).Fixed(j.b.ID).Text(purpose).Sum(), true
	}
	p, made := j.proofs[purpose]
	return beacon.Randomness(beacon.Signature(p.Signature)), made
}

// drawPermutation draws a random order of workers, with one worker for each independent party. This package calls that order the
// permutation (PROTOCOL section 6), and Build.Names records it. The parties are sorted bytewise, then shuffled by
// Fisher-Yates from the front. For each party in turn, the same random stream then picks one of the party's workers,
// which are sorted by id.
func drawPermutation(seed [32]byte, eligible []build.Candidate) []build.Candidate {
	workers := map[string][][32]byte{}
	var domains []string
	for _, c := range eligible {
		if workers[c.Domain] == nil {
			domains = append(domains, c.Domain)
		}
		if !slices.Contains(workers[c.Domain], c.Worker) {
			workers[c.Domain] = append(workers[c.Domain], c.Worker)
		}
	}
	slices.Sort(domains)
	stream := draw.NewStream(seed)
	for i := 0; i+1 < len(domains); i++ {
		at := i + int(stream.Below(uint64(len(domains)-i)))
		domains[i], domains[at] = domains[at], domains[i]
	}
	var out []build.Candidate
	for _, d := range domains {
		slices.SortFunc(workers[d], wire.Compare32)
		out = append(out, build.Candidate{Domain: d, Worker: workers[d][stream.Below(uint64(len(workers[d])))]})
	}
	return out
}

// sampled recomputes the draw that decides whether a build gets validators. It draws a number below a million from a stream seeded with H("sample" ‖
// seed), and reports whether the number is below rate.
func sampled(seed [32]byte, rate uint32) bool {
	stream := draw.NewStream(wire.NewHasher("sample").Fixed(seed).Sum())
	return stream.Below(ppm) < uint64(rate)
}

// expectNames checks that Build.Names, the recorded random order of workers, equals the recomputed order in the
// argument `want`.
func (j *judge) expectNames(want []build.Candidate) {
	if len(want) != len(j.b.Names) {
		j.deviatef("Build.Names", fmt.Sprintf("%d drawn workers", len(want)), "%d", len(j.b.Names))
		return
	}
	for i, c := range want {
		if got := j.b.Names[i]; got != c {
			j.deviate(fmt.Sprintf("Build.Names[%d]", i), fmt.Sprintf("%q, %s", c.Domain, show(c.Worker)), fmt.Sprintf("%q, %s", got.Domain, show(got.Worker)))
		}
	}
}

// indexInPermutation returns a worker's index in the drawn order of workers, or −1.
func indexInPermutation(names []build.Candidate, a *build.Attempt) int {
	return slices.Index(names, build.Candidate{Domain: a.Domain, Worker: a.Worker})
}
