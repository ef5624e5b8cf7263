package build

import (
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Resale holds the offers in which holders resell a pool's leases or tickets, under RuleResale. Resale prices are not
// recorded in the price index, because one person with two accounts could set them at no cost.
type Resale struct {
	Made   uint64  // offers so far; the count numbers them
	Sales  uint64  // so far; the count makes their transfer ids unique
	Offers []Offer // by number; at most one for each lease, and one for each holder of tickets
}

// Offer is an offer to resell a lease or some lottery tickets. Its price never changes: a new price needs a new offer.
type Offer struct {
	Number uint64
	Seller ID
	Lease  LeaseKey       // zero for tickets
	Units  uint64         // the tickets that are left, or the periods that the lease had left when it was offered
	Price  escrow.Credits // of the lease, or of one ticket
}

// Code encodes or decodes the value in its canonical form.
func (o *Offer) Code(c *wire.Coder) {
	c.U64(&o.Number)
	c.Bytes32(&o.Seller)
	o.Lease.Code(c)
	c.U64(&o.Units)
	o.Price.Code(c)
}

// Code encodes or decodes the value in its canonical form.
func (r *Resale) Code(c *wire.Coder) {
	c.U64(&r.Made)
	c.U64(&r.Sales)
	wire.Records(c, &r.Offers, max(maxReservations, maxHolders))
	if !c.Decoding() || c.Err() != nil {
		return
	}
	if r.Made == 0 {
		c.Refuse("an empty list of offers must be omitted")
	}
	var before uint64
	for _, o := range r.Offers {
		if o.Number <= before || o.Number > r.Made || o.Units == 0 || o.Price < 0 {
			c.Refuse("offer %d is out of order, empty, or has a price below 0", o.Number)
			return
		}
		before = o.Number
	}
}

// codeFlagged encodes or decodes a boolean and a second flag in one byte. The second flag says whether optional fields
// of a later rule follow, and is returned. Without those fields the byte is a plain boolean, as in earlier releases.
func codeFlagged(c *wire.Coder, flag *bool, more bool) (follow bool) {
	var flags uint8
	if *flag {
		flags = 1
	}
	if more {
		flags |= 2
	}
	c.U8(&flags)
	if flags > 3 {
		c.Refuse("unknown flags %#x: this binary knows 0x3", flags)
		return false
	}
	if c.Decoding() {
		*flag = flags&1 != 0
	}
	return flags&2 != 0
}

// Key returns the key that identifies a lease which was sold in an auction.
func (r *Reservation) Key() LeaseKey { return LeaseKey{r.Auction, r.Until} }

// Left returns the number of the lease's paid periods that have not ended, including the current one.
func (r *Reservation) Left() uint64 { return uint64(len(r.Holds)) - uint64(max(1, r.Begun)-1) }

// Lease returns the current or future lease with the given key, or nil.
func (m *Market) Lease(key LeaseKey) *Reservation {
	if i := slices.IndexFunc(m.Leases, func(r Reservation) bool { return r.Key() == key }); i >= 0 {
		return &m.Leases[i]
	}
	return nil
}

// Offer puts a lease or lottery tickets up for resale. The seller keeps using them until somebody buys them.
func (m *Market) Offer(e *Env, seller ID, p *MakeOffer) Outcome {
	if p.Price < 0 || p.Price > maxAmount {
		return Refuse(CodeMalformed, "the price is %s credits, want 0 to %s", p.Price, escrow.Credits(maxAmount))
	}
	o := Offer{Number: m.Resale.Made + 1, Seller: seller, Lease: p.Lease, Units: p.Units, Price: p.Price}
	switch lease := p.Lease != (LeaseKey{}); {
	case lease == (p.Units > 0):
		return Refuse(CodeMalformed, "an offer must be for either a lease or a number of tickets, but not both")
	case lease && p.Lease.Auction == 0:
		return Refuse(CodeNotAllowed, "a community lease was lent free of charge, so it cannot be sold")
	case lease:
		r := m.Lease(p.Lease)
		if r == nil || r.Holder != seller {
			return Refuse(CodeNotAllowed, "this account does not hold that lease of pool %q, or the lease has ended", e.Pool.Name)
		}
		o.Units = r.Left()
	case m.Lottery.ticketsOf(seller) < p.Units:
		return Refuse(CodeRefused, "this account holds %d undrawn tickets of pool %q, but offers %d", m.Lottery.ticketsOf(seller), e.Pool.Name, p.Units)
	}
	m.dropOffers(func(x Offer) bool { return x.Seller == seller && x.Lease == o.Lease })
	m.Resale.Made, m.Resale.Offers = o.Number, append(m.Resale.Offers, o)
	return Outcome{Subject: m.ID}
}

// findOffer returns the open resale offer with the given number, or a refusal.
func (m *Market) findOffer(number uint64) (*Offer, Outcome) {
	if i := slices.IndexFunc(m.Resale.Offers, func(o Offer) bool { return o.Number == number }); i >= 0 {
		return &m.Resale.Offers[i], Outcome{}
	}
	if number == 0 || number > m.Resale.Made {
		return nil, Refuse(CodeRefused, "pool %q has no offer %d", m.Pool, number)
	}
	return nil, Refuse(CodeWrongState, "offer %d of pool %q is closed: it was bought, withdrawn or replaced, or its seller has nothing left to sell", number, m.Pool)
}

// WithdrawOffer ends an offer of the sender.
func (m *Market) WithdrawOffer(sender ID, p *WithdrawOffer) Outcome {
	o, out := m.findOffer(p.Offer)
	if o == nil {
		return out
	}
	if o.Seller != sender {
		return Refuse(CodeNotAllowed, "offer %d belongs to another account", p.Offer)
	}
	m.dropOffers(func(x Offer) bool { return x.Number == p.Offer })
	return Outcome{Subject: m.ID}
}

// WithdrawOffers ends all offers of a seller, and reports whether it had any.
func (m *Market) WithdrawOffers(seller ID) bool {
	before := len(m.Resale.Offers)
	m.dropOffers(func(o Offer) bool { return o.Seller == seller })
	return len(m.Resale.Offers) < before
}

func (m *Market) dropOffers(over func(Offer) bool) {
	m.Resale.Offers = slices.DeleteFunc(m.Resale.Offers, over)
}

// trimTicketOffers reduces each resale offer to the number of tickets that its seller still holds, and removes empty
// offers.
func (m *Market) trimTicketOffers() {
	for i := range m.Resale.Offers {
		o := &m.Resale.Offers[i]
		o.Units = min(o.Units, m.Lottery.ticketsOf(o.Seller))
	}
	m.dropOffers(func(o Offer) bool { return o.Units == 0 })
}

// Take accepts a resale offer. Either both the payment and the lease or tickets are transferred, or nothing changes.
func (m *Market) Take(e *Env, buyer ID, p *TakeOffer) Outcome {
	o, out := m.findOffer(p.Offer)
	switch {
	case o == nil:
		return out
	case o.Seller == buyer:
		return Refuse(CodeNotAllowed, "offer %d is this account's own offer and cannot be bought: withdraw the offer instead", o.Number)
	case p.Price != o.Price:
		return Refuse(CodeRefused, "the price of offer %d is %s credits, not %s", o.Number, o.Price, p.Price)
	case o.Lease != LeaseKey{}:
		return m.takeLease(e, buyer, *o, p.Units)
	}
	return m.takeTickets(e, buyer, o, p.Units)
}

// takeLease transfers a resold lease to the buyer. All credits on hold for the lease are released to the seller, and
// the same amounts are put on hold from the buyer. So if the worker does not serve a period, its rent is refunded to
// whoever holds the lease at that time.
func (m *Market) takeLease(e *Env, buyer ID, o Offer, periods uint64) Outcome {
	r := m.Lease(o.Lease) // an offer ends with its lease
	w := e.Worker(r.Worker)
	switch {
	case periods != r.Left():
		return Refuse(CodeRefused, "offer %d has %d lease periods left, not %d", o.Number, r.Left(), periods)
	case w == nil || !e.mayBeLeased(w) || r.Begun > 0 && w.LeasedTo != r.Holder:
		return Refuse(CodeWrongState, "the worker of offer %d is not available now, so the lease cannot be sold", o.Number)
	case w.Operator == e.Operator(buyer):
		return Refuse(CodeNotAllowed, "the worker of offer %d belongs to the buyer's operator %q, and a worker never builds for its own operator", o.Number, w.Operator)
	}
	held := r.PerPeriod*escrow.Credits(periods) + r.Deposit // in range: the ledger holds it of the seller
	if out := m.paySeller(e, buyer, o.Seller, "lease resale", o.Price, held); out.Code != Done {
		return out
	}
	rents := r.Holds[uint64(len(r.Holds))-periods:]
	e.releaseHolds(rents...)
	r.returnDeposit(e)
	r.Holder = buyer
	for i := range rents {
		rents[i] = m.holdResold(e, buyer, r.Worker, "resold lease", i, r.PerPeriod)
	}
	r.lockDeposit(e, m.transferID(e, m.Resale.Sales, "resold lease deposit", buyer, buyer))
	if r.Begun > 0 {
		w.LeasedTo = buyer
	}
	m.dropOffers(func(x Offer) bool { return x.Number == o.Number })
	return Outcome{Subject: m.ID}
}

// takeTickets transfers some of the offered tickets to the buyer. Tickets that take part in a pending draw cannot be
// sold, because the seller or the buyer may already know the draw's signature.
func (m *Market) takeTickets(e *Env, buyer ID, o *Offer, count uint64) Outcome {
	l, rules := &m.Lottery, &e.Pool.Lottery
	if count < 1 || count > maxPurchase {
		return Refuse(CodeMalformed, "%d tickets were requested, want 1 to %d at once", count, maxPurchase)
	}
	if count > o.Units {
		return Refuse(CodeRefused, "%d tickets were requested, but offer %d has only %d left", count, o.Number, o.Units)
	}
	spare := l.ticketsOf(o.Seller)
	if i := slices.IndexFunc(l.Pending, func(h auction.Holding) bool { return h.Owner == o.Seller }); i >= 0 {
		spare -= l.Pending[i].Tickets
	}
	var held escrow.Credits
	if rules.Rule == auction.TicketWinnerPays {
		held = rules.Price * escrow.Credits(count) // in range: the ledger holds it of the seller
	}
	price, err := auction.TicketCost(o.Price, count)
	switch has := l.ticketsOf(buyer); {
	case err != nil:
		return Refuse(CodeRefused, "%v", err)
	case count > spare:
		return Refuse(CodeBusy, "the tickets of offer %d are in draw %d: try again after that draw", o.Number, l.Draws)
	case has == 0 && len(l.Holders) >= maxHolders && count < l.ticketsOf(o.Seller):
		return Refuse(CodeBusy, "%d accounts hold tickets, which is the limit: wait for a draw", maxHolders)
	case rules.Rule == auction.TicketWinnerPays && has+count > maxHeldEach:
		return Refuse(CodeBusy, "an account may have at most %d tickets whose price is held in escrow", maxHeldEach)
	}
	if out := m.paySeller(e, buyer, o.Seller, "ticket resale", price, held); out.Code != Done {
		return out
	}
	i, _ := l.holder(o.Seller)
	from := &l.Holders[i]
	from.Tickets -= count
	if len(from.Holds) > 0 {
		e.releaseHolds(from.Holds[from.Tickets:]...)
		from.Holds = from.Holds[:from.Tickets]
	}
	if from.Tickets == 0 {
		l.Holders = slices.Delete(l.Holders, i, i+1)
	}
	i, found := l.holder(buyer)
	if !found {
		l.Holders = slices.Insert(l.Holders, i, TicketHolder{Owner: buyer})
	}
	to := &l.Holders[i]
	to.Tickets += count
	for n := 0; rules.Rule == auction.TicketWinnerPays && n < int(count); n++ {
		to.Holds = append(to.Holds, m.holdResold(e, buyer, e.Treasury, "resold ticket", n, rules.Price))
	}
	o.Units -= count
	m.trimTicketOffers()
	return Outcome{Subject: m.ID}
}

// paySeller pays the price of a resale to the seller, and counts the sale. It refuses unless the buyer has the price
// plus the amount `held`, which the caller will put on hold.
func (m *Market) paySeller(e *Env, buyer, seller ID, purpose string, price, held escrow.Credits) Outcome {
	if a, _ := e.Ledger.Account(buyer); a.Available-price < held {
		return Refuse(CodeFunds, "the price is %s credits and %s more must be held in escrow, but the balance is %s", price, held, a.Available)
	}
	m.Resale.Sales++
	id := m.transferID(e, m.Resale.Sales, purpose, buyer, seller)
	must(e.Ledger.Transfer(id, buyer, seller, price))
	e.Ledger.Label(escrow.Label{Purpose: purpose, Reference: m.Pool})
	must(e.Ledger.Retire(id))
	return Outcome{}
}

// holdResold reserves an amount of the buyer's credits, after the buyer has bought a resold lease or resold tickets.
// The amount is what the buyer will later owe for one lease period or one ticket. n is the number of that period or
// ticket, and makes the returned transfer id unique.
func (m *Market) holdResold(e *Env, buyer, payee ID, purpose string, n int, amount escrow.Credits) escrow.TransferID {
	id := m.transferID(e, m.Resale.Sales<<16|uint64(n), purpose, buyer, payee)
	must(e.Ledger.Hold(id, buyer, escrow.FromAvailable, amount))
	return id
}

// ticketsOf counts an account's tickets that are not drawn yet.
func (l *Lottery) ticketsOf(owner ID) uint64 {
	if i, ok := l.holder(owner); ok {
		return l.Holders[i].Tickets
	}
	return 0
}

// These are the commands that RuleResale adds. Each is signed by a requester.
const (
	TypeOffer         Type = 73 // offers a lease or tickets
	TypeWithdrawOffer Type = 74
	TypeTakeOffer     Type = 75 // buys what is offered
)

// LeaseKey identifies an auctioned lease within its pool. It stays the same when the lease is resold.
type LeaseKey struct {
	Auction uint64
	Until   int64
}

// Code encodes or decodes the value in its canonical form.
func (k *LeaseKey) Code(c *wire.Coder) { c.U64(&k.Auction); c.I64(&k.Until) }

// MakeOffer is the payload of TypeOffer, which offers a lease or tickets for resale. It replaces the sender's earlier
// offer for the same lease, or for its tickets.
type MakeOffer struct {
	Pool  string
	Lease LeaseKey       // zero for tickets
	Units uint64         // tickets; 0 for a lease, which is offered with all periods that have not ended
	Price escrow.Credits // of the lease, or of one ticket
}

// Code encodes or decodes the value in its canonical form.
func (m *MakeOffer) Code(c *wire.Coder) {
	c.String(&m.Pool, MaxNameBytes)
	m.Lease.Code(c)
	c.U64(&m.Units)
	m.Price.Code(c)
}

// WithdrawOffer is the command with which a seller cancels its offer to resell a lease or lottery tickets. It is the
// payload of TypeWithdrawOffer.
type WithdrawOffer struct {
	Pool  string
	Offer uint64
}

// Code encodes or decodes the value in its canonical form.
func (m *WithdrawOffer) Code(c *wire.Coder) { c.String(&m.Pool, MaxNameBytes); c.U64(&m.Offer) }

// TakeOffer is the payload of TypeTakeOffer, which buys a resale offer. It repeats the terms that the buyer saw, and is
// refused if they have changed.
type TakeOffer struct {
	Pool  string
	Offer uint64
	Units uint64         // all periods of the lease that have not ended, or some of the tickets
	Price escrow.Credits // as in MakeOffer
}

// Code encodes or decodes the value in its canonical form.
func (m *TakeOffer) Code(c *wire.Coder) {
	c.String(&m.Pool, MaxNameBytes)
	c.U64(&m.Offer)
	c.U64(&m.Units)
	m.Price.Code(c)
}
