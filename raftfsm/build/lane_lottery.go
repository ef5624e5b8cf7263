package build

import (
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// TicketHolder records how many lottery tickets an account has that were not drawn yet.
type TicketHolder struct {
	Owner   ID
	Tickets uint64
	// Holds has one ledger hold for each ticket, which reserves the ticket's price. It is used only in pools where a ticket
	// is paid when it is drawn.
	Holds []escrow.TransferID
}

// Code encodes or decodes the value in its canonical form.
func (h *TicketHolder) Code(c *wire.Coder) {
	c.Bytes32(&h.Owner)
	c.U64(&h.Tickets)
	wire.List(c, &h.Holds, maxHeldTickets, func(c *wire.Coder, id *escrow.TransferID) { c.Bytes32((*[32]byte)(id)) })
	if held := uint64(len(h.Holds)); c.Decoding() && c.Err() == nil && held != 0 && held != h.Tickets {
		c.Refuse("the holder has %d tickets but %d reserved amounts", h.Tickets, held)
	}
}

// Slot is the right to run one build in a lottery pool, which a drawn ticket gives to its owner.
type Slot struct {
	Number uint64 // of the slot, from 1
	Draw   uint64 // the draw that drew its ticket
	Owner  ID
	Build  ID // zero until a build takes it
}

// Code encodes or decodes the value in its canonical form.
func (s *Slot) Code(c *wire.Coder) {
	c.U64(&s.Number)
	c.U64(&s.Draw)
	c.Bytes32(&s.Owner)
	c.Bytes32(&s.Build)
}

// TicketDraw is the record of a lottery draw, with all data needed to repeat it.
type TicketDraw struct {
	Number   uint64
	Sigma    [48]byte          // the beacon's signature; its SHA-256 is the seed
	Holdings []auction.Holding // sorted by owner
	Wanted   uint32            // slots to be filled; fewer are filled if there are too few tickets
	Owners   []ID              // of the slots it filled, in order
}

func codeHoldings(c *wire.Coder, holdings *[]auction.Holding) {
	wire.List(c, holdings, maxHolders, func(c *wire.Coder, h *auction.Holding) {
		c.Bytes32(&h.Owner)
		c.U64(&h.Tickets)
		c.U64(&h.Most)
	})
	if !c.Decoding() || c.Err() != nil {
		return
	}
	for i, h := range *holdings {
		if h.Tickets == 0 || i > 0 && wire.Compare32((*holdings)[i-1].Owner, h.Owner) >= 0 {
			c.Refuse("a draw's ticket holders are out of order, or one holds no ticket")
			return
		}
	}
}

// Code encodes or decodes the value in its canonical form.
func (d *TicketDraw) Code(c *wire.Coder) {
	c.U64(&d.Number)
	wire.Fixed48(c, &d.Sigma)
	codeHoldings(c, &d.Holdings)
	c.U32(&d.Wanted)
	wire.List(c, &d.Owners, maxLookahead+1, func(c *wire.Coder, id *ID) { c.Bytes32(id) })
}

// Lottery is the state of a lottery pool.
type Lottery struct {
	Draws    uint64
	Awaiting bool              // waits for the signature of draw number Draws
	Pending  []auction.Holding // the tickets in that draw, fixed when it was asked for
	Wanted   uint32            // slots that it fills
	Deadline int64             // until when the first slot is kept for a build of its owner
	Slots    uint64
	Sold     uint64         // tickets sold so far; the count makes their transfer ids unique
	Holders  []TicketHolder // sorted by owner
	Upcoming []Slot         // drawn, in order
	Taken    []Slot         // the last slots that builds took
	Drawn    []TicketDraw   // the last draws
}

// These constants limit the size of a lottery's state.
const (
	maxHolders     = 1024 // accounts with tickets
	maxPurchase    = 1000 // tickets at once
	maxHeldTickets = 4096 // tickets of a pool with amounts reserved
	maxHeldEach    = 512  // the same of one owner: reserving costs nothing, so one owner must not take all
	maxTaken       = 64
	maxDrawn       = 8
)

// Code encodes or decodes the value in its canonical form.
func (l *Lottery) Code(c *wire.Coder) {
	c.U64(&l.Draws)
	c.Bool(&l.Awaiting)
	codeHoldings(c, &l.Pending)
	c.U32(&l.Wanted)
	c.I64(&l.Deadline)
	c.U64(&l.Slots)
	c.U64(&l.Sold)
	wire.Records(c, &l.Holders, maxHolders)
	wire.Records(c, &l.Upcoming, maxLookahead+1)
	wire.Records(c, &l.Taken, maxTaken)
	wire.Records(c, &l.Drawn, maxDrawn)
	if !c.Decoding() || c.Err() != nil {
		return
	}
	if l.Awaiting != (len(l.Pending) > 0) {
		c.Refuse("a lottery is waiting for a draw but has no tickets in the draw, or has tickets in a draw but is not waiting")
		return
	}
	for _, h := range l.Pending {
		if i, ok := l.holder(h.Owner); !ok || l.Holders[i].Tickets < h.Tickets {
			c.Refuse("a lottery's draw has tickets that nobody holds")
			return
		}
	}
	for i := range l.Holders {
		if h := &l.Holders[i]; h.Tickets == 0 || i > 0 && wire.Compare32(l.Holders[i-1].Owner, h.Owner) >= 0 {
			c.Refuse("a lottery's ticket holders are out of order, or one holds no ticket")
			return
		}
	}
}

func (l *Lottery) demands() bool { return l.Awaiting }

// Buy sells lottery tickets at the pool's price. If the pool charges for every ticket, the price goes to the treasury
// at once. If it charges only for drawn tickets, the price is reserved, and goes to the treasury when the ticket is
// drawn. Tickets that are bought while a draw waits for its signature take part only in the next draw, because the
// buyer may already know the signature.
func (m *Market) Buy(e *Env, owner ID, p *BuyTickets) Outcome {
	l, rules := &m.Lottery, &e.Pool.Lottery
	if e.Pool.Lane != LaneLottery {
		return Refuse(CodeWrongState, "pool %q sells no tickets: its lane is %v", e.Pool.Name, e.Pool.Lane)
	}
	if p.Count < 1 || p.Count > maxPurchase {
		return Refuse(CodeMalformed, "%d tickets were requested, want 1 to %d at once", p.Count, maxPurchase)
	}
	i, found := l.holder(owner)
	if !found && len(l.Holders) >= maxHolders {
		return Refuse(CodeBusy, "%d accounts hold tickets, which is the limit: wait for a draw", maxHolders)
	}
	if out := l.checkTicketLimits(owner, p.Count, rules.Rule); out.Code != Done {
		return out
	}
	cost, err := auction.TicketCost(rules.Price, p.Count)
	if err != nil {
		return Refuse(CodeRefused, "%v", err)
	}
	if a, _ := e.Ledger.Account(owner); a.Available < cost {
		return Refuse(CodeFunds, "%d tickets cost %s credits, but the balance is %s", p.Count, cost, a.Available)
	}
	if !found {
		l.Holders = slices.Insert(l.Holders, i, TicketHolder{Owner: owner})
	}
	h := &l.Holders[i]
	if rules.Rule == auction.TicketAllPay {
		id := m.transferID(e, l.Sold, "tickets", owner, e.Treasury)
		must(e.Ledger.Transfer(id, owner, e.Treasury, cost))
		e.Ledger.Label(escrow.Label{Purpose: "ticket", Reference: m.Pool})
		must(e.Ledger.Retire(id))
	} else {
		for n := range p.Count {
			id := m.transferID(e, l.Sold+n, "ticket", owner, e.Treasury)
			must(e.Ledger.Hold(id, owner, escrow.FromAvailable, rules.Price))
			h.Holds = append(h.Holds, id)
		}
	}
	l.Sold += p.Count
	h.Tickets += p.Count
	e.quote(QuoteTickets, rules.Price, p.Count)
	return Outcome{Subject: m.ID}
}

// checkTicketLimits returns a refusal if count more tickets would exceed a limit of the pool or of the owner.
func (l *Lottery) checkTicketLimits(owner ID, count uint64, rule auction.TicketRule) Outcome {
	tickets, held, own := count, count, count
	for i := range l.Holders {
		h := &l.Holders[i]
		tickets += h.Tickets
		held += uint64(len(h.Holds))
		if h.Owner == owner {
			own += uint64(len(h.Holds))
		}
	}
	switch {
	case tickets > auction.MaxTickets:
		return Refuse(CodeBusy, "the pool allows at most %d undrawn tickets: wait for a draw", uint64(auction.MaxTickets))
	case rule == auction.TicketAllPay:
		return Outcome{}
	case own > maxHeldEach:
		return Refuse(CodeBusy, "an account may have at most %d tickets whose price is held in escrow", maxHeldEach)
	case held > maxHeldTickets:
		return Refuse(CodeBusy, "the pool allows at most %d tickets whose price is held in escrow: wait for a draw", maxHeldTickets)
	}
	return Outcome{}
}

// Admitted returns the waiting builds of a lottery pool that may start now, in order. It returns at most `places`
// builds. First come the builds that already have a drawn slot and still wait for a worker. Then each further drawn
// slot goes to the oldest build of the slot's owner.
func (m *Market) Admitted(e *Env, waiting []*Build, places int) []*Build {
	l := &m.Lottery
	var out []*Build
	byOwner := map[ID][]*Build{} // those that want a slot
	for _, b := range waiting {
		if b.Slot == 0 {
			byOwner[b.Requester] = append(byOwner[b.Requester], b)
		} else if len(out) < places {
			out = append(out, b)
		}
	}
	for len(out) < places && len(l.Upcoming) > 0 {
		own := byOwner[l.Upcoming[0].Owner]
		if len(own) == 0 {
			break
		}
		b := own[0]
		byOwner[b.Requester] = own[1:]
		m.assignFirstSlot(e, b)
		out = append(out, b)
	}
	m.requestDraw(e, byOwner)
	return out
}

// assignFirstSlot gives the first upcoming lottery slot to a build.
func (m *Market) assignFirstSlot(e *Env, b *Build) {
	l := &m.Lottery
	e.Touch()
	s := l.Upcoming[0]
	l.Upcoming, l.Deadline = l.Upcoming[1:], 0
	s.Build, b.Slot = b.ID, s.Number
	e.Build(b.ID)
	l.Taken = append(l.Taken, s)
	if n := len(l.Taken) - maxTaken; n > 0 {
		l.Taken = l.Taken[n:]
	}
}

// upcomingOf counts the slots that an owner has won and not used.
func (l *Lottery) upcomingOf(owner ID) (n int) {
	for i := range l.Upcoming {
		if l.Upcoming[i].Owner == owner {
			n++
		}
	}
	return n
}

// entrants returns the ticket holders that take part in the next draw: those with more waiting builds than drawn slots.
// Each can win only as many slots as it still needs. So an owner with nothing to build has no ticket drawn, and causes
// no draws.
func (l *Lottery) entrants(waiting map[ID][]*Build) []auction.Holding {
	var out []auction.Holding
	for i := range l.Holders {
		h := &l.Holders[i]
		if wants := len(waiting[h.Owner]) - l.upcomingOf(h.Owner); wants > 0 {
			out = append(out, auction.Holding{Owner: h.Owner, Tickets: h.Tickets, Most: uint64(wants)})
		}
	}
	return out
}

// firstSlotBlocksOthers reports whether the first upcoming slot keeps another account's builds waiting.
func (l *Lottery) firstSlotBlocksOthers(waiting map[ID][]*Build) bool {
	for _, s := range l.Upcoming[1:] {
		if s.Owner != l.Upcoming[0].Owner && len(waiting[s.Owner]) > 0 {
			return true
		}
	}
	return len(l.entrants(waiting)) > 0
}

// requestDraw requests a lottery draw if waiting builds need turns to run (slots), and fixes which tickets take part.
//
// It may also set a deadline for the owner of the next slot. It does so if that owner has nothing to build while other
// accounts wait.
func (m *Market) requestDraw(e *Env, waiting map[ID][]*Build) {
	l := &m.Lottery
	if !l.Awaiting && len(l.Upcoming) <= int(e.Pool.Lottery.Lookahead) {
		if in := l.entrants(waiting); len(in) > 0 {
			e.Touch()
			l.Awaiting, l.Pending, l.Wanted = true, in, 1+e.Pool.Lottery.Lookahead-uint32(len(l.Upcoming))
			l.Draws++
		}
	}
	if len(l.Upcoming) > 0 && l.Deadline == 0 && len(waiting[l.Upcoming[0].Owner]) == 0 && l.firstSlotBlocksOthers(waiting) {
		e.Touch()
		l.Deadline = e.Now + e.Pool.Lottery.SlotMillis
	}
}

// drawTickets draws the owners of the next slots. Each slot uses up a ticket. If the pool charges only for drawn
// tickets, they are paid now, even if the slot is never used. Otherwise ticket owners could keep other accounts waiting
// at no cost.
func (m *Market) drawTickets(e *Env, sigma [48]byte, seed [32]byte) {
	l := &m.Lottery
	d := TicketDraw{Number: l.Draws, Sigma: sigma, Holdings: l.Pending, Wanted: l.Wanted}
	l.Awaiting, l.Pending, l.Wanted = false, nil, 0
	places, err := auction.DrawTickets(seed, d.Holdings, int(d.Wanted))
	must(err)
	for _, at := range places {
		owner := d.Holdings[at].Owner
		i, _ := l.holder(owner) // the tickets of a draw cannot be sold
		h := &l.Holders[i]
		l.Slots++
		h.Tickets--
		if len(h.Holds) > 0 {
			must(e.Ledger.Post(h.Holds[0], []escrow.Part{{To: e.Treasury, Amount: e.Pool.Lottery.Price, Purpose: "ticket"}}))
			e.Ledger.Label(escrow.Label{Reference: m.Pool})
			must(e.Ledger.Retire(h.Holds[0]))
			h.Holds = h.Holds[1:]
		}
		l.Upcoming = append(l.Upcoming, Slot{Number: l.Slots, Draw: l.Draws, Owner: owner})
		d.Owners = append(d.Owners, owner)
	}
	l.Holders = slices.DeleteFunc(l.Holders, func(h TicketHolder) bool { return h.Tickets == 0 })
	m.trimTicketOffers()
	l.Drawn = append(l.Drawn, d)
	if n := len(l.Drawn) - maxDrawn; n > 0 {
		l.Drawn = l.Drawn[n:]
	}
}

// holder returns the index of an account in l.Holders, and whether the account is listed there.
func (l *Lottery) holder(owner ID) (int, bool) {
	return slices.BinarySearchFunc(l.Holders, owner, func(h TicketHolder, id ID) int { return wire.Compare32(h.Owner, id) })
}

// expireLottery drops the first upcoming slot if its owner has nothing to build while other accounts wait. The slot's
// ticket is used up, and is not refunded.
func (m *Market) expireLottery(e *Env) {
	l := &m.Lottery
	l.Deadline = 0
	if len(l.Upcoming) == 0 {
		return
	}
	waiting := map[ID][]*Build{}
	for _, b := range e.Waiting() {
		if b.Slot == 0 {
			waiting[b.Requester] = append(waiting[b.Requester], b)
		}
	}
	if len(waiting[l.Upcoming[0].Owner]) > 0 || !l.firstSlotBlocksOthers(waiting) {
		return // await sets a new deadline if that changes
	}
	l.Upcoming = l.Upcoming[1:]
}
