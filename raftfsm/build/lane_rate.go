package build

import (
	"fmt"
	"slices"

	"gavel/internal/assurance"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// RateRules are the settings of a rate pool, which charges for each build by its running time. Rates are in
// micro-credits per core-second. Rate pools exist only under RuleRates.
type RateRules struct {
	EpochMillis int64 // how long after an epoch standing asks can be replaced
	// ValidatorRate is the rate at which validators are paid. A worker that asks for a higher rate is not eligible, so no
	// builder earns more either.
	ValidatorRate escrow.Credits
	FixedMillis   int64  // paid for each run beside its time, for fetching and storing
	Multiple      uint32 // a run is stopped after this multiple of the declared time
	FloorMillis   int64  // a shorter declaration counts as this for the multiple, because short times vary most
	CoreBytes     uint64 // declared memory counts as one core for each so many bytes, if that is more than the declared cores
}

// DefaultRateRules returns the settings that a rate pool has unless its creator chooses others.
func DefaultRateRules() RateRules {
	return RateRules{EpochMillis: 10_000, ValidatorRate: 20_000, FixedMillis: 20, Multiple: 4, FloorMillis: 2_500, CoreBytes: 4 << 30}
}

// Code encodes or decodes the value in its canonical form.
func (r *RateRules) Code(c *wire.Coder) {
	c.I64(&r.EpochMillis)
	r.ValidatorRate.Code(c)
	c.I64(&r.FixedMillis)
	c.U32(&r.Multiple)
	c.I64(&r.FloorMillis)
	c.U64(&r.CoreBytes)
}

// These constants limit the fields of RateRules.
const (
	maxRate        = 1 << 36
	maxFixedMillis = 60_000
	maxMultiple    = 100
	minCoreBytes   = 1 << 24
)

func (r *RateRules) validate() error {
	for _, v := range []struct {
		what             string
		value, low, high int64
	}{
		{"the epoch in milliseconds", r.EpochMillis, 100, maxEpochMillis},
		{"the validators' rate in micro-credits", int64(r.ValidatorRate), 1, maxRate},
		{"the fixed part in milliseconds", r.FixedMillis, 0, maxFixedMillis},
		{"the multiple", int64(r.Multiple), 1, maxMultiple},
		{"the floor in milliseconds", r.FloorMillis, 0, MaxTimeoutMillis},
		{"the memory of a core in bytes", int64(min(r.CoreBytes, MaxMemoryBytes+1)), minCoreBytes, MaxMemoryBytes},
	} {
		if v.value < v.low || v.value > v.high {
			return fmt.Errorf("%s is %d, want %d to %d", v.what, v.value, v.low, v.high)
		}
	}
	return nil
}

// LimitMillis returns the time limit of a run with terms t. The run is stopped at that limit, and is paid for at most
// that time.
func (r *RateRules) LimitMillis(t *Terms) int64 {
	return min(t.TimeoutMillis, int64(r.Multiple)*max(t.Size.Millis, r.FloorMillis))
}

// PaidCPUMillis returns the number of cores for which a run of size s is paid, in thousandths of a core. It is at least
// one core, because a run occupies a worker's slot whatever size it declares.
func (r *RateRules) PaidCPUMillis(s Size) int64 {
	return int64(max(1000, uint64(s.CPUMillis), s.MemoryBytes*1000/r.CoreBytes))
}

// Cost returns the pay for one run at a rate: ⌊rate · cores · (FixedMillis + millis)⌋. On overflow it returns an
// amount that is larger than anybody can pay.
func (r *RateRules) Cost(rate escrow.Credits, s Size, millis int64) escrow.Credits {
	cost, err := rate.MulDivFloor(r.PaidCPUMillis(s)*(r.FixedMillis+millis), 1_000_000)
	if err != nil {
		return maxAmount + 1
	}
	return min(cost, maxAmount+1)
}

// Most returns the highest pay for one run with terms t. In a rate pool, a build's maximum price (Terms.Reserve) must
// be at least this amount.
func (r *RateRules) Most(t *Terms) escrow.Credits {
	return r.Cost(r.ValidatorRate, t.Size, r.LimitMillis(t))
}

// LimitMillis returns the time limit of a run with terms t in this pool. In a rate pool it may be shorter than the
// action's timeout.
func (p *Pool) LimitMillis(t *Terms) int64 {
	if p.Lane == LaneRate {
		return p.Rate.LimitMillis(t)
	}
	return t.TimeoutMillis
}

// LeastBudget returns the smallest budget that the terms may state: the highest possible cost of the build in
// this pool. In a rate pool, that cost assumes that every run lasts until its time limit.
func (p *Pool) LeastBudget(farm *Params, t *Terms) escrow.Credits {
	if p.Lane != LaneRate {
		return t.MinBudget(farm.In(p))
	}
	runs, err := p.Rate.Most(t).MulDivFloor(t.maxValidatorFees()+1, 1)
	if err != nil {
		return maxAmount + 1
	}
	return min(runs, maxAmount) + t.Reserve
}

// Stopped reports whether a rate pool ended the build at the pool's own time limit, before the action's timeout. Such a
// result tells nothing about the action, so it is not reused for later submissions. Stopped is also true if only some
// runs hit the limit and no result was verified.
func (b *Build) Stopped(pool *Pool) bool {
	if b.Verdict == 0 || b.Verdict == Cancelled || b.Contest != nil || pool.LimitMillis(&b.Terms) == b.Terms.TimeoutMillis {
		return false
	}
	late := func(a Attempt) bool { return a.State == AttemptOpened && a.Opening.Summary.Status == StatusTimeout }
	if agreeing := b.Agreeing(); len(agreeing) > 0 && b.Verdict.Assured() == assurance.Reproduced {
		return late(b.Attempts[agreeing[0]])
	}
	return slices.ContainsFunc(b.Attempts, late)
}
