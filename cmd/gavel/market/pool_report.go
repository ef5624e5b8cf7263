package market

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"

	"gavel/cmd/gavel/cli"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// poolReport is the JSON output of gavel pool: amounts in micro-credits, times in
// milliseconds of farm time.
type poolReport struct {
	Name      string   `json:"name"`
	Lane      string   `json:"lane"`
	Domain    string   `json:"domain"`
	Class     string   `json:"class,omitempty"`
	Operators []string `json:"operators,omitempty"`
	Shares    string   `json:"shares,omitempty"`
	Default   bool     `json:"default,omitempty"`
	Closed    bool     `json:"closed,omitempty"`
	// Profile names the sandbox behaviour that all the pool's workers must provide. Pools have one from version 11 of the
	// farm's rules on. ProfileOpen is true while the pool's first workers may still change it.
	Profile     string `json:"sandbox_profile,omitempty"`
	ProfileOpen bool   `json:"sandbox_profile_open,omitempty"`
	Workers     uint32 `json:"workers"`
	Domains     uint32 `json:"domains"`
	// SlotsWanted is how many worker slots the pool could use now, for its builds and for the actions that wait at front
	// ends.
	SlotsWanted uint64 `json:"slots_wanted"`
	// Rules are the settings that apply only to this pool's way of assigning builds (its lane), such as the ticket price of
	// a lottery.
	Rules map[string]any `json:"rules"`
	// Settings are the pool's overrides of the farm's defaults, such as fees.
	Settings map[string]any `json:"settings,omitempty"`
	// FarmMillis is farm time now, to compare deadlines with.
	FarmMillis int64              `json:"farm_millis"`
	Epoch      *epochReport       `json:"epoch,omitempty"`
	Rates      []display.Standing `json:"rates,omitempty"`
	Leases     *LeaseReport       `json:"leases,omitempty"`
	Lottery    *lotteryReport     `json:"lottery,omitempty"`
	Index      []quoteReport      `json:"index"`
}

type quoteReport struct {
	At     int64  `json:"at"`
	Kind   string `json:"kind"`
	Amount int64  `json:"amount"`
	Units  uint64 `json:"units"`
}

// epochReport describes the current and the last epoch (auction round) of a batch pool.
type epochReport struct {
	Number   uint64          `json:"number"`
	State    string          `json:"state"`
	Deadline int64           `json:"deadline,omitempty"`
	Sealed   int             `json:"sealed"` // asks for the next epoch
	Last     *clearingReport `json:"last,omitempty"`
}

// clearingReport is the outcome of one finished auction round (epoch) of a batch pool, which auctions many builds at
// once.
type clearingReport struct {
	Number   uint64      `json:"number"`
	ClosedAt int64       `json:"closed_at"`
	Asks     []askReport `json:"asks"`
	Lots     []lotReport `json:"lots"`
}

type askReport struct {
	Worker   string `json:"worker"`
	Price    int64  `json:"price"`
	Capacity uint64 `json:"capacity"`
	Given    uint64 `json:"given"`
	Tie      string `json:"tie"` // lower is served first at equal prices
	Closed   bool   `json:"closed,omitempty"`
	passed   bool   // a build went to a dearer ask while its worker was busy
}

type lotReport struct {
	Units    uint64            `json:"units"`
	Given    map[string]uint64 `json:"given"`
	Payments map[string]int64  `json:"payments"`
	Builds   []string          `json:"builds"`
}

// unit returns the unit that the pool's prices are for: "a core-second" or "an action". It applies to rate pools, which
// charge by time, and to batch pools, which hold one auction for many builds.
func (v *PoolView) unit() string {
	if v.rules.Batch.Metered || v.rules.Lane == build.LaneRate {
		return "a core-second"
	}
	return "an action"
}

// unitOf returns the unit to which an amount in the price index applies, such as "a ticket" or "a build".
func (v *PoolView) unitOf(kind build.QuoteKind) string {
	switch kind {
	case build.QuoteTickets:
		return "a ticket"
	case build.QuoteLease:
		return "a period"
	case build.QuotePriority:
		return "a place in the queue"
	case build.QuoteBestBid:
		if v.rules.Lane == build.LaneSpot && v.rules.PaysByTime() { // the pay is for the measured time, which may be far shorter
			return "a build of its declared time"
		}
	}
	if v.rules.Lane == build.LaneBatch || v.rules.Lane == build.LaneRate {
		return v.unit()
	}
	if kind == build.QuoteBestBid && v.rules.PaysByTime() {
		return "for the declared size"
	}
	return "a build"
}

