package worker

import (
	"cmp"
	"fmt"
	"runtime"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/typed"
)

const (
	// defaultRate is the price of a core-second in a rate pool for a worker that has only a flat price. It
	// is three quarters of the validators' default rate.
	defaultRate escrow.Credits = 15_000
	// defaultUsePercent is the percentage of time that a machine is assumed to spend on paid work.
	defaultUsePercent = 50
)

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
		return new(defaultRate)
	}
	return nil
}

func (c *Config) validateRate() error {
	if c.MachineCost == nil {
		return nil
	}
	if c.Rate != nil {
		return typed.At("machine_cost", `and "rate" are both set; keep one`)
	}
	if _, err := c.MachineCost.Rate(); err != nil {
		return typed.At("machine_cost", "is wrong: %v", err)
	}
	return nil
}
