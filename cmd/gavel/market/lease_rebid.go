package market

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/retry"
	"gavel/internal/display/words"
	"gavel/internal/lab"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// errWorthless reports that every bid that could win costs at least as much as the lease is worth to the bidder.
var errWorthless = errors.New("every bid that could win costs more than the lease is worth to you")

// worthwhile returns how much to bid for one period of a worker's lease, in a candle auction. The argument `value` is
// the period's worth to the bidder, and `best` is the highest bid so far. The auction closes at one of `samples`
// moments, chosen at random.
//
// The bid is best + α·value, with the α for which lab.Candle expects the highest gain. In that model a higher bid
// takes the lead earlier, and so is more likely to lead when the auction closes.
func worthwhile(value, best escrow.Credits, samples uint32) (escrow.Credits, error) {
	c := lab.Candle{Bidders: int(samples), Value: credits(value), Rival: credits(best)}
	if samples < 2 { // the last bid wins, so the lowest that is taken is best
		if value <= best {
			return 0, errWorthless
		}
		return best + 1, nil
	}
	if err := c.Validate(); err != nil {
		return 0, err
	}
	if c.Hopeless() {
		return 0, errWorthless
	}
	alpha, _ := c.Best()
	return best + max(1, escrow.Credits(math.Floor(alpha*float64(value)))), nil
}

func credits(x escrow.Credits) float64 { return float64(x) / float64(escrow.One) }

// bidFor returns the bid that worthwhile recommends for the periods first to last in the current auction, raised to the
// minimum bid if necessary.
func (v *PoolView) bidFor(value escrow.Credits, first, last uint8) (escrow.Credits, error) {
	if v.rules.Lease.Deposit {
		return 0, fmt.Errorf("no bid was made: bids in pool %s are refundable deposits, so gavel cannot derive a bid from --value. Give --price or --up-to", v.rules.Name)
	}
	best := v.bestBid(first, last)
	least := v.leastAnyBid()
	if least > value {
		return 0, fmt.Errorf("no bid was made: the pool's minimum bid is %s per lease period, but a period is worth only %s to you", least, value)
	}
	price, err := worthwhile(value, best, v.rules.Lease.Samples)
	least = v.leastBid(first, last)
	if errors.Is(err, errWorthless) || err == nil && least > value {
		err = fmt.Errorf("no bid was made: the best bid for these lease periods is %s per period. Outbidding it would cost at least your --value of %s", best, value)
	}
	return max(price, least), err
}

// bestBid is the best bid for exactly these periods, or 0.
func (v *PoolView) bestBid(first, last uint8) escrow.Credits {
	for _, b := range v.Market.Candle.Book.Best {
		if b.First == first && b.Last == last {
			return b.PerPeriod
		}
	}
	return 0
}

// leastAnyBid returns the pool's minimum bid for one period of a lease. A coordinator of an earlier release does not
// report that minimum, and the pool's reserve price is then used.
func (v *PoolView) leastAnyBid() escrow.Credits {
	return max(v.rules.Lease.Reserve, escrow.Credits(v.GetLeastLeaseBid()))
}

// leastBid returns the lowest bid that the lease auction currently accepts for a range of periods. The arguments
// `first` and `last` are the ends of that range.
func (v *PoolView) leastBid(first, last uint8) escrow.Credits {
	return max(1, v.leastAnyBid(), v.Market.Candle.LeastRaise(v.bestBid(first, last)))
}

const (
	// rebidPause is the interval at which a bidder polls a candle auction. Such an auction can close only at certain
	// moments, and the pause is short compared with the usual time between two of them.
	rebidPause = 200 * time.Millisecond
	// rebidTimeout is how long to keep polling a farm that does not answer. A leader election takes only seconds.
	rebidTimeout = 2 * time.Minute
)

// poolReader polls the state of one pool.
type poolReader interface {
	look(ctx context.Context) (*PoolView, error)
	pause(ctx context.Context) error
}

// auctionHouse is the interface through which a rebidder reads a pool and places bids.
type auctionHouse interface {
	poolReader
	bid(ctx context.Context, m *build.LeaseBid) error
}

// farmAuction is the auctionHouse of a real pool.
type farmAuction struct {
	farm *client.Farm
	pool string
}

func (a farmAuction) look(ctx context.Context) (*PoolView, error) {
	views, err := ReadPools(ctx, a.farm, a.pool)
	if err != nil {
		return nil, err
	}
	return views[0], nil
}

func (a farmAuction) bid(ctx context.Context, m *build.LeaseBid) error {
	_, err := a.farm.Do(ctx, build.TypeLeaseBid, m)
	return err
}

func (farmAuction) pause(ctx context.Context) error {
	retry.Pause(ctx, rebidPause)
	return ctx.Err()
}