// sentence describes a pool's rules in one line.
func (v *PoolView) sentence() string {
	switch p := &v.rules; p.Lane {
	case build.LaneRate:
		return fmt.Sprintf("sealed rates, second price, validators at %s a core-second", p.Rate.ValidatorRate)
	case build.LaneBatch:
		return fmt.Sprintf("%s, at most %s %s, epochs of %s", p.Batch.Pricing, p.Batch.Reserve, v.unit(), words.LastingMillis(p.Batch.EpochMillis))
	case build.LaneLease:
		return fmt.Sprintf("%s, periods of %s, candle of %s after %s", words.Count(p.Lease.Slots, "slot"), words.LastingMillis(p.Lease.PeriodMillis), words.LastingMillis(p.Lease.EndingMillis), words.LastingMillis(p.Lease.OpeningMillis))
	case build.LaneLottery:
		return fmt.Sprintf("%s, tickets at %s, %s ahead", p.Lottery.Rule, p.Lottery.Price, words.Count(p.Lottery.Lookahead, "slot"))
	case build.LaneHouse:
		return "no bids; the builder is drawn at random"
	}
	if v.rules.PaysByTime() {
		return fmt.Sprintf("sealed bids, second price, paid by time, validators at %s a core-second", v.rules.Rate.ValidatorRate)
	}
	return "sealed bids, second price"
}

func (v *PoolView) report() *poolReport {
	p, k := &v.rules, &v.Market
	r := &poolReport{
		Name: p.Name, Lane: p.Lane.String(), Domain: p.Domain.String(), Class: p.Class, Operators: p.Operators, Shares: p.Shares,
		Profile: v.Pool.SandboxProfile, ProfileOpen: v.Pool.ProfileOpen,
		Default: v.IsDefault, Closed: v.Pool.Closed, Workers: v.Pool.Workers, Domains: v.Pool.Domains, SlotsWanted: v.SlotsWanted, Rules: map[string]any{}, FarmMillis: v.now, Index: []quoteReport{},
	}
	for _, q := range k.Index {
		r.Index = append(r.Index, quoteReport{At: q.At, Kind: q.Kind.String(), Amount: int64(q.Amount), Units: q.Units})
	}
	r.Settings = settingsReport(&p.Settings)
	if p.PaysByTime() {
		q := p.Rate
		r.Rules["validator_rate"], r.Rules["fixed_millis"] = q.ValidatorRate, q.FixedMillis
		r.Rules["multiple"], r.Rules["floor_millis"], r.Rules["core_bytes"] = q.Multiple, q.FloorMillis, q.CoreBytes
	}
	switch p.Lane {
	case build.LaneSpot:
		if rate := escrow.Credits(v.Pool.SpotRate); rate > 0 {
			r.Rules["validator_rate"] = rate
		}
	case build.LaneRate:
		r.Rules["epoch_millis"] = p.Rate.EpochMillis
		r.Rates = display.Rates(p, k, v.name)
	case build.LaneBatch:
		r.Rules["epoch_millis"], r.Rules["reserve"], r.Rules["pricing"], r.Rules["metered"] = p.Batch.EpochMillis, p.Batch.Reserve, p.Batch.Pricing.String(), p.Batch.Metered
		r.Epoch = v.epoch()
	case build.LaneLease:
		l := p.Lease
		r.Rules["period_millis"], r.Rules["opening_millis"], r.Rules["ending_millis"] = l.PeriodMillis, l.OpeningMillis, l.EndingMillis
		r.Rules["samples"], r.Rules["slots"], r.Rules["reserve"] = l.Samples, l.Slots, l.Reserve
		r.Rules["deposit"], r.Leases = l.Deposit, v.leases()
	case build.LaneLottery:
		l := p.Lottery
		r.Rules["ticket"], r.Rules["rule"], r.Rules["lookahead"], r.Rules["slot_millis"] = l.Price, l.Rule.String(), l.Lookahead, l.SlotMillis
		r.Lottery = v.Lottery()
	}
	return r
}

