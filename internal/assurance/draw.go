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
	// AllowedPPM is the farm's limit p_max for the chance that a forgery is confirmed.
	AllowedPPM int
	// Ordered is the number of validators in the build's terms.
	Ordered int
	// Others is the number of parties from which the validators and the panel were drawn. It excludes the builder's party.
	Others int
	// Asked is the number of parties that the draw reached, whether or not they took part. Answered is the number of asked
	// parties that revealed a result.
	Asked, Answered int
	// Older is true if the build ran before version 12 of the rules. The record of such a build shows only how the workers'
	// classes of tools narrowed the draw.
	Older bool
}

// NewDraw returns the Draw for a pool in which every party can be drawn, and no party has been asked yet. gammaPPM is
// the share of the parties that is assumed to collude, in parts per million.
func NewDraw(parties, ordered int, gammaPPM, allowedPPM uint32) Draw {
	colluders := (int64(gammaPPM)*int64(parties) + ppm - 1) / ppm
	return Draw{Parties: parties, Accomplices: max(0, int(colluders)-1), AllowedPPM: int(allowedPPM), Ordered: ordered, Others: max(0, parties-1)}
}

// Enough reports whether the given number of validators suffices. It does if that many parties can be drawn, and a
// result that all of them confirm would not be Narrowed.
func (d Draw) Enough(validators int) bool {
	d.Asked = validators
	d.Answered = validators
	return validators <= d.Others && !d.Narrowed(validators)
}

// Validators returns the smallest n between d.Ordered and most for which d.Enough(n) is true. ok is false if there is
// no such n.
func (d Draw) Validators(most int) (n int, ok bool) {
	for n := d.Ordered; n <= most; n++ {
		if d.Enough(n) {
			return n, true
		}
	}
	return d.Ordered, false
}

// Narrowed reports whether the reduced set of candidates made a forgery too likely, for a result with the given number
// of confirmations. Too likely means above the farm's limit, and also above the odds of a draw from the whole pool. If
// d.Older is set, the draw is narrowed only if the builder's whole class of tools may consist of colluders.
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

// limitPPM returns the highest chance of a forgery at which the draw does not count as Narrowed. That is the largest of
// three values: the farm's limit, the whole pool's odds for the ordered number of validators, and the whole pool's odds
// for the votes actually cast, which a dispute may have split.
func (d Draw) limitPPM(confirmations int) int {
	return max(d.AllowedPPM, chancePPM(d.Parties-1, d.Accomplices, d.Ordered, d.Ordered), chancePPM(d.Parties-1, d.Accomplices, d.Answered, confirmations))
}

// chancePPM returns the chance that at least `least` of c accomplices are among the first `drawn` of n shuffled parties.
// It is the tail of the hypergeometric distribution, rounded up.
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
