package buildsize

import (
	"cmp"
	"fmt"
	"time"

	"gavel/api/refusal"
	"gavel/internal/display/words"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/sandbox"
)

type credits = escrow.Credits

// FlatPrice is the default maximum price of a build in a pool that pays a price for each build, and not by run time.
const FlatPrice = 10 * escrow.One

// FirstGuess is the run time that is declared for a command with no earlier builds, unless FirstBuild gives another. The
// value is generous, because a pool that pays by time stops a build that runs far longer than declared.
const FirstGuess = time.Minute

// DefaultRate is the price of a core-second of a worker whose owner has chosen none. It is three quarters of the
// validators' default rate.
const DefaultRate credits = 15_000

// DefaultAuctioneerFee is what a build in a new farm pays for its auction. It is small beside the pay for a short build,
// and not 0, so that a request which nobody serves still costs something.
const DefaultAuctioneerFee = escrow.One / 100

// CoreMillis returns the amount of work that an auction's bid is for, in millionths of a core-second. A build counts as
// at least one core, because it occupies a slot.
func CoreMillis(millis int64, cpuMillis uint32) int64 {
	return millis * int64(min(max(oneCore, cpuMillis), build.MaxCPUMillis))
}

// Caps are a user's limits on the price and the budget of one build. If a field is nil, that amount is derived from the
// build's size.
type Caps struct{ Price, Budget *credits }

// Estimate is how long a build is expected to run.
type Estimate struct {
	Millis int64
	// Guess is true if Millis is not backed by a comparable earlier run. A pool with flat prices gets a guessed time of
	// about FirstGuess or more: see forBidders. In a pool that pays by run time, a build with a guessed time always gets
	// validators, unless its sampling rate is 0. The reason is that a build without validators is charged for its declared time.
	Guess bool
	// Outran is the time in milliseconds after which an earlier run was stopped, or 0. The next run gets more time.
	Outran int64
	// AtMost, unless 0, is the longest time to declare in a spot pool, because the sellers lack the stake for a longer one.
	// It counts only if validators rebuild every result, so that all runs are still paid for their measured time.
	AtMost int64
}

// FirstBuild returns the estimate for a command with no earlier builds. In a spot pool that pays by time, it makes the
// timeout the run's limit, so that the command runs only once.
func FirstBuild(pool *build.Pool, timeoutMillis int64) Estimate {
	if !LimitFollowsPrice(pool) {
		return Estimate{Millis: FirstGuess.Milliseconds(), Guess: true}
	}
	return Estimate{Millis: declaredFor(pool, timeoutMillis), Guess: true}
}

// After returns the estimate for retrying a build that was stopped after millis milliseconds: a guess of twice that
// time.
func After(millis int64) Estimate { return Estimate{Millis: 2 * millis, Guess: true, Outran: millis} }

// forBidders turns a guess into the time to declare in a pool with flat prices. The time is at least FirstGuess, but at
// most what FlatPrice buys for a build of size s.
func forBidders(guess Estimate, s build.Size) Estimate {
	affordable := int64(FlatPrice/build.DefaultRateRules().ValidatorRate) * 1_000_000 / CoreMillis(1, s.CPUMillis)
	return Estimate{Millis: min(max(guess.Millis, FirstGuess.Milliseconds()), affordable)}
}

// Declare writes a build's size into the terms t: the cores and memory from s, and the run time from e.
//
// In a pool that pays by run time, it also sets the maximum price and the budget to the lowest values that this size
// needs. If these exceed the user's limits in caps, a spot pool's runs get a shorter time limit. Declare returns an error
// if that is too short for the build, or if the pool is a rate pool.
func Declare(t *build.Terms, farm *build.Params, pool *build.Pool, s build.Size, e Estimate, caps Caps) error {
	if pool.Lane != build.LaneHouse { // a private pool has no bids, and leaves out no machine for the default memory
		s = withDefaultMemory(s, pool)
		if e.Guess && !pool.PaysByTime() {
			e = forBidders(e, s)
		}
	}
	s.Millis = min(max(1, e.Millis), t.TimeoutMillis)
	if !pool.PaysByTime() {
		t.Size = s
		return nil
	}
	if e.Guess && t.SamplePPM > 0 {
		t.SamplePPM = draw.PPM
	} else if e.Outran > 0 && pool.Rate.Multiple > 1 { // nobody runs it again, so it declares only what is certain
		s.Millis = min(e.Outran, t.TimeoutMillis)
	}
	t.Size = s
	if LimitFollowsPrice(pool) {
		return priceAuction(t, farm, pool, e, caps)
	}
	for {
		setPrice(t, farm, pool, pool.Rate.Most(t))
		err := caps.check(t, pool)
		if err == nil || e.Outran == 0 {
			return err
		}
		// A smaller step may fit, and is worth its price while it gives a quarter more time.
		if t.Size.Millis = t.Size.Millis * 3 / 4; t.Size.Millis == 0 || pool.LimitMillis(t) <= e.Outran+e.Outran/4 {
			return err
		}
	}
}

