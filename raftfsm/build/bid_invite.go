package build

import (
	"slices"

	"gavel/raftfsm/draw"
	"gavel/raftfsm/wire"
)

// MaxInvited is how many workers may bid for a build under RulesGrowth. The cheapest of so many,
// drawn at random, is among the cheapest few per cent of all.
const MaxInvited = 32

// Invitation says who may bid for a build that more than MaxInvited workers could get. It follows
// from the signature that drew the auctioneer, which nobody knows before the build is submitted.
type Invitation struct {
	Round     uint64 // of that signature
	Signature [48]byte
	Workers   []ID // in the order drawn
}

// Code is the canonical encoding.
func (i *Invitation) Code(c *wire.Coder) {
	c.U64(&i.Round)
	wire.Fixed48(c, &i.Signature)
	wire.List(c, &i.Workers, MaxInvited, (*wire.Coder).Bytes32)
}

// codeInvitation codes the end of a build's record under RulesGrowth.
func (b *Build) codeInvitation(c *wire.Coder) {
	invited := b.Invitation != nil
	c.Bool(&invited)
	if !invited {
		return
	}
	if c.Decoding() {
		b.Invitation = new(Invitation)
	}
	b.Invitation.Code(c)
}

// drawnToBid is how many workers are looked at for an invitation.
const drawnToBid = 2 * MaxInvited

// invite draws who may bid: of the workers looked at those that are idle now, or the first if none
// is. The auctioneer's operator may not bid, and leased workers build for their holder alone, so
// these are passed over as well.
func (b *Build) invite(e *Env) {
	b.Invitation = nil
	if !b.Rules.Has(RuleInvitedBidders) || len(b.Eligible) <= MaxInvited {
		return
	}
	proof, _ := b.Draw(PurposeAuctioneer)
	var idle, busy, barred []ID
	for _, id := range bidOrder(proof.Signature, b.Eligible) {
		switch w := e.Peek(id); {
		case w != nil && b.barOf(e, w) != notBarred:
			barred = append(barred, id)
		case w != nil && w.Idle():
			idle = append(idle, id)
		default:
			busy = append(busy, id)
		}
	}
	for _, these := range [][]ID{idle, busy, barred} {
		if len(these) > 0 {
			b.Invitation = &Invitation{Round: proof.Round, Signature: proof.Signature, Workers: slices.Clone(these[:min(MaxInvited, len(these))])}
			return
		}
	}
}

// bidOrder draws workers: one of each domain, then another one of each that has more, and so on.
func bidOrder(signature [48]byte, eligible []Candidate) []ID {
	var order []ID
	taken := map[ID]bool{}
	for pass, left := uint64(0), eligible; len(left) > 0 && len(order) < drawnToBid; pass++ {
		for _, c := range draw.Domains(wire.NewHasher("invite").Var(signature[:]).U64(pass).Sum(), left) {
			order = append(order, c.Worker)
			taken[c.Worker] = true
		}
		left = slices.DeleteFunc(slices.Clone(left), func(c Candidate) bool { return taken[c.Worker] })
	}
	return order[:min(drawnToBid, len(order))]
}
