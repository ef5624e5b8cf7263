package market

import (
	"fmt"

	"gavel/internal/base/plural"
	"gavel/raftfsm/build"
)

// maxRateTries limits the number of hashes spent on finding the epoch in which each rate was sealed. That search is
// needed because a rate's record does not name its epoch.
const maxRateTries = 1 << 18

// checkRates checks that each current rate in a rate pool matches the commitment that its worker sealed.
func (c *checker) checkRates(l *build.Clearing) {
	const what = "the standing rates"
	back, older := min(l.Number, max(1, maxRateTries/uint64(max(1, len(l.Asks))))), 0
	for i := range l.Asks {
		a, found := &l.Asks[i], false
		for n := uint64(0); n < back && !found; n++ {
			found = build.AskCommitment(c.cluster, c.market.ID, l.Number-n, a.Worker, a.Price, a.Capacity, a.Nonce) == a.Commitment
		}
		switch {
		case !a.Opened || !found && back == l.Number:
			c.add(what, fmt.Sprintf("the rate of %x differs from what was sealed", a.Worker[:8]), "")
			return
		case !found:
			older++
		}
	}
	detail := fmt.Sprintf("%d, each as it was sealed", len(l.Asks)-older)
	if older > 0 {
		detail += fmt.Sprintf("; %s not sealed in the last %d epochs, and only gavel audit checks them", plural.Of(older, "more was", "more were"), back)
	}
	c.add(what, "", detail)
}
