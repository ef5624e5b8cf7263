package scenarios

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func (f *farm) sellLease(seller int, lease build.LeaseKey, price escrow.Credits) build.Command {
	return f.command(f.requesters[seller], build.TypeOffer, &build.MakeOffer{Pool: "pool", Lease: lease, Price: price})
}

func (f *farm) sellTickets(seller int, n uint64, price escrow.Credits) build.Command {
	return f.command(f.requesters[seller], build.TypeOffer, &build.MakeOffer{Pool: "pool", Units: n, Price: price})
}

func (f *farm) takeOffer(buyer int, offer, units uint64, price escrow.Credits) build.Command {
	return f.command(f.requesters[buyer], build.TypeTakeOffer, &build.TakeOffer{Pool: "pool", Offer: offer, Units: units, Price: price})
}

func (f *farm) withdrawOffer(seller int, offer uint64) build.Command {
	return f.command(f.requesters[seller], build.TypeWithdrawOffer, &build.WithdrawOffer{Pool: "pool", Offer: offer})
}

func (f *farm) requesterIndex(id ID) int {
	return slices.IndexFunc(f.requesters, func(k []byte) bool { return build.AccountID(k) == id })
}

func TestResoldLeaseServesItsBuyer(t *testing.T) {
	f := depositFarm(t, true, 2*credit, 1)
	w := f.buyLease(0, 3, 100*credit)
	f.must(f.sellLease(0, f.market("pool").Leases[0].Key(), 5*credit))
	f.tick(60_000)
	f.refused(build.CodeRefused, f.takeOffer(1, 1, 3, 5*credit)) // a period has ended since the buyer looked
	f.must(f.sellLease(0, f.market("pool").Leases[0].Key(), 7*credit))
	f.refused(build.CodeWrongState, f.takeOffer(1, 1, 2, 5*credit))
	f.refused(build.CodeRefused, f.takeOffer(1, 2, 2, 5*credit))
	buy := f.takeOffer(1, 2, 2, 7*credit)
	if out := f.send(buy, f.takeOffer(2, 2, 2, 7*credit), buy); out[0].Code != build.Done || out[1].Code != build.CodeWrongState || out[2] != out[0] {
		t.Fatalf("two buyers, and the first one again: %v", out)
	}
	f.holds(0, 2*credit-7*credit, 0)
	f.holds(1, 7*credit, 304*credit)
	if b := f.build(f.submit(0, f.terms(build.LaneLease))); b.State == build.Awarded {
		t.Error("the seller's build needs no auction")
	}
	if b := f.build(f.submit(1, f.terms(build.LaneLease))); b.State != build.Awarded || f.workerIndex(b.Builder().Worker) != w {
		t.Errorf("the buyer's build is %v", b.State)
	}
	f.same()
}

