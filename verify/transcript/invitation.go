package transcript

import (
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// checkInvitation checks which workers were invited to bid (PROTOCOL 7.2). They must follow a random order. Its seed is
// the coordinators' joint signature that also chose who ran the auction at the time of the invitation.
func (j *judge) checkInvitation() {
	b, i := j.b, j.b.Invitation
	many := b.Rules.Has(build.RuleInvitedBidders) && len(b.Eligible) > build.MaxInvited
	switch {
	case i == nil && (!many || len(b.Bids)+len(b.Passed) == 0): // a build that went back to the queue has no invitation
		return
	case i == nil:
		j.deviate("Build.Invitation", fmt.Sprintf("an invitation to at most %d of %d workers", build.MaxInvited, len(b.Eligible)), "no invitation")
		return
	case !many:
		j.deviate("Build.Invitation", "no invitation, because every eligible worker may bid", "an invitation")
		return
	}
	number := uint64(b.AuctionNumber) << 32
	if i.Round < number || i.Round > number|uint64(b.AuctioneerRound) {
		j.deviatef("Build.Invitation.Round", "a round of this auction", "%d", i.Round)
	}
	j.queueSignature("Build.Invitation.Signature", build.PurposeAuctioneer, b.ID, i.Round, i.Signature)
	order, last := invitationOrder(i.Signature, b.Eligible), -1
	for n, w := range i.Workers {
		at := slices.Index(order, w)
		if at <= last {
			j.deviate(fmt.Sprintf("Build.Invitation.Workers[%d]", n), fmt.Sprintf("a worker that the draw put after place %d", last), fmt.Sprintf("%s, place %d", show(w), at))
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
		why := "busy, or owned by the auctioneer's operator"
		if j.has(build.RuleLeasedValidateForAll) {
			why = "busy, leased, or owned by the auctioneer's operator"
		}
		j.notChecked("that the workers who were skipped for the invitation to bid were %s", why)
	}
}

// drawnToBid is the maximum number of workers that the farm considers for one invitation.
const drawnToBid = 64

// invitationOrder returns the random order in which the farm considers workers when it invites bids. The order is drawn
// in rounds. Each round takes one more worker from each independent party.
func invitationOrder(signature [48]byte, eligible []build.Candidate) (order [][32]byte) {
	left := eligible
	for pass := uint64(0); len(left) > 0 && len(order) < drawnToBid; pass++ {
		drawn := map[build.Candidate]bool{}
		for _, c := range drawPermutation(wire.NewHasher("invite").Var(signature[:]).U64(pass).Sum(), left) {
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
