package build

import (
	"cmp"
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// CandleState is the state of a lease pool's auction. Numbers are append-only.
type CandleState uint8

// These are the states of a candle auction, which sells leases and whose end is drawn at random.
const (
	CandleIdle    CandleState = 0 // no auction; the next bid begins one
	CandleOpening CandleState = 1 // every bid counts
	CandleEnding  CandleState = 2 // bids are taken, but the end that is drawn later may lie before them
	CandleClosing CandleState = 3 // waits for the beacon signature from which the end is drawn
)

func (s CandleState) String() string {
	return [...]string{"idle", "opening", "ending", "closing"}[min(s, CandleClosing)]
}

// HeldBid is a bid in a candle auction, together with the ledger hold that reserves its amount.
type HeldBid struct {
	Bid  auction.CandleBid
	Hold escrow.TransferID
	At   int64 // when it was taken
}

// Code encodes or decodes the value in its canonical form.
func (b *HeldBid) Code(c *wire.Coder) {
	b.Bid.Code(c)
	c.Bytes32((*[32]byte)(&b.Hold))
	c.I64(&b.At)
}

// Candle is the state of a lease pool's candle auction. Each auction sells one slot for up to auction.MaxPeriods
// periods.
type Candle struct {
	Number   uint64 // from 1, of the auction that runs or ran last
	State    CandleState
	Deadline int64
	EndingAt int64 // when the ending period began
	Book     auction.CandleBook
	Bids     []HeldBid // all bids, in order; the money of all stays reserved until the close
	// Rent is the price of one period in a pool whose bids are refundable deposits. It is 0 in other pools and between
	// auctions.
	Rent escrow.Credits
	// Last is the most recently closed auction. It is kept so that anyone can recompute its result.
	Last *CandleClose
}

// CandleClose is the record of a finished candle auction.
type CandleClose struct {
	Number   uint64
	EndingAt int64
	DrawnAt  int64 // when its close was drawn
	Sigma    [48]byte
	Step     uint32    // the sample, from 0, that was drawn
	Bids     []HeldBid // all that were taken, in order
	Free     []ID      // the workers of which one was drawn, sorted
	Worker   ID        // whose slot was sold; zero if nobody won or no worker was free
	Won      []auction.CandleBid
}

// Code encodes or decodes the value in its canonical form.
func (l *CandleClose) Code(c *wire.Coder) {
	c.U64(&l.Number)
	c.I64(&l.EndingAt)
	c.I64(&l.DrawnAt)
	wire.Fixed48(c, &l.Sigma)
	c.U32(&l.Step)
	wire.Records(c, &l.Bids, maxCandleBids)
	wire.List(c, &l.Free, MaxWorkers, func(c *wire.Coder, id *ID) { c.Bytes32(id) })
	c.Bytes32(&l.Worker)
	wire.Records(c, &l.Won, auction.MaxPeriods)
	if c.Decoding() && c.Err() == nil && (!sortedByTime(l.Bids) || !slices.IsSortedFunc(l.Free, wire.Compare32)) {
		c.Refuse("the bids or workers of a closed candle auction are out of order")
	}
}

// sortedByTime reports whether bids are sorted by the time at which they were accepted.
func sortedByTime(bids []HeldBid) bool {
	return slices.IsSortedFunc(bids, func(a, b HeldBid) int { return cmp.Compare(a.At, b.At) })
}

// Book returns the best bids as they stood when the candle auction closed. The auction's ending period is divided into
// equal intervals, and the close is the start of the randomly drawn interval l.Step. Later bids are ignored. Book
// returns an error if no auction could have accepted the bids in the recorded order.
func (l *CandleClose) Book(r *LeaseRules) (auction.CandleBook, error) {
	book := auction.NewCandleBook(auction.MaxPeriods)
	for _, b := range l.Bids {
		if b.At >= l.EndingAt && r.SampleAt(b.At-l.EndingAt) >= l.Step {
			continue
		}
		if err := book.Place(b.Bid); err != nil {
			return book, err
		}
	}
	return book, nil
}

// SampleAt returns in which interval of a candle auction's ending period a moment lies. The ending period is divided
// into r.Samples equal intervals, numbered from 0. The argument is the moment, in milliseconds since that period began.
func (r *LeaseRules) SampleAt(millis int64) uint32 {
	width := r.EndingMillis / int64(r.Samples) // Validate: at least 1
	return uint32(min(max(0, millis)/width, int64(r.Samples)-1))
}

// These constants limit the bids in one candle auction. Each bid reserves money and is stored, so the number of bids is
// limited. Bidders must not be able to exhaust that limit with small steps, which would shut out higher bidders.
// Therefore a bid must exceed the best bid for its range by at least a twentieth. After manyCandleBids bids it must
// double the best bid, which is possible fewer than 54 times per range.
const (
	raiseParts     = 20
	manyCandleBids = 512
	maxCandleBids  = manyCandleBids + 10*54
	maxBidsEach    = 32
)

// Code encodes or decodes the value in its canonical form.
func (a *Candle) Code(c *wire.Coder) {
	c.U64(&a.Number)
	c.U8((*uint8)(&a.State))
	c.I64(&a.Deadline)
	c.I64(&a.EndingAt)
	a.Book.Code(c)
	wire.Records(c, &a.Bids, maxCandleBids)
	closed := a.Last != nil
	if codeFlagged(c, &closed, a.Rent != 0) {
		a.Rent.Code(c)
		if c.Decoding() && c.Err() == nil && (a.Rent <= 0 || a.State == CandleIdle) {
			c.Refuse("a rent of %s credits is invalid for an auction in the state %v", a.Rent, a.State)
		}
	}
	if closed {
		if a.Last == nil {
			a.Last = &CandleClose{}
		}
		a.Last.Code(c)
	}
	if c.Decoding() && c.Err() == nil && (a.State > CandleClosing || !sortedByTime(a.Bids)) {
		c.Refuse("a candle auction has an invalid state (%d), or its bids are out of order", a.State)
	}
}

func (a *Candle) demands() bool { return a.State == CandleClosing }

// BidLease accepts a bid for a future lease, and puts the bid's whole amount on hold. If no auction is running, the bid
// starts one.
func (m *Market) BidLease(e *Env, bidder ID, p *LeaseBid) Outcome {
	a := &m.Candle
	running := a.Number
	if a.State == CandleIdle {
		running++
	}
	switch least := m.LeastBid(e); {
	case e.Pool.Lane != LaneLease:
		return Refuse(CodeWrongState, "pool %q sells no leases: its lane is %v", e.Pool.Name, e.Pool.Lane)
	case p.Auction != 0 && p.Auction != running:
		return Refuse(CodeStale, "auction %d is not accepting bids: the open auction is number %d", p.Auction, running)
	case a.State == CandleClosing:
		return Refuse(CodeWrongState, "auction %d has ended and accepts no more bids; the farm is now drawing its random closing time", a.Number)
	case p.PerPeriod < e.Pool.Lease.Reserve:
		return Refuse(CodeRefused, "a bid of %s credits per lease period is below the reserve price of %s", p.PerPeriod, e.Pool.Lease.Reserve)
	case p.PerPeriod < least:
		return Refuse(CodeRefused, "a bid of %s credits per lease period is below the minimum of %s: leasing a worker for an hour must cost at least the last day's build price plus a validator's fee", p.PerPeriod, least)
	case !a.MayBid(bidder):
		return Refuse(CodeBusy, "auction %d allows %d bids per account, and this account has used them all: bid in larger steps", a.Number, maxBidsEach)
	}
	if a.State == CandleIdle {
		if out := m.checkSlotFree(e); out.Code != Done {
			return out
		}
		if e.Rules.Has(RuleLeasesLeaveWorkers) && len(m.leasable(e, []auction.CandleBid{{Bidder: bidder}})) == 0 {
			return Refuse(CodeBusy, "no worker of pool %q can be leased now: %d %ss must stay unleased for other users", e.Pool.Name, leastUnleased, e.Pool.Domain)
		}
	}
	bid := auction.CandleBid{Bidder: bidder, First: p.First, Last: p.Last, PerPeriod: p.PerPeriod}
	book := auction.NewCandleBook(auction.MaxPeriods)
	if a.State != CandleIdle {
		book = a.Book.Clone()
	}
	if out := a.checkRaise(&book, bid); out.Code != Done {
		return out
	}
	if err := book.Place(bid); err != nil {
		return Refuse(CodeRefused, "%v", err)
	}
	var rent escrow.Credits
	if e.Pool.Lease.Deposit {
		rent = m.LeastBid(e)
	}
	total, err := reservedFor(bid, rent)
	if err != nil {
		return Refuse(CodeRefused, "%v", err)
	}
	hold := m.transferID(e, running<<32|uint64(len(a.Bids)), "lease bid", bidder, m.ID)
	if account, _ := e.Ledger.Account(bidder); account.Available < total {
		return Refuse(CodeFunds, "a bid of %s credits for each of %d lease periods needs %s credits in escrow, but the balance is %s", p.PerPeriod, p.Last-p.First+1, total, account.Available)
	}
	must(e.Ledger.Hold(hold, bidder, escrow.FromAvailable, total))
	if a.State == CandleIdle {
		*a = Candle{Number: running, State: CandleOpening, Deadline: max(1, e.Now+e.Pool.Lease.OpeningMillis), Rent: rent, Last: a.Last} // 0 is no deadline
	}
	a.Book = book
	a.Bids = append(a.Bids, HeldBid{Bid: bid, Hold: hold, At: e.Now})
	return Outcome{Subject: m.ID}
}

// checkRaise checks that a bid exceeds the best bid for the same range of periods by the minimum increment.
func (a *Candle) checkRaise(book *auction.CandleBook, bid auction.CandleBid) Outcome {
	for _, best := range book.Best {
		if best.First != bid.First || best.Last != bid.Last {
			continue
		}
		if least := a.LeastRaise(best.PerPeriod); bid.PerPeriod < least {
			return Refuse(CodeRefused, "a bid of %s credits per lease period is too low: the best bid for periods %d to %d is %s, want at least %s", bid.PerPeriod, bid.First, bid.Last, best.PerPeriod, least)
		}
	}
	return Outcome{}
}

// LeastRaise returns the lowest bid per period that outbids the amount `best`. That amount is the highest bid so far
// for the same range of lease periods.
func (a *Candle) LeastRaise(best escrow.Credits) escrow.Credits {
	if len(a.Bids) >= manyCandleBids {
		return 2 * best // in range: amounts are at most MaxCredits/MaxPeriods
	}
	return best + max(1, best/raiseParts)
}

// MayBid reports whether a bidder is still below its limit of bids in this auction.
func (a *Candle) MayBid(bidder ID) bool {
	n := 0
	for i := range a.Bids {
		if a.Bids[i].Bid.Bidder == bidder {
			n++
		}
	}
	return n < maxBidsEach
}

// checkSlotFree returns a refusal if all lease slots that can be auctioned are taken. The slots for community projects are
// not auctioned.
func (m *Market) checkSlotFree(e *Env) Outcome {
	_, slots := auction.CommunitySlots(uint64(e.Pool.Lease.Slots))
	if used := m.slotsUsed(false); used >= slots {
		return Refuse(CodeBusy, "all %d lease slots of pool %q are taken: bid again when a lease ends", slots, e.Pool.Name)
	}
	return Outcome{}
}

// slotsUsed counts the workers that have a current or future lease. It counts only community leases if community is
// true, and otherwise only sold leases.
func (m *Market) slotsUsed(community bool) uint64 {
	workers := map[ID]bool{}
	for i := range m.Leases {
		if m.Leases[i].Community == community {
			workers[m.Leases[i].Worker] = true
		}
	}
	return uint64(len(workers))
}

// expireCandle advances the candle auction to its next state when its deadline has passed.
func (m *Market) expireCandle(e *Env) {
	a := &m.Candle
	switch a.State {
	case CandleOpening:
		a.State, a.EndingAt, a.Deadline = CandleEnding, a.Deadline, a.Deadline+e.Pool.Lease.EndingMillis
	case CandleEnding:
		a.State, a.Deadline = CandleClosing, 0
	}
}

// closeCandle ends a candle auction. It draws the moment at which the auction closed, and ignores later bids. All
// winners get leases of the same worker, which is drawn from the same seed. The other bidders get their reserved money
// back.
func (m *Market) closeCandle(e *Env, sigma [48]byte, seed [32]byte) {
	a := &m.Candle
	l := &CandleClose{Number: a.Number, EndingAt: a.EndingAt, DrawnAt: e.Now, Sigma: sigma, Bids: a.Bids}
	l.Step = uint32(auction.CloseSample(seed, int(e.Pool.Lease.Samples)))
	for _, b := range a.Bids {
		e.releaseHolds(b.Hold)
	}
	book, err := l.Book(&e.Pool.Lease)
	must(err)
	l.Won, _ = book.Winners()
	if l.Free = m.leasable(e, l.Won); len(l.Free) == 0 {
		l.Won = nil
	}
	if len(l.Won) > 0 {
		l.Worker = DrawnWorker(seed, l.Free)
	}
	for _, w := range l.Won {
		r := Reservation{
			Auction: a.Number, Holder: w.Bidder, Worker: l.Worker, PerPeriod: w.PerPeriod,
			From: e.Now + int64(w.First-1)*e.Pool.Lease.PeriodMillis, Until: e.Now + int64(w.Last)*e.Pool.Lease.PeriodMillis,
		}
		if a.Rent > 0 {
			r.PerPeriod, r.Deposit = a.Rent, w.PerPeriod*escrow.Credits(w.Last-w.First+1)
			r.lockDeposit(e, m.transferID(e, a.Number<<8|uint64(w.First), "lease deposit", w.Bidder, w.Bidder))
		}
		for period := w.First; period <= w.Last; period++ {
			id := m.transferID(e, a.Number<<8|uint64(period), "lease", w.Bidder, l.Worker)
			must(e.Ledger.Hold(id, w.Bidder, escrow.FromAvailable, r.PerPeriod)) // released a moment ago
			r.Holds = append(r.Holds, id)
		}
		if r.From <= e.Now { // at once, so that what its holder submits before the next tick goes to the leased worker
			m.beginPeriod(e, &r, e.Worker(r.Worker))
		}
		m.insertLease(r)
		e.quote(QuoteLease, w.PerPeriod, uint64(w.Last-w.First+1))
	}
	*a = Candle{Number: a.Number, Last: l}
}

// DrawnWorker draws the worker for a lease from free, which must not be empty. It returns the worker with the lowest
// H("lease-worker" ‖ seed ‖ worker). An operator that learns the seed early can withdraw its own worker from the
// draw, but cannot change the order of the other workers.
func DrawnWorker(seed [32]byte, free []ID) ID {
	rank := func(worker ID) ID { return wire.NewHasher("lease-worker").Fixed(seed).Fixed(worker).Sum() }
	return slices.MinFunc(free, func(a, b ID) int { return wire.Compare32(rank(a), rank(b)) })
}

// leasable returns the workers that can be leased to the winners of an auction, sorted by id. A worker must take work,
// and have no current or future lease in any pool. It must not belong to a winner's operator, because a worker never
// builds for its own operator.
//
// Under RuleLeasesLeaveWorkers, at least six independent parties (leastUnleased) must each keep a worker without a
// lease. A worker whose lease would break that rule is left out.
func (m *Market) leasable(e *Env, winners []auction.CandleBid) []ID {
	reserved, own := e.Reserved(), map[string]bool{}
	for _, b := range winners {
		own[e.Operator(b.Bidder)] = true
	}
	open := map[string]int{} // workers without a lease, by domain
	for _, w := range e.Workers() {
		if e.mayBeLeased(w) && !reserved[w.ID] {
			open[w.DomainIn(e.Pool)]++
		}
	}
	var free []ID
	for _, w := range e.Workers() {
		last := e.Rules.Has(RuleLeasesLeaveWorkers) && len(open) <= leastUnleased && open[w.DomainIn(e.Pool)] == 1
		if e.mayBeLeased(w) && !reserved[w.ID] && !own[w.Operator] && !last {
			free = append(free, w.ID)
		}
	}
	return free
}

// leastUnleased is how many independent parties must keep a worker without a lease, since RulesSecured. It is enough
// for a builder, the usual two validators and a panel of three.
const leastUnleased = 6

// Under RuleLeaseDeposits a pool may rank bids that return. The holder still pays the worker a rent, which is
// the least bid of the auction. If the treasury paid it, a worker's operator could lease it under another name and
// live on the farm's money. If nobody paid it, whoever has credits could hold workers for ever at no cost.

// flagDeposit is a bit in the encoded lane of a lease pool. It is set if bids for the pool's leases are refundable
// deposits.
const flagDeposit = 0x40

// LeastBid returns the minimum bid per period in the current or next lease auction. In a pool whose bids are refundable
// deposits, this amount is also the rent. In such a pool an auction's first bid fixes the amount, so that all bidders
// know what they will pay.
func (m *Market) LeastBid(e *Env) escrow.Credits {
	if m.Candle.Rent > 0 {
		return m.Candle.Rent
	}
	return e.leastLease()
}

// reservedFor returns the amount that is put on hold for a valid bid: the bid's total, plus the rent for its periods if
// the pool's bids are refundable deposits.
func reservedFor(bid auction.CandleBid, rent escrow.Credits) (escrow.Credits, error) {
	total, err := bid.Total()
	if err != nil {
		return 0, err
	}
	return total.Add(rent * escrow.Credits(bid.Last-bid.First+1)) // in range: the rent is at most the bid
}

// lockDeposit puts a lease's deposit on hold, if the lease has one. The caller has checked that the holder has enough
// credits.
func (r *Reservation) lockDeposit(e *Env, id escrow.TransferID) {
	if r.Deposit > 0 {
		r.DepositHold = id
		must(e.Ledger.Hold(id, r.Holder, escrow.FromAvailable, r.Deposit))
	}
}

// returnDeposit gives the holder its deposit back, if the lease has one.
func (r *Reservation) returnDeposit(e *Env) {
	if r.Deposit > 0 {
		e.releaseHolds(r.DepositHold)
	}
}

// releaseHolds releases a market's ledger holds, so that their owners get the credits back, and removes the holds from the
// ledger.
func (e *Env) releaseHolds(holds ...escrow.TransferID) {
	for _, id := range holds {
		must(e.Ledger.Void(id))
		must(e.Ledger.Retire(id))
	}
}
