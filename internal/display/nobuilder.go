package display

import (
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
)

// LowestExcessiveBid returns the lowest revealed bid that lost only because of its price, in a build that found no
// builder. Such a bid is above the maximum price, or has a negative score. The result is nil if there is no such bid,
// and a higher offer would then not have helped.
func LowestExcessiveBid(b *gavelv1.Build) (lowest *gavelv1.Bid) {
	if b.Verdict != build.NoBids.String() || b.House || b.Lane == build.LaneRate.String() {
		return nil
	}
	for _, bid := range b.Opened {
		if (bid.Price > b.MaximumPrice || bid.GetScore() < 0) && (lowest == nil || bid.Price < lowest.Price) {
			lowest = bid
		}
	}
	return lowest
}

// WhyNoBuilder says how the workers answered the auctions of a build that found no builder, and what to do. It returns ""
// for any other build, and if the build's reason or LowestExcessiveBid has the cause.
func WhyNoBuilder(b *gavelv1.Build) string {
	const again = "see whether they are present with gavel worker list, and submit the build again"
	switch {
	case b.House, b.Lane == build.LaneRate.String(), len(b.Attempts) > 0:
		return ""
	case b.Verdict == build.Expired.String() && b.OpenedMillis > 0 && b.Reason != build.ReasonNoWorkers:
		// The record does not keep the answers to earlier auctions.
		return "in each auction the workers were busy, or their answers came too late: " + again
	case b.Verdict != build.NoBids.String(), b.Reveals > 0:
		return ""
	case b.Passes > 0 && b.Bids == 0:
		return words.Count(b.Passes, "invited worker") + " declined the build. A worker's log has the reason, such as inputs that do not fit on its disk"
	}
	return "the workers' answers did not come in time: " + again
}