func (v *PoolView) epoch() *epochReport {
	k := &v.Market.Epoch
	r := &epochReport{Number: k.Number, State: k.State.String(), Deadline: k.Deadline, Sealed: len(k.Next)}
	if k.Last == nil {
		return r
	}
	l := k.Last
	c := &clearingReport{Number: l.Number, ClosedAt: l.ClosedAt}
	for i := range l.Asks {
		a := &l.Asks[i]
		c.Asks = append(c.Asks, askReport{Worker: v.name(a.Worker), Price: int64(a.Price), Capacity: a.Capacity, Given: a.Given, Tie: hex.EncodeToString(a.Tie[:]), Closed: a.Closed, passed: a.Passed})
	}
	slices.SortFunc(c.Asks, func(a, b askReport) int {
		return cmp.Or(cmp.Compare(a.Price, b.Price), cmp.Compare(len(a.Worker), len(b.Worker)), cmp.Compare(a.Worker, b.Worker))
	})
	for i := range l.Lots {
		lot := lotReport{Units: l.Lots[i].Units, Given: map[string]uint64{}, Payments: map[string]int64{}, Builds: []string{}}
		for _, u := range l.Units {
			if u.Lot == uint32(i) {
				lot.Given[v.name(l.Asks[u.Ask].Worker)]++
				lot.Builds = append(lot.Builds, hex.EncodeToString(u.Build[:]))
			}
		}
		for j, at := range l.Lots[i].Asks {
			if paid := l.Lots[i].Paid[j]; paid > 0 {
				lot.Payments[v.name(l.Asks[at].Worker)] = int64(paid)
			}
		}
		c.Lots = append(c.Lots, lot)
	}
	r.Last = c
	return r
}

// MarketCase describes one lot of a batch auction, in the input format of gavel lab clear.
type MarketCase struct {
	ID      string       `json:"id"`
	Rule    string       `json:"rule"`
	Pricing string       `json:"pricing"`
	Source  string       `json:"source"`
	Reserve int64        `json:"reserve"`
	Units   uint64       `json:"units"`
	Sellers []sellerBid  `json:"seller_bids"`
	Expect  marketExpect `json:"expect"`
}

type sellerBid struct {
	ID       string `json:"id"`
	Price    int64  `json:"price"`
	Capacity uint64 `json:"capacity"`
}

type marketExpect struct {
	Allocation map[string]uint64 `json:"allocation"`
	Payments   map[string]int64  `json:"payments"`
}

// lotCase returns one auction of a batch pool in the input format of gavel lab clear, so that anybody can recompute it.
// A batch pool auctions its builds in rounds (epochs), and each round in groups of builds (lots). lot is the index of a
// group in the last finished round.
func (v *PoolView) lotCase(lot int) (*MarketCase, error) {
	last := v.Market.Epoch.Last
	switch {
	case v.rules.Lane != build.LaneBatch:
		return nil, cli.Refused(fmt.Errorf("pool %s has lane %s, which has no epochs: --case is for pools with lane batch", v.rules.Name, v.rules.Lane))
	case last == nil:
		return nil, cli.Refused(fmt.Errorf("pool %s has cleared no epoch yet", v.rules.Name))
	}
	l, ok := last.Lot(lot)
	if !ok {
		return nil, cli.Refused(fmt.Errorf("there is no lot %d: epoch %d of pool %s has %s, numbered from 0", lot, last.Number, v.rules.Name, words.Count(len(last.Lots), "lot")))
	}
	c := &MarketCase{
		ID: fmt.Sprintf("%s-epoch-%d-lot-%d", v.rules.Name, last.Number, lot), Rule: "batch", Pricing: v.rules.Batch.Pricing.String(),
		Source: "cleared by the farm", Reserve: int64(last.Reserve), Units: l.Units,
		Expect: marketExpect{Allocation: map[string]uint64{}, Payments: map[string]int64{}},
	}
	for i := range l.Asks {
		a := &l.Asks[i]
		name := v.name(a.Worker)
		c.Sellers = append(c.Sellers, sellerBid{ID: name, Price: int64(a.Price), Capacity: a.Capacity})
		if a.Given > 0 {
			c.Expect.Allocation[name], c.Expect.Payments[name] = a.Given, int64(l.Paid[i])
		}
	}
	return c, nil
}

