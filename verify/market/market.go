// Package market recomputes the last decision of a pool's market from the record that the farm publishes. For a batch
// epoch, that is the order of equal prices and the payments. For a candle auction, it is the closing time and the
// winners. For a lottery, it is the owners of the slots.
//
// The package checks every draw against the coordinators' group key, and every opened ask against its sealed
// commitment. It must trust the record on who asked, bid or bought, at what time, and under which rules. It applies the
// farm's own rules, from raftfsm's pure packages.
package market

import (
	"errors"
	"fmt"
	"slices"

	"gavel/internal/base/plural"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Check is the result of recomputing one part of a market's decision.
type Check struct {
	What   string // such as "epoch 3, lot 0: prices by vcg"
	Detail string // the result, or the difference
	OK     bool
}

// checker collects the results of the checks for one pool's market.
type checker struct {
	cluster build.ID
	groups  []beacon.GroupKey
	pool    *build.Pool
	market  *build.Market
	checks  []Check
}

// Verify recomputes a market's last decision under a pool's rules. groups are the cluster's current and former group
// keys. Verify returns no checks for a market that has not decided anything yet.
func Verify(cluster build.ID, groups []beacon.GroupKey, pool *build.Pool, m *build.Market) []Check {
	c := &checker{cluster: cluster, groups: groups, pool: pool, market: m}
	if err := pool.Validate(); err != nil {
		c.add("the pool's rules", err.Error(), "")
		return c.checks
	}
	c.checkID()
	if l := m.Epoch.Last; l != nil && pool.Lane == build.LaneRate {
		c.checkRates(l)
	} else if l != nil {
		c.checkEpoch(l)
	}
	if l := m.Candle.Last; l != nil {
		c.checkCandle(l)
	}
	for i := range m.Lottery.Drawn {
		c.checkLottery(&m.Lottery.Drawn[i])
	}
	return c.checks
}

func (c *checker) add(what, difference, detail string) {
	if difference != "" {
		c.checks = append(c.checks, Check{What: what, Detail: difference})
		return
	}
	c.checks = append(c.checks, Check{What: what, Detail: detail, OK: true})
}

// checkID checks that the market's id belongs to the pool's name, because draws and transfers use
// the id.
func (c *checker) checkID() {
	if want := build.MarketID(c.cluster, c.pool.Name); c.market.ID != want {
		c.add("the market's id", fmt.Sprintf("it is %x, of pool %q in this cluster it would be %x", c.market.ID[:8], c.pool.Name, want[:8]), "")
	}
}

// checkDraw checks the group's signature on a draw.
func (c *checker) checkDraw(what, purpose string, round uint64, sigma [48]byte) bool {
	msg := beacon.Message(c.cluster, purpose, c.market.ID, round)
	err := errors.New("no group key is known")
	for _, key := range c.groups {
		if err = beacon.Verify(key, msg, beacon.Signature(sigma)); err == nil {
			break
		}
	}
	if err != nil {
		c.add(what+": the draw", fmt.Sprintf("the coordinators' group key did not sign %q, round %d: %v", purpose, round, err), "")
		return false
	}
	c.add(what+": the draw", "", fmt.Sprintf("signed by the coordinators' group key, on %q, round %d", purpose, round))
	return true
}

// checkEpoch recomputes a cleared epoch: the order of equal prices, and each lot's allocation and
// payments.
func (c *checker) checkEpoch(l *build.Clearing) {
	what := fmt.Sprintf("epoch %d", l.Number)
	if !c.checkDraw(what, build.PurposeAsks, l.Number, l.Sigma) {
		return
	}
	if !c.checkAsks(what, l) {
		return
	}
	for i := range l.Asks {
		a := &l.Asks[i]
		if a.Tie != build.TieOf(l.Sigma, a.Operator) {
			c.add(what+": the order of equal prices", fmt.Sprintf("the place of the ask of %x does not follow from the draw", a.Worker[:8]), "")
			return
		}
	}
	c.add(what+": the order of equal prices", "", fmt.Sprintf("follows from the draw for %s", plural.Of(len(l.Asks), "ask", "asks")))
	if !c.checkUnits(what, l) {
		return
	}
	for i := range l.Lots {
		c.checkLot(fmt.Sprintf("%s, lot %d: prices by %v", what, i, c.pool.Batch.Pricing), l, i)
	}
}

// checkAsks checks that each opened ask matches the commitment that its worker made before the other asks were known. It
// also checks that the epoch's reserve price is the pool's.
func (c *checker) checkAsks(what string, l *build.Clearing) bool {
	what += ": the asks"
	for i := range l.Asks {
		a := &l.Asks[i]
		if !a.Opened || build.AskCommitment(c.cluster, c.market.ID, l.Number, a.Worker, a.Price, a.Capacity, a.Nonce) != a.Commitment {
			c.add(what, fmt.Sprintf("the ask of %x differs from what was sealed", a.Worker[:8]), "")
			return false
		}
	}
	if l.Reserve != c.pool.Batch.Reserve {
		c.add(what, fmt.Sprintf("cleared under a reserve of %v, the pool's is %v", l.Reserve, c.pool.Batch.Reserve), "")
		return false
	}
	c.add(what, "", fmt.Sprintf("%d, each as it was sealed", len(l.Asks)))
	return true
}

// checkLot recomputes the prices of one lot.
func (c *checker) checkLot(what string, l *build.Clearing, i int) {
	lot, ok := l.Lot(i)
	if !ok {
		c.add(what, "there is no such lot", "")
		return
	}
	if lot.Units == 0 {
		c.add(what, "", "it has no build left, so nothing is paid")
		return
	}
	var asks []auction.Ask
	for _, a := range lot.Asks {
		asks = append(asks, auction.Ask{Tie: a.Tie, Price: a.Price, Capacity: a.Capacity})
	}
	outcome, err := auction.ClearBatch(asks, lot.Units, c.pool.Batch.Reserve, c.pool.Batch.Pricing)
	if err != nil {
		c.add(what, err.Error(), "")
		return
	}
	var total escrow.Credits
	for j, a := range lot.Asks {
		if outcome.Allocation[j] != a.Given || outcome.Payments[j] != lot.Paid[j] {
			c.add(what, fmt.Sprintf("%x sold %d for %v, by the rule it sells %d for %v", a.Worker[:8], a.Given, lot.Paid[j], outcome.Allocation[j], outcome.Payments[j]), "")
			return
		}
		total += outcome.Payments[j]
	}
	of := "credits"
	if c.pool.Batch.Metered {
		of = "credits a core-second, summed over builds,"
	}
	c.add(what, "", fmt.Sprintf("%v %s for %d as recorded", total, of, lot.Units))
}

// checkUnits checks that the counts in a batch auction agree with its list of assigned builds. Each worker's offer
// (ask) and each lot records how many builds (units) it got.
func (c *checker) checkUnits(what string, l *build.Clearing) bool {
	what += ": what was given"
	if !l.Coherent() {
		c.add(what, "the units of asks and lots differ from the list of builds, or the list names unknown asks", "")
		return false
	}
	c.add(what, "", fmt.Sprintf("%d in all, none beyond an ask's capacity", len(l.Units)))
	return true
}

// checkCandle recomputes a candle auction: the drawn closing time, the bids that arrived before that time, the best
// partition, and the worker.
func (c *checker) checkCandle(l *build.CandleClose) {
	what := fmt.Sprintf("auction %d", l.Number)
	if !c.checkDraw(what, build.PurposeCandle, l.Number, l.Sigma) {
		return
	}
	seed := beacon.Randomness(beacon.Signature(l.Sigma))
	rules := &c.pool.Lease
	if step := auction.CloseSample(seed, int(rules.Samples)); uint32(step) != l.Step {
		c.add(what+": its close", fmt.Sprintf("it closed at sample %d, the draw says %d", l.Step, step), "")
		return
	}
	c.add(what+": its close", "", fmt.Sprintf("sample %d of %d, as drawn", l.Step+1, rules.Samples))
	book, err := l.Book(rules)
	if err != nil {
		c.add(what+": its bids", err.Error(), "")
		return
	}
	won, total := book.Winners()
	if len(l.Free) == 0 {
		won, total = nil, 0
	}
	if !slices.Equal(won, l.Won) {
		c.add(what+": its winners", fmt.Sprintf("%s, but by the rules %s, and not the same ones", plural.Of(len(l.Won), "bid won", "bids won"), plural.Of(len(won), "bid wins", "bids win")), "")
		return
	}
	c.add(what+": its winners", "", fmt.Sprintf("%d of %s, %v credits in all: the best partition of those in time", len(won), plural.Of(len(l.Bids), "bid", "bids"), total))
	var worker build.ID
	if len(won) > 0 {
		worker = build.DrawnWorker(seed, l.Free)
	}
	if worker != l.Worker {
		c.add(what+": its worker", fmt.Sprintf("it is %x, the draw says %x", l.Worker[:8], worker[:8]), "")
		return
	}
	c.add(what+": its worker", "", fmt.Sprintf("drawn from the %d that were free", len(l.Free)))
}

// checkLottery recomputes a draw of tickets.
func (c *checker) checkLottery(d *build.TicketDraw) {
	what := fmt.Sprintf("lottery draw %d", d.Number)
	if !c.checkDraw(what, build.PurposeLottery, d.Number, d.Sigma) {
		return
	}
	places, err := auction.DrawTickets(beacon.Randomness(beacon.Signature(d.Sigma)), d.Holdings, int(d.Wanted))
	if err != nil {
		c.add(what+": its owners", err.Error(), "")
		return
	}
	var owners []build.ID
	for _, at := range places {
		owners = append(owners, d.Holdings[at].Owner)
	}
	if !slices.Equal(owners, d.Owners) {
		c.add(what+": its owners", fmt.Sprintf("%s given out, but not to the owners that the draw determines", plural.Of(len(d.Owners), "slot was", "slots were")), "")
		return
	}
	c.add(what+": its owners", "", fmt.Sprintf("%s among %s, as drawn", plural.Of(len(owners), "slot", "slots"), plural.Of(len(d.Holdings), "holder", "holders")))
}