func TestWhatCannotBeResold(t *testing.T) {
	f := depositFarm(t, false, credit, 2)
	w := f.buyLease(0, 4, 300*credit)
	lease := f.market("pool").Leases[0].Key()
	f.must(f.command(f.admin, build.TypeCommunity, &build.Lend{Pool: "pool", Holder: build.AccountID(f.requesters[0]), Periods: 3}))
	f.refused(build.CodeNotAllowed, f.sellLease(0, f.market("pool").Leases[1].Key(), 0))
	f.refused(build.CodeNotAllowed, f.sellLease(1, lease, 0))
	f.refused(build.CodeMalformed, f.sellLease(0, lease, -1))
	f.refused(build.CodeMalformed, f.sellLease(0, lease, escrow.MaxCredits))
	f.refused(build.CodeMalformed, f.sellTickets(0, 0, 0))
	f.refused(build.CodeRefused, f.sellTickets(0, 1, 0))
	f.must(f.sellLease(0, lease, 801*credit))
	f.refused(build.CodeFunds, f.takeOffer(1, 1, 4, 801*credit)) // it has the price, but not the rents too
	f.must(f.sellLease(0, lease, 0))
	take := &build.TakeOffer{Pool: "pool", Offer: 2, Units: 4}
	f.refused(build.CodeNotAllowed, f.takeOffer(0, 2, 4, 0))
	f.refused(build.CodeRefused, f.takeOffer(1, 3, 4, 0))
	f.refused(build.CodeNotAllowed, f.withdrawOffer(1, 2))
	f.refused(build.CodeNotAllowed, f.command(f.workers[0], build.TypeTakeOffer, take))

	job := f.jobOf(f.must(f.addCIRule()), 0)
	f.must(f.startJob(job, 2))
	f.refused(build.CodeNotAllowed, f.command(job.Key, build.TypeTakeOffer, take))

	owner := &build.Admit{Operator: f.worker(w).Operator, Members: []build.Member{{Account: f.worker(w).ID, Machine: f.worker(w).Machine}, {Account: build.AccountID(f.requesters[3])}}}
	owner.SortMembers()
	f.must(f.command(f.admin, build.TypeAdmit, owner))
	f.refused(build.CodeNotAllowed, f.takeOffer(3, 2, 4, 0))

	f.must(f.command(f.workers[w], build.TypeUpdate, &build.Update{Platforms: []string{"host"}, Draining: true}))
	f.refused(build.CodeWrongState, f.takeOffer(1, 2, 4, 0))

	f.must(f.command(f.requesters[0], build.TypeRevoke, &build.Revoke{Account: build.AccountID(f.requesters[0]), Key: build.AccountID(f.requesters[0]), Reason: "stolen"}))
	if offers := f.market("pool").Resale.Offers; len(offers) != 0 {
		t.Errorf("the offers of a revoked key stand: %v", offers)
	}
	f.snapshotRestore(1)
	f.same()
}

// Seller or buyer may know a draw's signature before the farm state has it.
func TestResaleChangesNoDemandedDraw(t *testing.T) {
	f := lotteryFarm(t, auction.TicketWinnerPays, 0, 1)
	f.must(f.ticketCommand(0, 3))
	f.must(f.sellTickets(0, 3, credit))
	f.must(f.submitCommand(0))
	demanded := slices.Clone(f.market("pool").Lottery.Pending)
	f.refused(build.CodeBusy, f.takeOffer(1, 1, 1, credit))
	f.must(f.ticketCommand(0, 1)) // for the next draw, so it can be sold
	f.must(f.takeOffer(1, 1, 1, credit))
	f.snapshotRestore(1)
	f.duties()
	if got := f.market("pool").Lottery.Drawn[0].Holdings; len(got) == 0 || !slices.Equal(got, demanded) {
		t.Errorf("the draw was among %v, demanded for %v", got, demanded)
	}
	f.must(f.ticketCommand(2, 511))
	f.refused(build.CodeBusy, f.takeOffer(2, 1, 2, credit)) // more reserved tickets than one account may have
	f.must(f.takeOffer(2, 1, 1, credit))
	f.same()
}

// resaleModel is a market as its users count it.
type resaleModel struct {
	*farm
	offers map[uint64]*build.Offer
	made   uint64
	paid   [4]escrow.Credits // by each requester, less what it got
	sales  int
}

func newResaleModel(f *farm) *resaleModel {
	return &resaleModel{farm: f, offers: map[uint64]*build.Offer{}}
}

// try sends a command, which must be done exactly if the model says so.
func (m *resaleModel) try(c build.Command, want bool) bool {
	m.t.Helper()
	out := m.send(c)[0]
	if (out.Code == build.Done) != want {
		m.t.Fatalf("entry %d: %v: code %d (%s), want done: %v", m.index, c.Type, out.Code, out.Detail, want)
	}
	return want
}

func (m *resaleModel) offered(o build.Offer) {
	for n, old := range m.offers {
		if old.Seller == o.Seller && old.Lease == o.Lease {
			delete(m.offers, n)
		}
	}
	m.made++
	o.Number, m.offers[m.made] = m.made, &o
}

