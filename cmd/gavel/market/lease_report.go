package market

import (
	"fmt"

	"gavel/cmd/gavel/cli"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// LeaseReport describes the auctions, leases and resale offers of a lease pool.
type LeaseReport struct {
	Pool         string              `json:"pool"`
	Auction      uint64              `json:"auction"`
	State        string              `json:"state"`
	Deadline     int64               `json:"deadline,omitempty"`
	FarmMillis   int64               `json:"farm_millis"`         // farm time now
	EndingAt     int64               `json:"ending_at,omitempty"` // of the auction under way: until then no bid can be too late
	EndsAt       int64               `json:"ends_at,omitempty"`   // until then it takes bids
	Bids         int                 `json:"bids"`
	Best         []RangeReport       `json:"best"`             // the best bid of each range
	Closed       *closedReport       `json:"closed,omitempty"` // the auction that closed last
	Reservations []reservationReport `json:"reservations"`
	Slots        uint64              `json:"slots"`
	Community    uint64              `json:"community"`
	LeastBid     int64               `json:"least_bid"`          // for a period
	Deposits     bool                `json:"deposits,omitempty"` // bids return, and the least bid is the rent
	Offers       []offerReport       `json:"offers"`
}

type RangeReport struct {
	Bidder    string `json:"bidder"`
	First     uint8  `json:"first"`
	Last      uint8  `json:"last"`
	PerPeriod int64  `json:"per_period"`
}

// closedReport describes a finished candle auction. The auction's ending period is divided into samples. After that
// period one sample is drawn at random, and its beginning counts as the closing time.
type closedReport struct {
	Auction  uint64        `json:"auction"`
	EndingAt int64         `json:"ending_at"` // farm time
	EndedAt  int64         `json:"ended_at"`  // of the ending period
	Sample   uint32        `json:"sample"`
	Samples  uint32        `json:"samples"`
	ClosedAt int64         `json:"closed_at"` // when that sample began: later bids are void
	Bids     []timedReport `json:"bids"`
	Won      []RangeReport `json:"won"`
	Worker   string        `json:"worker,omitempty"`
}

// timedReport is a bid with the farm time at which it was accepted.
type timedReport struct {
	RangeReport
	At   int64 `json:"at"`
	Void bool  `json:"void,omitempty"` // came after the close
}

type reservationReport struct {
	Holder    string `json:"holder"`
	Worker    string `json:"worker"`
	From      int64  `json:"from"`
	Until     int64  `json:"until"`
	PerPeriod int64  `json:"per_period"`
	Running   bool   `json:"running"`
	Community bool   `json:"community,omitempty"`
	Lease     string `json:"lease,omitempty"` // its name; a community lease has none
	Deposit   int64  `json:"deposit,omitempty"`
}

func (v *PoolView) ranges(bids []auction.CandleBid) []RangeReport {
	out := []RangeReport{}
	for _, b := range bids {
		out = append(out, RangeReport{Bidder: v.name(b.Bidder), First: b.First, Last: b.Last, PerPeriod: int64(b.PerPeriod)})
	}
	return out
}

func (v *PoolView) leases() *LeaseReport {
	a := &v.Market.Candle
	r := &LeaseReport{
		Pool: v.rules.Name, Auction: a.Number, State: a.State.String(), Deadline: a.Deadline, FarmMillis: v.now, Bids: len(a.Bids), Best: v.ranges(a.Book.Best),
		Closed: v.closed(), Reservations: []reservationReport{}, LeastBid: int64(v.leastAnyBid()), Deposits: v.rules.Lease.Deposit, Offers: v.offers(),
	}
	switch a.State {
	case build.CandleOpening:
		r.EndingAt, r.EndsAt = a.Deadline, a.Deadline+v.rules.Lease.EndingMillis
	case build.CandleEnding, build.CandleClosing:
		r.EndingAt, r.EndsAt = a.EndingAt, a.EndingAt+v.rules.Lease.EndingMillis
	}
	r.Community, r.Slots = auction.CommunitySlots(uint64(v.rules.Lease.Slots))
	for i := range v.Market.Leases {
		r.Reservations = append(r.Reservations, v.reservation(&v.Market.Leases[i]))
	}
	return r
}

func (v *PoolView) reservation(x *build.Reservation) reservationReport {
	r := reservationReport{
		Holder: v.name(x.Holder), Worker: v.name(x.Worker), From: x.From, Until: x.Until, PerPeriod: int64(x.PerPeriod), Running: x.Begun > 0, Community: x.Community, Deposit: int64(x.Deposit),
	}
	if !x.Community {
		r.Lease = leaseName(x)
	}
	return r
}

// closed describes the auction that closed last.
func (v *PoolView) closed() *closedReport {
	l, rules := v.Market.Candle.Last, &v.rules.Lease
	if l == nil {
		return nil
	}
	r := &closedReport{
		Auction: l.Number, EndingAt: l.EndingAt, EndedAt: l.EndingAt + rules.EndingMillis, Sample: l.Step, Samples: rules.Samples,
		ClosedAt: display.ClosedAt(rules, l), Won: v.ranges(l.Won), Bids: []timedReport{},
	}
	if l.Worker != (build.ID{}) {
		r.Worker = v.name(l.Worker)
	}
	for _, b := range l.Bids {
		r.Bids = append(r.Bids, timedReport{RangeReport: v.ranges([]auction.CandleBid{b.Bid})[0], At: b.At, Void: b.At >= r.ClosedAt && b.At >= l.EndingAt})
	}
	return r
}

func (r *LeaseReport) write(term *cli.Terminal, v *PoolView) {
	kept := fmt.Sprintf("%d are for community projects", r.Community)
	switch r.Community {
	case 0:
		kept = "none is for community projects"
	case 1:
		kept = "1 is for community projects"
	}
	auctioned := words.Count(r.Slots, "slot") + " are auctioned"
	if r.Slots == 1 {
		auctioned = "1 slot is auctioned"
	}
	term.Print("  pool %s: %s, %s", r.Pool, auctioned, kept)
	if r.Deposits {
		term.Print("  a bid is a deposit that returns when the lease ends. The rent, and the least bid, is %s a period", escrow.Credits(r.LeastBid))
	} else if r.LeastBid > 0 {
		term.Print("  the least bid is %s a period", escrow.Credits(r.LeastBid))
	}
	term.Print("  %s", display.Auction(&v.rules.Lease, &v.Market.Candle, v.now))
	for _, b := range r.Best {
		term.Print("    %s: %s offers %s a period", words.PeriodRange(b.First, b.Last), b.Bidder, escrow.Credits(b.PerPeriod))
	}
	if r.Closed != nil {
		r.Closed.write(term, v)
	}
	for i := range r.Reservations {
		r.Reservations[i].write(term, v.now)
	}
	writeOffers(term, r.Pool, r.Offers)
}

func (x *reservationReport) write(term *cli.Terminal, now int64) {
	ends := display.When(now, x.Until)
	if x.Running {
		term.Print("  %s builds only for %s, but validates for everybody. The lease ends %s", x.Worker, x.Holder, ends)
	} else {
		term.Print("  %s will serve only %s. The lease begins %s, and ends %s", x.Worker, x.Holder, display.When(now, x.From), ends)
	}
	if x.Lease != "" {
		term.Print("    lease %s, with %s. %s is paid after each period", x.Lease, leaseCosts(escrow.Credits(x.PerPeriod), escrow.Credits(x.Deposit)), x.Worker)
	}
}

// write shows the auction that closed last in the pool v.
func (r *closedReport) write(term *cli.Terminal, v *PoolView) {
	rules, last := &v.rules.Lease, v.Market.Candle.Last
	term.Print("  %s:", display.Closing(rules, last, v.now))
	for _, b := range r.Bids {
		remark := ""
		if b.Void {
			remark = ", too late"
		}
		term.Print("    %9s  %s: %s a period for %s%s", display.Elapsed(rules, last, b.At), b.Bidder, escrow.Credits(b.PerPeriod), words.PeriodRange(b.First, b.Last), remark)
	}
	for _, b := range r.Won {
		term.Print("  %s won %s of %s, at %s a period", b.Bidder, words.PeriodRange(b.First, b.Last), r.Worker, escrow.Credits(b.PerPeriod))
	}
	if len(r.Won) == 0 {
		term.Print("  nobody won")
	}
	if len(r.Bids) > len(r.Won) {
		term.Print("  the bids that did not win cost nothing")
	}
}
