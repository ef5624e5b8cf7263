// Package poolwords says a pool's rate rules and settings in words. It decides nothing and asks no farm. The
// terminal and the window use the same lines, which begin in lower case and have no full stop.
package poolwords

import (
	"fmt"

	"gavel/api/words"
	"gavel/raftfsm/build"
)

// Rate returns how a rate pool counts and limits a run. It returns nothing for another pool.
func Rate(p *build.Pool) []string {
	if p.Lane != build.LaneRate {
		return nil
	}
	r := &p.Rate
	return []string{
		fmt.Sprintf("rates stand for %s or longer, and a worker that asks more than %s gets no work", words.LastingMillis(r.EpochMillis), r.ValidatorRate),
		fmt.Sprintf("a run is paid for its time and %s, and each %s of memory count as a core", words.LastingMillis(r.FixedMillis), words.Size(int64(r.CoreBytes))),
		fmt.Sprintf("a run is stopped after %d times its declared time, and not before %s", r.Multiple, words.LastingMillis(int64(r.Multiple)*r.FloorMillis)),
	}
}

// Settings returns what a pool has in place of the farm's constants.
func Settings(p *build.Pool) (out []string) {
	s := &p.Settings
	if s.OwnFees {
		out = append(out, fmt.Sprintf("fees are %s for the auctioneer, %s for a validator and %s for an upload", s.AuctioneerFee, s.ValidatorFee, s.UploadFee))
	}
	if s.BiddingMillis > 0 {
		out = append(out, "workers have "+words.LastingMillis(s.BiddingMillis)+" to bid")
	}
	if s.Chance > 1 {
		out = append(out, fmt.Sprintf("the builder is drawn among the %d lowest bids, and paid the next", s.Chance))
	}
	return out
}
