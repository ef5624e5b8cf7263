package transcript

import (
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// invitation checks who was invited to bid, PROTOCOL 7.2: the drawn order follows from the signature
// that had drawn the auctioneer by then.
func (j *judge) invitation() {
	b, i := j.b, j.b.Invitation
	many := b.Rules.Has(build.RuleInvitedBidders) && len(b.Eligible) > build.MaxInvited
	switch {
	case i == nil && (!many || len(b.Bids) == 0): // a build that went back to the queue has none
		return
	case i == nil:
		j.deviate("Build.Invitation", fmt.Sprintf("at most %d of %d workers", build.MaxInvited, len(b.Eligible)), "nobody in particular")
		return
	case !many:
		j.deviate("Build.Invitation", "none, because every eligible worker may bid", "one")
		return
	}
	number := uint64(b.AuctionNumber) << 32
	if i.Round < number || i.Round > number|uint64(b.AuctioneerRound) {
		j.deviatef("Build.Invitation.Round", "one of this auction's", "%d", i.Round)
	}
	j.sign("Build.Invitation.Signature", build.PurposeAuctioneer, b.ID, i.Round, i.Signature)
	order, last := invitationOrder(i.Signature, b.Eligible), -1
	for n, w := range i.Workers {
		at := slices.Index(order, w)
		if at <= last {
			j.deviate(fmt.Sprintf("Build.Invitation.Workers[%d]", n), fmt.Sprintf("a worker of the drawn order after place %d", last), fmt.Sprintf("%s, place %d", show(w), at))
		}
		last = max(last, at)
	}
	if want := min(build.MaxInvited, len(b.Eligible)); len(i.Workers) == 0 || len(i.Workers) > want {
		j.deviatef("Build.Invitation.Workers", fmt.Sprintf("1 to %d workers", want), "%d", len(i.Workers))
	}
	for n := range b.Bids {
		if !slices.Contains(i.Workers, b.Bids[n].Worker) {
			j.deviate(bidField(n, "Worker"), "an invited worker", show(b.Bids[n].Worker))
		}
	}
	j.proven("%d of %d eligible workers were invited to bid, in the drawn order", len(i.Workers), len(b.Eligible))
	if passed := last + 1 - len(i.Workers); passed > 0 || len(i.Workers) < build.MaxInvited {
		why := "busy, or of the auctioneer's operator"
		if j.has(build.RuleLeasedValidateForAll) {
			why = "busy, leased, or of the auctioneer's operator"
		}
		j.notChecked("that the workers which were passed over in the drawn order were %s", why)
	}
}

// drawnToBid is how many workers the farm looks at for an invitation.
const drawnToBid = 64

// invitationOrder draws one worker of each domain, then one more of those that are left, and so on.
func invitationOrder(signature [48]byte, eligible []build.Candidate) (order [][32]byte) {
	left := eligible
	for pass := uint64(0); len(left) > 0 && len(order) < drawnToBid; pass++ {
		drawn := map[build.Candidate]bool{}
		for _, c := range names(wire.NewHasher("invite").Var(signature[:]).U64(pass).Sum(), left) {
			order = append(order, c.Worker)
			drawn[c] = true
		}
		var rest []build.Candidate
		for _, c := range left {
			if !drawn[c] {
				rest = append(rest, c)
			}
		}
		left = rest
	}
	return order[:min(drawnToBid, len(order))]
}
