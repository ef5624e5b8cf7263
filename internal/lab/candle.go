package lab

import "math"

// Candle is a model of how much to bid in a candle auction, which closes at a random time. The bidder bids Rival +
// α·Value, and must choose α. The higher its bid, the less likely it is that the auction closes before the bidder
// leads.
//
// The model comes from a document on auctions of blockchain (parachain) slots. There, the auction may close in any of n
// blocks, V is the bidder's value, and Vmax is that of the strongest rival.
type Candle struct {
	// Bidders is n, the number of blocks in which the auction may close. The name is misleading, and is kept for
	// compatibility.
	Bidders int     `json:"bidders"`
	Value   float64 `json:"value"` // V
	Rival   float64 `json:"rival"` // Vmax
}

// Validate returns an error, which wraps ErrInput, if a field is out of range.
func (c Candle) Validate() error {
	switch {
	case c.Bidders < 2 || c.Bidders > MaxBlocks:
		return refuse("%d blocks, want 2 to %d", c.Bidders, MaxBlocks)
	case !(c.Value >= MinAmount && c.Value <= MaxAmount):
		return refuse("the value is %v, want %v to %v", c.Value, MinAmount, MaxAmount)
	case !(c.Rival >= 0 && c.Rival <= MaxAmount):
		return refuse("the rival's value is %v, want 0 to %v", c.Rival, MaxAmount)
	}
	return nil
}

// Chance returns the chance to win, 1 − 1/(αn) + 1/n. It is a probability for α from 1/(n+1) to 1.
// It is computed so that rounding cannot make it negative.
func (c Candle) Chance(alpha float64) float64 {
	n := float64(c.Bidders)
	return math.Max(0, (alpha*(n+1)-1)/(alpha*n))
}

// Utility returns the expected gain, Chance·(V − Vmax − αV).
func (c Candle) Utility(alpha float64) float64 {
	chance := c.Chance(alpha)
	if chance == 0 {
		return 0 // and not −0
	}
	return chance * (c.Value - c.Rival - alpha*c.Value)
}

// Hopeless reports whether every bid that has a chance to win yields no gain. Then it is best not to bid.
func (c Candle) Hopeless() bool { return (c.Value-c.Rival)/c.Value <= c.maxLosingAlpha() }

// maxLosingAlpha returns the largest α for which the chance to win is 0.
func (c Candle) maxLosingAlpha() float64 { return 1 / float64(c.Bidders+1) }

// Document returns the α that the model's source recommends, 1/√(n−1). The source is a document on auctions of
// blockchain (parachain) slots. Its formula ignores the bidder's and the rival's values, so Best can give a higher
// gain.
func (c Candle) Document() float64 { return 1 / math.Sqrt(float64(c.Bidders-1)) }

// Best returns the α that maximises Utility, and that utility. With D = V − Vmax,
//
//	Utility = (1 + 1/n)·D + V/n − (1 + 1/n)·V·α − D/(αn)
//
// is concave in α > 0 for D > 0, with its maximum at α = √(D / (V·(n+1))). If that is at most
// 1/(n+1), because D·(n+1) ≤ V, the bidder is Hopeless, and Best returns 1/(n+1), which never
// wins, and 0.
func (c Candle) Best() (alpha, utility float64) {
	if c.Hopeless() {
		return c.maxLosingAlpha(), 0
	}
	alpha = math.Sqrt((c.Value - c.Rival) / c.Value * c.maxLosingAlpha())
	return alpha, c.Utility(alpha)
}
