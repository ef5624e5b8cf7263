package assurance

import (
	"fmt"
	"math/big"
)

// ppm is a chance of 1, in parts per million.
const ppm = 1_000_000

// Draw says from whom a build's validators were drawn. Workers narrow that set by what they claim: their tools, images and
// sizes, or that they drain or give up. Colluders can claim anything, so the odds assume that all of them are left in the set.
// The zero Draw says nothing, and refuses nothing. docs/spec/PROTOCOL.md, 8.9, has the reasons.
type Draw struct {
	// Parties counts the pool's present independent parties before any narrowing, with the builder's.
	Parties int
	// Accomplices is how many of them are assumed to collude with the builder.
	Accomplices int
	// AllowedPPM is the farm's limit p_max for the chance that a forgery is confirmed.
	AllowedPPM int
	// Ordered is the number of validators in the build's terms.
	Ordered int
	// Others counts the parties from which validators and panel were drawn. The builder's is not among them.
	Others int
	// Asked is how many of Others had their turn, and Answered is how many of those revealed a result.
	Asked, Answered int
	// Older says that the build ran before rules 12. Its record shows only the narrowing by classes of tools.
	Older bool
}

// NewDraw returns the draw of a whole pool in which the share gammaPPM colludes, before anybody is asked.
func NewDraw(parties, ordered int, gammaPPM, allowedPPM uint32) Draw {
	colluders := (int64(gammaPPM)*int64(parties) + ppm - 1) / ppm
	return Draw{Parties: parties, Accomplices: max(0, int(colluders)-1), AllowedPPM: int(allowedPPM), Ordered: ordered, Others: max(0, parties-1)}
}

// Enough reports whether the odds hold if the first so many drawn parties all confirm a result.
func (d Draw) Enough(validators int) bool {
	d.Asked = validators
	d.Answered = validators
	return validators <= d.Others && !d.Narrowed(validators)
}

// Validators returns the least number of validators, from Ordered to most, that is Enough. ok is false if there is none.
func (d Draw) Validators(most int) (n int, ok bool) {
	for n := d.Ordered; n <= most; n++ {
		if d.Enough(n) {
			return n, true
		}
	}
	return d.Ordered, false
}

// Narrowed reports whether narrowing has raised the odds of a result with so many confirmations above both the farm's limit and
// the odds of the whole pool. An older build is narrowed only if colluders can have made up its whole class.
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

// OddsPPM returns the chance that a forging builder finds so many accomplices among the parties that were asked. It assumes
// that no honest party confirms the forgery, but that any honest party may have been passed over.
func (d Draw) OddsPPM(confirmations int) int {
	return chancePPM(d.Others, d.Accomplices, d.Asked, confirmations)
}

// limitPPM returns the highest odds that are not Narrowed. The whole pool has two odds: those of the ordered validators, and
// those of the votes that were cast, which a dispute may have split.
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

// Describe says from how many parties a result's machines came. It is a sentence without its full stop. It gives no odds, because
// they hold only for one try, and a forger can try again.
func (d Draw) Describe() string {
	text := fmt.Sprintf("the builder and its validators came from %d of the pool's %d present parties", d.Others+1, d.Parties)
	if passed := min(d.Asked, d.Others) - d.Answered; passed > 0 {
		text += fmt.Sprintf(", and the draw passed over %d that gave no result", passed)
	}
	return text
}
