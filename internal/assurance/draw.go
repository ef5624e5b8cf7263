package assurance

import (
	"fmt"
	"math/big"
)

// ppm is a chance of 1, in parts per million.
const ppm = 1_000_000

// Draw describes the set of parties from which a build's validators were drawn. Workers can shrink ("narrow") that set
// through their claims: which tools, images and sizes they have, or that they are draining or giving up. Colluders can
// claim anything, so the odds of a forgery assume that all colluders remain in the set. The zero Draw has no
// information, and never counts as narrowed. See docs/spec/PROTOCOL.md, 8.9, for the reasons.
type Draw struct {
	// Parties is the number of independent parties that were present in the pool, including the builder's. It also counts
	// parties that could not be drawn for this build.
	Parties int
	// Accomplices is the number of parties that are assumed to collude with the builder.
	Accomplices int
	// AllowedPPM is the highest chance that the farm accepts for a forged result to be confirmed by its validators, in
	// parts per million. The protocol calls it p_max.
	AllowedPPM int
	// Ordered is the number of validators in the build's terms.
	Ordered int
	// Others is the number of parties from which the validators and the panel were drawn. It excludes the builder's party.
	Others int
	// Asked is the number of parties that the draw reached, whether or not they took part. Answered is the number of asked
	// parties that revealed a result.
	Asked, Answered int
	// Older is true if the build ran before version 12 of the rules. Such a build recorded little about its draw of
	// validators. It shows only how many parties were excluded for having other tools than the builder.
	Older bool
}

// NewDraw returns the Draw for a pool in which every party can be drawn, and no party has been asked yet. gammaPPM is
// the share of the parties that is assumed to collude, in parts per million.
func NewDraw(parties, ordered int, gammaPPM, allowedPPM uint32) Draw {
	colluders := (int64(gammaPPM)*int64(parties) + ppm - 1) / ppm
	return Draw{Parties: parties, Accomplices: max(0, int(colluders)-1), AllowedPPM: int(allowedPPM), Ordered: ordered, Others: max(0, parties-1)}
}

// Enough reports whether the given number of validators keeps the chance of a forgery acceptable. At least that many
// parties must be available for the draw. And [Draw.Narrowed] must be false for a result that all these validators
// confirm.
func (d Draw) Enough(validators int) bool {
	d.Asked = validators
	d.Answered = validators
	return validators <= d.Others && !d.Narrowed(validators)
}

// Validators returns the smallest number of validators that keeps the chance of a forgery acceptable, as judged by
// [Draw.Enough]. It tries the numbers from d.Ordered up to the argument `maximum`. If none suffices, it returns d.Ordered
// and false.
func (d Draw) Validators(maximum int) (n int, ok bool) {
	for n := d.Ordered; n <= maximum; n++ {
		if d.Enough(n) {
			return n, true
		}
	}
	return d.Ordered, false
}

// Narrowed reports whether the validators were drawn from so few parties that a forgery was too likely. The argument is
// the number of validators that confirmed the result. Too likely means above the farm's limit, and also above the
// chance in a draw from the whole pool.
//
// If d.Older is set, the test is simpler. It is true only if some parties were excluded, and all remaining ones could
// be the builder's accomplices.
func (d Draw) Narrowed(confirmations int) bool {
	whole := d.Others >= d.Parties-1
	switch {
	case d.Older:
		return !whole && d.Others <= d.Accomplices
	case d.Parties == 0, whole && d.Asked <= d.Answered:
		return false
	}
	odds := d.OddsPPM(confirmations)
	return odds > d.AllowedPPM && odds > d.limitPPM(confirmations)
}

// OddsPPM returns the chance, in parts per million, that at least `confirmations` of the asked parties are accomplices
// of a forging builder. It assumes that no honest party confirms the forgery, but that any honest party may have been
// passed over.
func (d Draw) OddsPPM(confirmations int) int {
	return chancePPM(d.Others, d.Accomplices, d.Asked, confirmations)
}

// limitPPM returns the highest acceptable chance of a forgery, in parts per million. Above it, [Draw.Narrowed] is true.
//
// It is the largest of three values. The first is the farm's limit, d.AllowedPPM. The second is the chance that all
// ordered validators collude, if they are drawn from the whole pool. The third is the chance in such a draw that
// accomplices supply the given confirmations among the d.Answered results. That one matters if a dispute has split the
// votes.
func (d Draw) limitPPM(confirmations int) int {
	return max(d.AllowedPPM, chancePPM(d.Parties-1, d.Accomplices, d.Ordered, d.Ordered), chancePPM(d.Parties-1, d.Accomplices, d.Answered, confirmations))
}

// chancePPM returns the chance of drawing many accomplices, in parts per million and rounded up. Of n parties, c are
// accomplices. The argument `drawn` says how many parties are picked at random, and `least` how many of them must at
// least be accomplices. The result is the tail of the hypergeometric distribution.
func chancePPM(n, c, drawn, least int) int {
	if least > c {
		return 0
	}
	drawn = max(drawn, least)
	n = max(n, drawn)
	c = min(c, n)
	choose := func(n, k int) *big.Int { return new(big.Int).Binomial(int64(n), int64(k)) }
	// The tail is all draws less those with fewer accomplices, of which there are few kinds.
	all := choose(n, drawn)
	ways := new(big.Int).Set(all)
	for i := range least {
		fewer := choose(c, i)
		ways.Sub(ways, fewer.Mul(fewer, choose(n-c, drawn-i)))
	}
	ways.Mul(ways, big.NewInt(ppm)).Add(ways, all).Sub(ways, big.NewInt(1))
	return int(ways.Quo(ways, all).Int64())
}

// Describe returns a sentence, without a full stop, that says from how many parties the builder and its validators were
// drawn. The sentence omits the odds of a forgery, because they apply to a single try and a forger can try again.
func (d Draw) Describe() string {
	text := fmt.Sprintf("the builder and its validators came from %d of the pool's %d present parties", d.Others+1, d.Parties)
	if passed := min(d.Asked, d.Others) - d.Answered; passed > 0 {
		text += fmt.Sprintf(", and the draw passed over %d that gave no result", passed)
	}
	return text
}
