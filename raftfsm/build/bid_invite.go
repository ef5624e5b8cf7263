package build

import (
	"slices"

	"gavel/raftfsm/draw"
	"gavel/raftfsm/wire"
)

// MaxInvited is how many workers may bid for a build under RulesGrowth. That is enough, because the cheapest of so many
// randomly drawn workers is among the cheapest few per cent of all workers.
const MaxInvited = 32

// Invitation lists the workers that may bid for a build with more than MaxInvited eligible workers. The list is drawn
// from the same beacon signature as the auctioneer, so nobody knows it before the build is submitted.
type Invitation struct {
	Round     uint64 // of that signature
	Signature [48]byte
	Workers   []ID // in the order drawn
}

// Code encodes or decodes the value in its canonical form.
func (i *Invitation) Code(c *wire.Coder) {
	c.U64(&i.Round)
	wire.Fixed48(c, &i.Signature)
	wire.List(c, &i.Workers, MaxInvited, (*wire.Coder).Bytes32)
}

// codeInvitation encodes or decodes the optional list of invited bidders, which a build's record has under RulesGrowth.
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

// drawnToBid is how many workers are drawn as candidates, from which the invited bidders are chosen.
const drawnToBid = 2 * MaxInvited

// invite draws the workers that may bid, under RuleInvitedBidders, if the build has more than MaxInvited eligible
// workers. From the drawn candidates it takes the idle workers, or the first busy ones if none is idle. Workers that
// may not bid now (see barOf) are invited only if no other worker was drawn.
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
		case w != nil && b.canBegin(e, w):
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

// bidOrder returns up to drawnToBid workers in random order. It draws one worker from each independent party (domain),
// then a second one from each party that has more, and so on.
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
