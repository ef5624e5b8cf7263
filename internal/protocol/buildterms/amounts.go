package buildterms

import (
	"gavel/api/refusal"
	"gavel/raftfsm/escrow"
)

// MaxAmount is the highest amount that the farm accepts for a build or a pool, so that sums do not overflow.
const MaxAmount = escrow.Credits(1) << 55

// CheckAmount refuses the amount of a flag unless it lies between low and high.
func CheckAmount(flag string, amount, low, high escrow.Credits) error {
	if amount < low || amount > high {
		return refusal.OfOption(flag, refusal.Malformed("--%s %s: want %s to %s credits", flag, amount, low, high))
	}
	return nil
}