// rebidder follows one candle auction, and raises its bid whenever its account is not leading.
//
// It takes the auction's state only from the farm's record, so a bid whose answer was lost needs no special handling.
// If the bid arrived, the record shows it, and the farm refuses the same amount a second time.
type rebidder struct {
	house auctionHouse
	term  *cli.Terminal
	me    build.ID
	// want names the pool, the auction and the periods to bid for. Its amount is the user's minimum bid.
	want  build.LeaseBid
	limit escrow.Credits

	taken   escrow.Credits // the last amount that the farm took
	unsure  escrow.Credits // the last amount that got no answer
	refused escrow.Credits // the last amount that the farm refused
	refusal error          // its reason
	stopped string         // why it made no bid when it was last behind
	// waited counts the polls since the farm refused a bid. The refused amount is retried after pausesAfterRefusal polls,
	// because the cause may be temporary.
	waited int
}

// pausesAfterRefusal is the number of polls to wait before a refused amount is bid again.
const pausesAfterRefusal = 10

// follow bids until the auction is over, and returns the pool's final state. v is the pool's current state.
func (r *rebidder) follow(ctx context.Context, v *PoolView) (*PoolView, error) {
	a := &v.Market.Candle
	next := a.Number
	if a.State == build.CandleIdle || a.State == build.CandleClosing {
		next++
	}
	if r.want.Auction = cmp.Or(r.want.Auction, next); r.want.Auction != next {
		return nil, cli.Refused(fmt.Errorf("no bid was made: auction %d is not open for bids; the open auction is %d", r.want.Auction, next))
	}
	announced := false
	for {
		if a := &v.Market.Candle; !announced && a.Number == r.want.Auction && a.State != build.CandleIdle {
			announced = true
			r.term.Say("waiting: %s", v.underWay())
		}
		if last := v.Market.Candle.Last; last != nil && last.Number >= r.want.Auction {
			return v, nil
		}
		if err := r.bidIfBehind(ctx, v); err != nil {
			return nil, err
		}
		var err error
		if v, err = pollPool(ctx, r.house, r.term); err != nil {
			return nil, fmt.Errorf("stopped following auction %d. Your bids stay valid, and gavel lease list shows who wins: %w", r.want.Auction, err)
		}
	}
}

// pollPool pauses, and then reads the pool. It retries for up to rebidTimeout while the farm does not answer, as
// during a leader election.
func pollPool(ctx context.Context, pool poolReader, term *cli.Terminal) (*PoolView, error) {
	for began, said := time.Now(), false; ; said = true {
		if err := pool.pause(ctx); err != nil {
			return nil, err
		}
		v, err := pool.look(ctx)
		if err == nil || ctx.Err() != nil || cli.StatusOf(err) == client.ExitUsage || time.Since(began) > rebidTimeout {
			return v, err
		}
		if !said {
			term.Say("the farm does not answer: trying again for %s", words.Lasting(rebidTimeout))
		}
	}
}

// bidIfBehind places a new bid if the account is not leading and can lead within its limit. It returns an error only if the
// account has no bid in the auction and can make none.
func (r *rebidder) bidIfBehind(ctx context.Context, v *PoolView) error {
	a := &v.Market.Candle
	running := a.Number == r.want.Auction && (a.State == build.CandleOpening || a.State == build.CandleEnding)
	if !running && (a.Number+1 != r.want.Auction || a.State != build.CandleIdle) {
		return nil // the close is being drawn, or this coordinator is behind
	}
	if winners, _ := a.Book.Winners(); r.covered(winners) {
		r.stopped = ""
		return nil
	}
	price, err := v.leastWinning(r.me, r.want, r.limit)
	if err == nil && price <= r.taken {
		return nil // this coordinator does not show the last bid yet
	}
	if r.waited++; err == nil && price == r.refused && r.waited <= pausesAfterRefusal {
		err = r.refusal
	}
	if err == nil {
		r.sendBid(ctx, price)
		return nil
	}
	if r.taken == 0 && r.unsure == 0 && !slices.ContainsFunc(a.Bids, func(b build.HeldBid) bool { return b.Bid.Bidder == r.me }) {
		return cli.Refused(fmt.Errorf("no bid was made: %w", err))
	}
	if r.stopped != err.Error() {
		r.stopped = err.Error()
		r.term.Say("outbid, and no new bid: %s. An earlier bid can still win, because the closing time is drawn afterwards", r.stopped)
	}
	return nil
}

// sendBid sends a bid and records the outcome. After a refusal, the next poll shows whether a rival was faster.
func (r *rebidder) sendBid(ctx context.Context, price escrow.Credits) {
	m := r.want
	m.PerPeriod = price
	switch err := r.house.bid(ctx, &m); {
	case err == nil:
		r.taken, r.stopped = price, ""
		r.term.Say("bid %s a period for %s in auction %d of pool %s", price, words.PeriodRange(m.First, m.Last), m.Auction, m.Pool)
	case cli.StatusOf(err) == client.ExitUsage:
		r.refused, r.refusal, r.waited = price, err, 0
	case price != r.unsure && ctx.Err() == nil:
		r.unsure = price
		r.term.Say("the farm did not confirm a bid of %s a period. It is sent again if the auction does not show it", price)
	}
}