// setPrice sets the maximum price of terms, and the least budget that goes with it.
func setPrice(t *build.Terms, farm *build.Params, pool *build.Pool, price credits) {
	t.Reserve = price
	t.Value = auction.Constant(price)
	t.Budget = pool.LeastBudget(farm, t)
}

// withDefaultMemory fills in the default memory limit if s names no memory, so that the pool leaves out smaller machines.
// It leaves s unchanged in a pool that would charge more cores for that memory.
func withDefaultMemory(s build.Size, pool *build.Pool) build.Size {
	filled := s
	filled.MemoryBytes = cmp.Or(s.MemoryBytes, uint64(sandbox.DefaultLimits.MemoryBytes))
	if pool.PaysByTime() && pool.Rate.PaidCPUMillis(filled) > pool.Rate.PaidCPUMillis(s) {
		return s
	}
	return filled
}

func (c Caps) check(t *build.Terms, pool *build.Pool) error {
	run := fmt.Sprintf("a build of %s, which pool %s stops after %s", words.LastingMillis(t.Size.Millis), pool.Name, words.LastingMillis(pool.LimitMillis(t)))
	switch {
	case c.Price != nil && *c.Price < t.Reserve:
		return refusal.OfOption("max-price", fmt.Errorf("--max-price %s is below %s, the most that the builder can earn for %s", *c.Price, t.Reserve, run))
	case c.Budget != nil && *c.Budget < t.Budget:
		return refusal.OfOption("budget", fmt.Errorf("a budget of %s is below %s, the most that the builder, the validators and a dispute can cost for %s", *c.Budget, t.Budget, run))
	}
	return nil
}

// Mark writes the user's limits on price and budget into the terms t, after Declare has priced them. CapsOf can later
// recover the limits from the farm's record of the build.
//
// Without a limit, the terms hold the lowest possible amount. So a rate pool stores a limit that equals this amount one
// micro-credit higher, to tell the two cases apart. No build can cost that extra micro-credit there.
func (c Caps) Mark(t *build.Terms, farm *build.Params, pool *build.Pool) {
	if LimitFollowsPrice(pool) {
		c.markAuction(t, farm, pool)
		return
	}
	if c.Price != nil {
		price := max(*c.Price, t.Reserve+1)
		if c.Budget != nil { // the least budget includes the maximum price
			price = max(pool.Rate.Most(t)+1, min(price, *c.Budget-(t.Budget-pool.Rate.Most(t))))
		}
		setPrice(t, farm, pool, price)
	}
	if c.Budget != nil {
		t.Budget = max(*c.Budget, t.Budget+1)
	}
}

// CapsOf recovers the user's limits on price and budget from the terms of a build, in a pool that pays by run time.
// Without a limit, these amounts follow from the build's declared size and its value at risk. So any other amount must
// be the user's limit.
func CapsOf(t *build.Terms, farm *build.Params, pool *build.Pool) (c Caps) {
	most := pool.Rate.Most(t)
	defaultOffer := len(t.Value.Steps) > 1 && t.Reserve == FlatPrice && most < FlatPrice // see OfferForSpeed
	if t.Reserve != most && !defaultOffer {
		c.Price = new(t.Reserve)
	}
	if least := pool.LeastBudget(farm, t); t.Budget != least && t.Budget != max(least, t.RiskBudget()) {
		c.Budget = new(t.Budget)
	}
	return c
}
