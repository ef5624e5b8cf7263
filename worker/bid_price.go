package worker

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/userinput"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// priceAndTime returns a bid's price, and the milliseconds that the worker expects to need from winning to committing.
// The argument `sells` says that the bid offers a result that the worker already has.
//
// The time may be estimated from earlier builds. The price never uses that estimate, because this build may take far
// longer.
func (b *bidder) priceAndTime(c call, sells bool) (price escrow.Credits, millis int64, err error) {
	price, err = b.bidPrice(c.asked)
	switch {
	case err != nil:
		return 0, 0, err
	case sells && c.asked.Work > 0: // the bid stands for a rate, which a finished result must not raise
		return min(price, *b.finished), finishMillis, nil
	case sells:
		return *b.finished, finishMillis, nil
	}
	if millis, err = b.estimates.bidMillis(c); err != nil {
		return 0, 0, err
	}
	return price, millis + int64(c.inputBytes/fetchBytesPerMilli), nil
}

// errNoPrice says that a worker has no price for an auction.
var errNoPrice = errors.New("no price is configured")

// Bid returns the price that a worker with this configuration asks in an auction. If the pool pays by time, that is its
// rate for the declared work. The pool then pays for the measured time, so a wrong declaration costs the worker nothing.
// The configuration must be valid.
func (c *Config) Bid(a *gavelv1.Auction) (escrow.Credits, error) {
	if rate := c.CoreSecondRate(); rate != nil && a.Work > 0 {
		return build.PriceOfWork(*rate, a.Work), nil
	}
	p := c.pricer()
	if p == nil {
		return 0, errNoPrice
	}
	millis := cmp.Or(a.Size.GetMillis(), guessedMillis(p), a.TimeoutMillis)
	price, err := p.Price(min(millis, a.TimeoutMillis), a.Size.GetCpuMillis())
	if !build.Rules(a.Rules).Has(build.RuleNegativePrices) {
		price = max(0, price)
	}
	return price, err
}

// pricer sets the price of a whole build, in a pool that does not pay by time.
type pricer interface {
	Price(millis int64, cpuMillis uint32) (escrow.Credits, error)
}

// pricer returns the worker's price for a whole build, or nil if it has none. A price that the owner chose for auctions comes
// before the rate. The configuration must be valid.
func (c *Config) pricer() pricer {
	switch {
	case c.Price != nil:
		return flatPrice(*c.Price)
	case c.PricePerSecond != nil:
		return secondPrice(*c.PricePerSecond)
	case c.Rate != nil || c.MachineCost != nil:
		return ratePrice(*c.CoreSecondRate())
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
// A rate counts a guess, because the default time limit would make a bid ten times as high.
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

// CoreSecondRate returns the worker's price for a core-second in pools that pay by time, or nil if it has no price at all.
// The configuration must be valid.
func (c *Config) CoreSecondRate() *escrow.Credits {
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
	if own := w.config.CoreSecondRate(); own != nil && paid > 0 && *own > paid {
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