// anyOffer is mostly a recent one. It may be over.
func (m *resaleModel) anyOffer() (uint64, *build.Offer) {
	n := m.made - min(m.made, m.rng.Uint64N(3))
	return n, m.offers[n]
}

func (m *resaleModel) withdraw(who int) {
	n, o := m.anyOffer()
	if m.try(m.withdrawOffer(who, n), o != nil && m.requesterIndex(o.Seller) == who) {
		delete(m.offers, n)
	}
}

func (m *resaleModel) sold(o *build.Offer, buyer int, amount escrow.Credits) {
	m.paid[buyer] += amount
	m.paid[m.requesterIndex(o.Seller)] -= amount
	m.sales++
}

// compare checks offers, balances and replicas, one of which now and then starts again from its snapshot.
func (m *resaleModel) compare(held [4]escrow.Credits) {
	m.t.Helper()
	offers := map[uint64]*build.Offer{}
	for _, o := range m.market("pool").Resale.Offers {
		offers[o.Number] = &o
	}
	if !reflect.DeepEqual(offers, m.offers) {
		m.t.Fatalf("entry %d: offers %+v, but the model has %d others", m.index, m.market("pool").Resale.Offers, len(m.offers))
	}
	for i := range m.paid {
		m.holds(i, m.paid[i], held[i])
	}
	if m.rng.IntN(8) == 0 {
		m.snapshotRestore(1)
	}
	m.same()
}

// modelLease is a lease whose worker always serves.
type modelLease struct {
	key           build.LeaseKey
	holder        int
	worker        ID
	ends          []int64 // of the periods that are left
	rent, deposit escrow.Credits
}

func TestLeaseResaleAgainstOracle(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { resellLeases(t, seed) })
	}
}

func resellLeases(t *testing.T, seed uint64) {
	deposits := seed%2 == 0
	m := newResaleModel(depositFarm(t, deposits, credit, seed))
	var leases []*modelLease
	earned := map[ID]escrow.Credits{}
	pass := func(millis int64) {
		m.tick(millis)
		for _, l := range leases {
			for ; len(l.ends) > 0 && l.ends[0] <= m.state().Now(); l.ends = l.ends[1:] {
				m.paid[l.holder] += l.rent
				earned[l.worker] += l.rent
			}
			for n, o := range m.offers {
				if o.Lease == l.key && len(l.ends) == 0 {
					delete(m.offers, n)
				}
			}
		}
		leases = slices.DeleteFunc(leases, func(l *modelLease) bool { return len(l.ends) == 0 })
	}
	for range 250 {
		who, price := m.rng.IntN(4), escrow.Credits(m.rng.IntN(3_000_000))
		switch what := m.rng.IntN(10); {
		case len(leases) == 0 || what == 0 && len(leases) < 3:
			bid := leaseBid{bidder: who, first: uint8(1 + m.rng.IntN(2)), last: uint8(2 + m.rng.IntN(3)), perPeriod: credit + price}
			m.must(m.leaseCommand(bid))
			pass(20_000)
			m.duties()
			closed := m.market("pool").Candle.Last
			l := &modelLease{holder: who, worker: closed.Worker, rent: bid.perPeriod}
			for period := bid.first; period <= bid.last; period++ {
				l.ends = append(l.ends, m.state().Now()+int64(period)*60_000)
			}
			if deposits {
				l.rent, l.deposit = credit, bid.total()
			}
			l.key = build.LeaseKey{Auction: closed.Number, Until: l.ends[len(l.ends)-1]}
			leases = append(leases, l)
		case what < 2:
			pass(m.rng.Int64N(90_000))
		case what < 5:
			l := leases[m.rng.IntN(len(leases))]
			if what < 4 {
				who = l.holder
			}
			if m.try(m.sellLease(who, l.key, price), who == l.holder) {
				m.offered(build.Offer{Seller: build.AccountID(m.requesters[who]), Lease: l.key, Units: uint64(len(l.ends)), Price: price})
			}
		case what == 5:
			m.withdraw(who)
		default:
			n, o := m.anyOffer()
			if o == nil {
				m.try(m.takeOffer(who, n, 1, price), false)
				break
			}
			l := leases[slices.IndexFunc(leases, func(l *modelLease) bool { return l.key == o.Lease })]
			periods := []uint64{o.Units, uint64(len(l.ends))}[m.rng.IntN(2)]
			if what < 9 {
				price = o.Price
			}
			if m.try(m.takeOffer(who, n, periods, price), who != l.holder && price == o.Price && periods == uint64(len(l.ends))) {
				m.sold(o, who, price)
				l.holder = who
				delete(m.offers, n)
			}
		}
		var held [4]escrow.Credits
		for _, l := range leases {
			held[l.holder] += l.deposit + l.rent*escrow.Credits(len(l.ends))
		}
		m.compare(held)
	}
	pass(240_000)
	m.compare([4]escrow.Credits{})
	for w := range m.workers {
		if id := m.worker(w).ID; m.balance(id)-m.genesis.Drop != earned[id] || m.worker(w).LeasedTo != (ID{}) {
			t.Errorf("worker %d has %v, want %v more than at first, and no holder", w+1, m.balance(id), earned[id])
		}
	}
	if m.sales < 5 {
		t.Errorf("only %d sales were tried", m.sales)
	}
}