// covered reports whether the account's bids among winners cover all the periods that it wants.
func (r *rebidder) covered(winners []auction.CandleBid) bool {
	for period := r.want.First; period <= r.want.Last; period++ {
		if !slices.ContainsFunc(winners, func(b auction.CandleBid) bool { return b.Bidder == r.me && b.First <= period && period <= b.Last }) {
			return false
		}
	}
	return true
}

// leastWinning returns the lowest bid per period with which the account `me` would now win the periods that `want`
// names. The result is at least want.PerPeriod, and at least the auction's minimum bid. It returns an error if the
// result exceeds limit.
//
// Beating the best bid for the same periods may not be enough. Several bids for other ranges of periods can together
// pay more.
func (v *PoolView) leastWinning(me build.ID, want build.LeaseBid, limit escrow.Credits) (escrow.Credits, error) {
	a := &v.Market.Candle
	if !a.MayBid(me) {
		return 0, errors.New("the auction accepts no more bids from this account")
	}
	low, high := max(want.PerPeriod, v.leastBid(want.First, want.Last)), escrow.MaxCredits/auction.MaxPeriods
	var err error
	for low < high && err == nil { // a higher bid wins wherever a lower one does
		book := auction.CandleBook{Periods: auction.MaxPeriods, Best: slices.Clone(a.Book.Best)}
		bid := auction.CandleBid{Bidder: me, First: want.First, Last: want.Last, PerPeriod: low + (high-low)/2}
		err = book.Place(bid)
		if winners, _ := book.Winners(); slices.Contains(winners, bid) {
			high = bid.PerPeriod
		} else {
			low = bid.PerPeriod + 1
		}
	}
	if err == nil && low > limit {
		err = fmt.Errorf("the lowest bid that would lead is %s per period, but your limit is %s", low, limit)
	}
	return low, err
}

// rebidReport is the outcome of a lease auction for the bidding account, according to the farm's record.
type rebidReport struct {
	Pool    string `json:"pool"`
	Auction uint64 `json:"auction"`
	Won     bool   `json:"won"` // all periods that were wanted
	// Stopped is the reason why the account did not outbid the last rival, or empty.
	Stopped string `json:"stopped,omitempty"`
	// Bids are the account's bids, and Leases are the leases that it won.
	Bids   []timedReport       `json:"bids"`
	Leases []reservationReport `json:"leases"`
	Closed *closedReport       `json:"closed"`
}

// printOutcome prints how the auction ended for the account. It returns an error with exit status 1 unless the account won
// all the periods that it wanted.
func (r *rebidder) printOutcome(v *PoolView, asJSON bool) error {
	last := v.Market.Candle.Last
	if last.Number != r.want.Auction {
		return fmt.Errorf("auction %d is over, and a later auction has replaced its record: gavel lease list shows whether you hold a lease", r.want.Auction)
	}
	out := rebidReport{Pool: v.rules.Name, Auction: last.Number, Won: r.covered(last.Won), Stopped: r.stopped, Bids: []timedReport{}, Leases: []reservationReport{}, Closed: v.closed()}
	late := 0
	for i, b := range last.Bids {
		if b.Bid.Bidder == r.me {
			out.Bids = append(out.Bids, out.Closed.Bids[i])
			if out.Closed.Bids[i].Void {
				late++
			}
		}
	}
	for i := range v.Market.Leases {
		if x := &v.Market.Leases[i]; x.Auction == last.Number && x.Holder == r.me {
			out.Leases = append(out.Leases, v.reservation(x))
		}
	}
	bids := fmt.Sprintf("You made %s, and %d came after the closing time", words.Count(len(out.Bids), "bid"), late)
	if asJSON {
		if err := json.NewEncoder(r.term.Out).Encode(out); err != nil {
			return err
		}
	} else {
		out.Closed.write(r.term, v)
		for i := range out.Leases {
			out.Leases[i].write(r.term, v.now)
		}
	}
	periods := words.PeriodRange(r.want.First, r.want.Last)
	if out.Won {
		r.term.Say("you won %s. %s", periods, bids)
		return nil
	}
	text := fmt.Sprintf("you did not win %s. %s", periods, bids)
	switch {
	case len(last.Free) == 0:
		text += ". No worker was free to be leased"
	case r.stopped != "":
		text += ". Bidding stopped because " + r.stopped
	}
	if !slices.ContainsFunc(last.Won, func(b auction.CandleBid) bool { return b.Bidder == r.me }) {
		text += ". All credits that your bids reserved are back"
	}
	return &cli.Exit{Code: client.ExitFailed, Err: errors.New(text)}
}

// rebid bids in a lease auction, up to limit, until the auction ends, and then prints the outcome.
func rebid(ctx context.Context, f *client.Farm, term *cli.Terminal, v *PoolView, want *build.LeaseBid, limit escrow.Credits, asJSON bool) error {
	me, err := f.Account(ctx)
	if err != nil {
		return err
	}
	r := &rebidder{house: farmAuction{f, want.Pool}, term: term, me: me, want: *want, limit: limit}
	if v, err = r.follow(ctx, v); err != nil {
		return err
	}
	return r.printOutcome(v, asJSON)
}
