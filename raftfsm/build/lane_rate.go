package build

import (
	"fmt"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// RateRules are the settings of a pool that pays each run for its time (see Pool.PaysByTime). Rates are in
// micro-credits per core-second.
type RateRules struct {
	EpochMillis int64 // how long after an epoch standing asks can be replaced; only a rate pool has asks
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

// Work returns the core-seconds for which a run of size s and of the given length is paid, in millionths.
func (r *RateRules) Work(s Size, millis int64) int64 {
	return r.PaidCPUMillis(s) * (r.FixedMillis + millis)
}

// Cost returns the pay for one run at a rate: ⌊rate · cores · (FixedMillis + millis)⌋.
func (r *RateRules) Cost(rate escrow.Credits, s Size, millis int64) escrow.Credits {
	return PriceOfWork(rate, r.Work(s, millis))
}

// PriceOfWork returns the pay for so many millionths of a core-second at a rate, rounded down. On overflow it returns an
// amount that is larger than anybody can pay.
func PriceOfWork(rate escrow.Credits, work int64) escrow.Credits {
	cost, err := rate.MulDivFloor(work, 1_000_000)
	if err != nil {
		return maxAmount + 1
	}
	return min(cost, maxAmount+1)
}

// RateOfPrice returns the price of a core-second that a price for so many millionths of a core-second implies. It returns
// 0 unless both are above 0.
func RateOfPrice(price escrow.Credits, work int64) escrow.Credits {
	if price <= 0 || work <= 0 {
		return 0
	}
	return escrow.Credits(largestFactor(price, work))
}

// largestFactor undoes PriceOfWork: it returns the largest x with ⌊x · other / 10⁶⌋ ≤ price. So it gives the rate that
// a price implies for some work, or the work that the price buys at a rate. The result is at most maxAmount.
func largestFactor(price escrow.Credits, other int64) int64 {
	above, err := (price + 1).MulDivCeil(1_000_000, other)
	if err != nil {
		return int64(maxAmount)
	}
	return int64(min(above-1, maxAmount))
}

// Most returns the pay for one run with terms t that lasts until the pool stops it. A build's maximum price
// (Terms.Reserve) must be at least this amount in a rate pool. In a spot pool a lower one shortens the runs.
func (r *RateRules) Most(t *Terms) escrow.Credits {
	return r.Cost(r.ValidatorRate, t.Size, r.LimitMillis(t))
}

// BoughtMillis returns the longest run of size s that a price pays for at the validators' rate. It is at most
// MaxTimeoutMillis.
func (r *RateRules) BoughtMillis(price escrow.Credits, s Size) int64 {
	work := largestFactor(price, int64(r.ValidatorRate))
	return min(max(0, work/r.PaidCPUMillis(s)-r.FixedMillis), MaxTimeoutMillis)
}
