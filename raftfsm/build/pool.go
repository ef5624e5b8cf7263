package build

import (
	"fmt"
	"slices"
	"strings"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// ID identifies an account, a build, an auction or a result. If an account has a key, its ID is the SHA-256 of its
// first key in PKIX DER form. The ID stays the same when the key is replaced.
type ID = [32]byte

// Lane is the way in which a pool gives out builds. Numbers are append-only.
type Lane uint8

// These are the lanes, the ways in which a pool can give out builds.
const (
	LaneSpot    Lane = 1 // sealed bids, second price, one build at a time; every run is paid by its time
	LaneHouse   Lane = 2 // no bids and no prices; the builder is drawn among idle machines (a private pool)
	LaneBatch   Lane = 3 // standing sealed asks, many builds priced together at an epoch's end
	LaneLease   Lane = 4 // as spot, and workers can be leased ahead of time in a candle auction
	LaneLottery Lane = 5 // slots go to drawn tickets, and the builder is drawn
	LaneRate    Lane = 6 // standing sealed rates; the cheapest free worker builds, and every run is paid by its time
)

var laneNames = [...]string{LaneSpot: "spot", LaneHouse: "house", LaneBatch: "batch", LaneLease: "lease", LaneLottery: "lottery", LaneRate: "rate"}

func (l Lane) String() string {
	if int(l) < len(laneNames) && laneNames[l] != "" {
		return laneNames[l]
	}
	return fmt.Sprintf("lane-%d", uint8(l))
}

// ParseLane reads a lane's name.
func ParseLane(text string) (Lane, error) {
	for l := LaneSpot; l <= LaneRate; l++ {
		if text == l.String() {
			return l, nil
		}
	}
	return 0, fmt.Errorf("lane %q: want spot, rate, house, batch, lease or lottery", text)
}

// Auctions reports whether each build in this lane has an auction of its own.
func (l Lane) Auctions() bool { return l == LaneSpot || l == LaneLease }

// Draws reports whether this lane draws the builder at random, and takes no bids.
func (l Lane) Draws() bool { return l == LaneHouse || l == LaneLottery }

// Domain says what counts as one independent party in a pool.
type Domain uint8

// These are the units that a pool can count as one independent party: an operator or a machine.
const (
	DomainOperator Domain = 1
	DomainMachine  Domain = 2
)

func (d Domain) String() string {
	if d == DomainMachine {
		return "machine"
	}
	return "operator"
}

// Pool is a group of workers, with the rules by which they get builds.
type Pool struct {
	Name   string
	Lane   Lane
	Domain Domain
	// Class restricts the pool to workers whose class begins with these slash-separated components. A worker's class
	// describes its system, architecture, processor, kernel, sandbox and tools. An empty Class admits all workers.
	Class string
	// Operators lists the operators whose workers may join the pool, sorted. An empty list allows every operator that the
	// admin has admitted.
	Operators []string
	// Shares names another pool whose workers serve this one too. Empty means none.
	Shares string
	// Batch, Lease, Lottery and Rate are the settings for each lane. Only the field for the pool's own lane is set, except
	// that Under gives a spot pool a Rate.
	Batch   BatchRules
	Lease   LeaseRules
	Lottery LotteryRules
	Rate    RateRules
	// Settings override some of the farm's Params for this pool.
	Settings Settings
}

// TakesOperator reports whether an operator's workers may serve the pool.
func (p *Pool) TakesOperator(operator string) bool {
	return len(p.Operators) == 0 || slices.Contains(p.Operators, operator)
}

// TakesClass reports whether workers of the given class may serve the pool (see Pool.Class).
func (p *Pool) TakesClass(class string) bool {
	return p.Class == "" || class == p.Class || strings.HasPrefix(class, p.Class+"/")
}

// BatchRules are the settings of a batch pool, which prices all builds of an epoch in one auction.
type BatchRules struct {
	EpochMillis int64
	Reserve     escrow.Credits  // the most that an action costs, or in a metered pool a core-second
	Pricing     auction.Pricing // the rule by which prices are fixed at the end of an epoch
	Metered     bool            // asks are per core-second, not per action
}

// LeaseRules are the settings of a lease pool. Each of its auctions rents out one worker (a slot) for up to
// auction.MaxPeriods periods.
type LeaseRules struct {
	PeriodMillis  int64
	OpeningMillis int64 // from an auction's first bid to its ending period
	EndingMillis  int64 // length of the ending period; it has Samples parts, and the one in which the auction closed is drawn
	Samples       uint32
	Slots         uint32         // workers that may be leased; a fifth of them is for community projects
	Reserve       escrow.Credits // least bid per period
	Deposit       bool           // bids return when the lease ends, and the least bid is the rent; only under RuleLeaseDeposits
}

// LotteryRules are the settings of a lottery pool, in which a build runs when one of its requester's tickets is drawn.
type LotteryRules struct {
	Price      escrow.Credits // of a ticket
	Rule       auction.TicketRule
	Lookahead  uint32 // slots for which tickets are drawn ahead of time
	SlotMillis int64  // how long a drawn slot is kept for a build of its owner
}

// Code encodes or decodes the value in its canonical form.
func (p *Pool) Code(c *wire.Coder) {
	c.String(&p.Name, MaxNameBytes)
	lane := uint8(p.Lane)
	if p.Settings != (Settings{}) {
		lane |= flagSettings
	}
	if p.Lane == LaneLease && p.Lease.Deposit {
		lane |= flagDeposit
	}
	if p.timedAuctions() {
		lane |= flagTimed
	}
	c.U8(&lane)
	timed := lane&^flagSettings == uint8(LaneSpot)|flagTimed
	if timed {
		lane &^= flagTimed
	}
	if c.Decoding() {
		if p.Lease.Deposit = lane&^flagSettings == uint8(LaneLease)|flagDeposit; p.Lease.Deposit {
			lane &^= flagDeposit
		}
		p.Lane, p.Settings = Lane(lane&^flagSettings), Settings{}
	}
	c.U8((*uint8)(&p.Domain))
	c.String(&p.Class, MaxClassBytes)
	c.Strings(&p.Operators, MaxWorkers, MaxNameBytes)
	c.String(&p.Shares, MaxNameBytes)
	if c.Decoding() && c.Err() == nil && (p.Lane < LaneSpot || p.Lane > LaneRate) {
		c.Refuse("the pool has the unknown lane %d", lane)
	}
	switch p.Lane {
	case LaneBatch:
		c.I64(&p.Batch.EpochMillis)
		p.Batch.Reserve.Code(c)
		c.U8((*uint8)(&p.Batch.Pricing))
		c.Bool(&p.Batch.Metered)
	case LaneLease:
		c.I64(&p.Lease.PeriodMillis)
		c.I64(&p.Lease.OpeningMillis)
		c.I64(&p.Lease.EndingMillis)
		c.U32(&p.Lease.Samples)
		c.U32(&p.Lease.Slots)
		p.Lease.Reserve.Code(c)
	case LaneLottery:
		p.Lottery.Price.Code(c)
		c.U8((*uint8)(&p.Lottery.Rule))
		c.U32(&p.Lottery.Lookahead)
		c.I64(&p.Lottery.SlotMillis)
	case LaneRate:
		p.Rate.Code(c)
	}
	if timed {
		p.Rate.Code(c)
		if c.Err() == nil && !p.PaysByTime() {
			c.Refuse("a spot pool that pays by time has no validators' rate")
		}
	}
	if lane&flagSettings != 0 {
		p.Settings.Code(c)
	}
}

// These constants limit a pool's settings.
const (
	minPeriodMillis = 1_000      // in a shorter one a lease would end before a build has begun
	maxPeriodMillis = 1 << 40    // 35 years
	maxEpochMillis  = 86_400_000 // a build waits at most a day for its price
	maxUnitReserve  = 1 << 48    // per unit, so that the sum over maxUnits stays in range
	maxSamples      = 256        // more would make no difference to bidders
	maxSlots        = 1024
	maxLookahead    = 64
)

// Validate checks the ranges of the pool's own fields.
func (p *Pool) Validate() error {
	if p.Lane < LaneSpot || p.Lane > LaneRate {
		return fmt.Errorf("pool %q: unknown lane %d", p.Name, p.Lane)
	}
	if p.Domain != DomainOperator && p.Domain != DomainMachine {
		return fmt.Errorf("pool %q: unknown independence domain %d", p.Name, p.Domain)
	}
	if p.Shares == p.Name {
		return fmt.Errorf("pool %q cannot share workers with itself", p.Name)
	}
	if len(p.Name) > MaxNameBytes || len(p.Shares) > MaxNameBytes || len(p.Class) > MaxClassBytes || len(p.Operators) > MaxWorkers {
		return fmt.Errorf("a pool's name may have at most %d bytes, its class at most %d bytes, and its operator list at most %d entries", MaxNameBytes, MaxClassBytes, MaxWorkers)
	}
	between := func(what string, value, low, high int64) error {
		if value < low || value > high {
			return fmt.Errorf("pool %q: %s is %d, want %d to %d", p.Name, what, value, low, high)
		}
		return nil
	}
	if err := p.Settings.validate(p.Lane); err != nil {
		return fmt.Errorf("pool %q: %w", p.Name, err)
	}
	var checks []error
	switch p.Lane {
	case LaneRate:
		if err := p.Rate.validate(); err != nil {
			return fmt.Errorf("pool %q: %w", p.Name, err)
		}
	case LaneBatch:
		checks = []error{
			between("the epoch in milliseconds", p.Batch.EpochMillis, 100, maxEpochMillis),
			between("the reserve in micro-credits", int64(p.Batch.Reserve), 1, maxUnitReserve),
		}
		if !p.Batch.Pricing.Valid() {
			checks = append(checks, fmt.Errorf("pool %q: unknown pricing rule %d", p.Name, p.Batch.Pricing))
		}
	case LaneLease:
		l := &p.Lease
		checks = []error{
			between("the period in milliseconds", l.PeriodMillis, minPeriodMillis, maxPeriodMillis),
			between("the opening in milliseconds", l.OpeningMillis, 0, maxPeriodMillis),
			between("the ending period in milliseconds", l.EndingMillis, int64(max(1, l.Samples)), maxPeriodMillis),
			between("the number of samples", int64(l.Samples), 1, maxSamples),
			between("the number of slots", int64(l.Slots), 1, maxSlots),
			between("the reserve in micro-credits", int64(l.Reserve), 0, int64(maxAmount)),
		}
		if l.Deposit && l.Reserve == 0 {
			checks = append(checks, fmt.Errorf("pool %q: the reserve price must be above 0: deposits are refunded, so without a reserve price a worker earns nothing from a lease", p.Name))
		}
	case LaneLottery:
		l := &p.Lottery
		checks = []error{
			between("the price of a ticket in micro-credits", int64(l.Price), 0, int64(maxAmount)),
			between("the lookahead", int64(l.Lookahead), 0, maxLookahead),
			between("the slot's waiting time in milliseconds", l.SlotMillis, 100, maxEpochMillis),
		}
		if !l.Rule.Valid() {
			checks = append(checks, fmt.Errorf("pool %q: unknown ticket rule %d", p.Name, l.Rule))
		}
	}
	for _, err := range checks {
		if err != nil {
			return err
		}
	}
	return nil
}
