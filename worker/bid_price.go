package worker

import (
	"cmp"
	"fmt"
	"runtime"
	"time"

	"gavel/internal/base/userinput"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// priceAndTime returns a bid's price, and the milliseconds that the worker expects to need from winning to committing.
// The argument `sells` says that the bid offers a result that the worker already has.
//
// The time may be estimated from earlier builds. The price never uses that estimate, because this build may take far
// longer.
func (b *bidder) priceAndTime(c call, sells bool) (price escrow.Credits, millis int64, err error) {
	if sells {
		return *b.finished, finishMillis, nil
	}
	if millis, err = b.estimates.bidMillis(c); err != nil {
		return 0, 0, err
	}
	priced, err := b.pricedMillis(c)
	if err != nil {
		return 0, 0, err
	}
	price, err = b.price.Price(priced, c.cpuMillis)
	if !c.rules.Has(build.RuleNegativePrices) {
		price = max(0, price)
	}
	return price, millis + int64(c.inputBytes/fetchBytesPerMilli), err
}

// pricer sets the price of a bid.
type pricer interface {
	Price(millis int64, cpuMillis uint32) (escrow.Credits, error)
}

// pricer returns the worker's price for auctions, or nil if it has none. A price that the owner chose for auctions comes
// before the rate. The configuration must be valid.
func (c *Config) pricer() pricer {
	switch {
	case c.Price != nil:
		return flatPrice(*c.Price)
	case c.PricePerSecond != nil:
		return secondPrice(*c.PricePerSecond)
	case c.Rate != nil || c.MachineCost != nil:
		return ratePrice(*c.rate())
	}
	return nil
}

// ratePrice is a price for each core-second.
type ratePrice escrow.Credits

// Price implements pricer; it rounds up, so that a bid covers its cost.
func (p ratePrice) Price(millis int64, cpuMillis uint32) (escrow.Credits, error) {
	c, err := escrow.Credits(p).MulDivCeil(buildsize.CoreMillis(millis, cpuMillis), 1_000_000)
	if err != nil {
		return 0, fmt.Errorf("pricing %d ms at %s credits a core-second: %w", millis, escrow.Credits(p), err)
	}
	return c, nil
}

// guessedMillis returns the time that p charges for if a build declares none, or 0 if it charges for the time limit.
// A rate counts a guess, because the default time limit would make a bid ten times as high. The guess is guarded like a
// declared time: see noteOverrun.
func guessedMillis(p pricer) int64 {
	if _, ok := p.(ratePrice); ok {
		return buildsize.FirstGuess.Milliseconds()
	}
	return 0
}

// flatPrice is a price that is the same for every build.
type flatPrice escrow.Credits

// Price implements pricer.
func (p flatPrice) Price(int64, uint32) (escrow.Credits, error) { return escrow.Credits(p), nil }

// secondPrice is a price for each second of build time. It has nothing to do with the second price of an auction.
type secondPrice escrow.Credits

// Price implements pricer; it rounds up, so that a bid covers its cost.
func (p secondPrice) Price(millis int64, _ uint32) (escrow.Credits, error) {
	c, err := escrow.Credits(p).MulDivCeil(millis, 1000)
	if err != nil {
		return 0, fmt.Errorf("pricing %d ms at %s credits a second: %w", millis, escrow.Credits(p), err)
	}
	return c, nil
}

// defaultUsePercent is the percentage of time that a machine is assumed to spend on paid work.
const defaultUsePercent = 50

// Machine describes the cost of a machine. The worker computes its rate from this cost.
type Machine struct {
	// CostPerHour is the machine's hourly cost, whether it is busy or idle.
	CostPerHour Amount `json:"cost_per_hour"`
	// Cores is the number of cores. The default is this machine's core count.
	Cores int `json:"cores,omitempty"`
	// UsePercent is the percentage of time that the cores spend on paid work; 50 unless set.
	UsePercent int `json:"use_percent,omitempty"`
}

// WithDefaults returns m with its unset fields filled in.
func (m Machine) WithDefaults() Machine {
	m.Cores, m.UsePercent = cmp.Or(m.Cores, runtime.NumCPU()), cmp.Or(m.UsePercent, defaultUsePercent)
	return m
}

// Rate returns the price of a core-second that covers the cost, rounded up.
func (m Machine) Rate() (escrow.Credits, error) {
	switch m = m.WithDefaults(); {
	case m.CostPerHour <= 0:
		return 0, fmt.Errorf("the hourly cost is %s credits, want more than 0", escrow.Credits(m.CostPerHour))
	case m.Cores < 1 || m.Cores > build.MaxCPUMillis/1000:
		return 0, fmt.Errorf("the machine has %d cores, want 1 to %d", m.Cores, build.MaxCPUMillis/1000)
	case m.UsePercent < 1 || m.UsePercent > 100:
		return 0, fmt.Errorf("the machine is in use %d %% of the time, want 1 to 100 %%", m.UsePercent)
	}
	return escrow.Credits(m.CostPerHour).MulDivCeil(100, 3600*int64(m.Cores*m.UsePercent))
}

// rate returns the worker's price for a core-second in rate pools, or nil if it has no price at all. The
// configuration must be valid.
func (c *Config) rate() *escrow.Credits {
	if c.MachineCost != nil {
		rate, _ := c.MachineCost.Rate()
		return &rate
	}
	if own := cmp.Or(c.Rate, c.AskPerSecond, c.PricePerSecond); own != nil {
		return (*escrow.Credits)(own)
	}
	if c.Price != nil || c.Ask != nil {
		return new(buildsize.DefaultRate)
	}
	return nil
}

// rateToState returns the rate that the worker registers, so that a spot pool does not draw it as a validator for less.
// That is 0 while every spot pool pays enough, because the rate would give the worker's sealed bids away.
func (w *worker) rateToState() escrow.Credits {
	paid := escrow.Credits(w.latest.Load().GetLowestSpotRate())
	if own := w.config.rate(); own != nil && paid > 0 && *own > paid {
		return *own
	}
	return 0
}

func (c *Config) validateRate() error {
	if c.MachineCost == nil {
		return nil
	}
	if c.Rate != nil {
		return userinput.At("machine_cost", `and "rate" are both set; keep one`)
	}
	if _, err := c.MachineCost.Rate(); err != nil {
		return userinput.At("machine_cost", "is wrong: %v", err)
	}
	return nil
}

// These constants protect the worker from requesters who declare too short a build time. A pool that pays a flat price
// per build does not stop a build at its declared time. So a requester could declare a short time and get a low bid for
// a long build. The worker remembers each account that did so. For the duration overrunAge, it computes its bids for
// that account from the build's time limit instead.
const (
	// A build counts as having overrun its declared time if it took at least overrunMultiple times as long, and also at
	// least the duration overrunLeast. By default, a pool that charges by the core-second stops a build at that same point.
	overrunMultiple = 4
	overrunLeast    = 10 * time.Second
	overrunAge      = 24 * time.Hour
)

// overrunRecord says when one of an account's builds last took far longer than its declared time.
type overrunRecord struct{ WallMillis int64 }

func (r *overrunRecord) Code(c *wire.Coder) { c.I64(&r.WallMillis) }

func (r *overrunRecord) written() time.Time { return time.UnixMilli(r.WallMillis) }

func accountKey(account string) build.ID { return wire.NewHasher("overrun").Text(account).Sum() }

// noteOverrun remembers an account if the worker priced its build by the
// declared or guessed time and the build took far longer.
func (w *executor) noteOverrun(l assignment, p *Product) {
	if fixedPay := l.sealTo != nil && l.allowance.millis == 0; l.builder && fixedPay { // not in a private pool or a rate pool
		l.bidMillis = cmp.Or(l.bidMillis, w.guessedMillis)
	}
	if l.bidMillis <= 0 || p.ran-p.Lost < max(overrunLeast, overrunMultiple*time.Duration(l.bidMillis)*time.Millisecond) {
		return
	}
	w.log.Warn("the build took far longer than it declared; a price per second counts the time limit of this account's builds for a day",
		"build", full(l.build), "declared_ms", l.bidMillis, "ran_ms", p.ran.Milliseconds())
	if err := w.stateDB.Put(bucketOverruns, accountKey(l.account), &overrunRecord{time.Now().UnixMilli()}); err != nil {
		w.log.Warn("the overrun is not remembered", "why", err)
	}
}

// pricedMillis returns the build time for which the worker charges, if its price is per second. That is normally the
// time that the requester declared. If no time was declared, see guessedMillis. It is the build's time limit if a recent
// build of the same account took far longer than declared.
func (b *bidder) pricedMillis(c call) (int64, error) {
	var r overrunRecord
	found, err := b.stateDB.Get(bucketOverruns, accountKey(c.account), &r)
	millis := cmp.Or(c.declaredMillis, min(guessedMillis(b.price), c.timeoutMillis))
	if millis <= 0 || found && time.Since(r.written()) < overrunAge {
		return c.timeoutMillis, err
	}
	return millis, err
}