func TestTicketResaleAgainstOracle(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { resellTickets(t, auction.TicketRule(1+seed%2), seed) })
	}
}

func resellTickets(t *testing.T, rule auction.TicketRule, seed uint64) {
	m := newResaleModel(lotteryFarm(t, rule, 0, seed))
	var tickets [4]uint64
	for range 250 {
		who, price, count := m.rng.IntN(4), escrow.Credits(m.rng.IntN(3_000_000)), 1+m.rng.Uint64N(4)
		switch what := m.rng.IntN(10); {
		case what == 0:
			m.must(m.ticketCommand(who, count))
			tickets[who] += count
			if rule == auction.TicketAllPay {
				m.paid[who] += ticketPrice * escrow.Credits(count)
			}
		case what == 1 && tickets[who] > 0:
			before := m.balance(build.AccountID(m.requesters[who]))
			id := m.must(m.submitCommand(who))
			for n, o := range m.offers {
				if m.requesterIndex(o.Seller) == who {
					m.try(m.takeOffer((who+1)%4, n, 1, o.Price), false) // its tickets are in the draw
				}
			}
			m.duties()
			m.work([]ID{id})
			tickets[who]--
			m.paid[who] += before - m.balance(build.AccountID(m.requesters[who])) // other tests check what a build costs
		case what < 5:
			if m.try(m.sellTickets(who, count, price), count <= tickets[who]) {
				m.offered(build.Offer{Seller: build.AccountID(m.requesters[who]), Units: count, Price: price})
			}
		case what == 5:
			m.withdraw(who)
		default:
			n, o := m.anyOffer()
			count = 1 + count/3
			if o != nil && what < 9 {
				price = o.Price
			}
			if m.try(m.takeOffer(who, n, count, price), o != nil && m.requesterIndex(o.Seller) != who && price == o.Price && count <= o.Units) {
				m.sold(o, who, price*escrow.Credits(count))
				tickets[who] += count
				tickets[m.requesterIndex(o.Seller)] -= count
				o.Units -= count
			}
		}
		for n, o := range m.offers {
			if o.Units = min(o.Units, tickets[m.requesterIndex(o.Seller)]); o.Units == 0 {
				delete(m.offers, n)
			}
		}
		var got [4]uint64
		var held [4]escrow.Credits
		for _, h := range m.market("pool").Lottery.Holders {
			i := m.requesterIndex(h.Owner)
			got[i] = h.Tickets
			if rule == auction.TicketWinnerPays {
				held[i] = ticketPrice * escrow.Credits(tickets[i])
			}
		}
		if got != tickets {
			t.Fatalf("entry %d: tickets %v, want %v", m.index, got, tickets)
		}
		m.compare(held)
	}
	if m.sales < 5 {
		t.Errorf("only %d sales were tried", m.sales)
	}
}
