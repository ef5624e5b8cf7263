package scenarios

import (
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
)

// 48 builds at a price for which nobody bids stand before an ordinary one. It gets its turn within
// seconds, and each of them costs the auctioneer's fee.
func TestFreeBuildsDoNotBlockTheQueue(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 8, replicas: 1, drop: 10_000 * credit, stake: 1_000 * credit, seed: 1})
	before := f.balance(build.AccountID(f.requesters[1]))
	var free []ID
	for range 48 {
		terms := f.terms(build.LaneSpot)
		terms.Value = auction.Constant(0)
		free = append(free, f.submit(1, terms))
	}
	id, turn := f.submit(0, f.terms(build.LaneSpot)), false
	for range 150 {
		f.duties()
		turn = turn || f.build(id).State == build.Bidding
		f.othersPass(id)
		for _, id := range free {
			f.othersPass(id)
		}
		f.tick(100)
	}
	if paid := f.left(1, before); !turn || paid != 48*credit/10 {
		t.Errorf("within 15 s the ordinary build had its turn: %v, and the others cost %v", turn, paid)
	}
}