// write prints the pool as text.
func (r *poolReport) write(term *cli.Terminal, v *PoolView) {
	term.Print("pool %s, lane %s: %s", r.Name, r.Lane, v.sentence())
	term.Print("  %s present, %s", words.Count(r.Workers, "worker"), words.Count(r.Domains, r.Domain))
	if r.ProfileOpen {
		term.Print("  sandbox profile %s, until its first workers decide", r.Profile)
	} else if r.Profile != "" {
		term.Print("  sandbox profile %s", r.Profile)
	}
	if r.Shares != "" {
		term.Print("  the workers of pool %s serve it too", r.Shares)
	}
	for _, line := range append(display.Rate(&v.rules), v.settings()...) {
		term.Print("  %s", line)
	}
	switch {
	case v.rules.Lane == build.LaneRate:
		if len(r.Rates) == 0 {
			term.Print("  no worker has a rate yet")
		}
		for _, s := range r.Rates {
			term.Print("  %s", s)
		}
	case r.Epoch != nil:
		v.writeEpochs(term)
	case r.Leases != nil:
		r.Leases.write(term, v)
	case r.Lottery != nil:
		r.Lottery.write(term, v)
	}
	if len(v.Market.Index) > 0 {
		term.Print("  price index:")
	}
	for _, q := range v.Market.Index[max(0, len(v.Market.Index)-shownQuotes):] {
		term.Print("    %11s  %-8s  %s %s × %d", display.When(v.now, q.At), q.Kind, q.Amount, v.unitOf(q.Kind), q.Units)
	}
	v.writeNext(term)
}

// shownQuotes is how many entries of the price index the text output shows. The JSON output has all.
const shownQuotes = 10

// asksMissing returns a message if no worker has offered a price (an ask) for the next epoch of a batch pool. It
// returns "" if one has, or if an epoch is already under way with its asks.
func (v *PoolView) asksMissing() string {
	p := &v.Market.Epoch
	if v.rules.Lane != build.LaneBatch || len(p.Next) > 0 || p.State != build.EpochIdle && p.State != build.EpochGathering {
		return ""
	}
	return fmt.Sprintf("no worker asks at or below %s %s in pool %s yet", v.rules.Batch.Reserve, v.unit(), v.rules.Name)
}

// writeEpochs prints the state of a batch pool's next or current auction round (epoch), and the outcome of the last
// round.
func (v *PoolView) writeEpochs(term *cli.Terminal) {
	e := &v.Market.Epoch
	state := display.Epoch(e, v.now)
	switch missing := v.asksMissing(); {
	case v.justMade: // its workers have had no time to ask
		term.Print("  %s; workers whose price is at most %s will send sealed asks", state, v.rules.Batch.Reserve)
	case missing != "":
		term.Print("  %s; %s", state, missing)
	case e.State == build.EpochIdle || e.State == build.EpochGathering:
		term.Print("  %s; it has %s", state, words.Count(len(e.Next), "sealed ask"))
	default:
		term.Print("  %s", state)
	}
	if e.Last != nil {
		v.writeClearing(term, e.Last)
	}
}

// writeClearing shows who asked what in an epoch, who got builds, and what each winner is paid.
func (v *PoolView) writeClearing(term *cli.Terminal, last *build.Clearing) {
	term.Print("  epoch %d ended %s:", last.Number, display.When(v.now, last.ClosedAt))
	for _, a := range v.epoch().Last.Asks {
		remark := ""
		if a.passed {
			remark = ", then was busy"
		}
		term.Print("    %s asked %s for up to %s, got %d%s", a.Worker, escrow.Credits(a.Price), words.Count(a.Capacity, "build"), a.Given, remark)
	}
	for n := range last.Lots {
		lot, _ := last.Lot(n)
		term.Print("    lot %d: %s", n, words.Count(lot.Units, "build"))
		for i := range lot.Asks {
			if lot.Asks[i].Given > 0 {
				term.Print("      %s", display.Payment(&v.rules.Batch, &lot, i, v.name))
			}
		}
	}
}
