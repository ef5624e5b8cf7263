// Package buildterms turns a requester's choices into the terms that the requester signs, and fills in the defaults. The
// client uses it, and so does a coordinator that submits builds for a token. It sends nothing.
package buildterms

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/display/words"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
)

const (
	// DefaultMaxPrice is the maximum payment to a builder in a pool with flat prices, unless the request sets one. A
	// score auction offers at least as much, so that the offer can fall over time.
	DefaultMaxPrice = buildsize.FlatPrice
	// DefaultTimeout is the command's time limit, unless the request sets one.
	DefaultTimeout = 10 * time.Minute
	// DefaultValidators is the number of validators, unless the request sets one.
	DefaultValidators = 2
	// ShortGuess is the expected run time that Request.Terms declares by default. It is short because its callers build
	// many small actions.
	ShortGuess = time.Second
	// DeadlineMillis is how long, in farm time, a build may wait to be awarded to a builder.
	DeadlineMillis = 3_600_000
)

// Request holds a requester's choices for one build. The fields mean the same as those of client.Order.
type Request struct {
	Action action.Action

	Pool, Kind            string
	Validators, SamplePPM uint32
	Vary                  build.Dimensions
	Expect                []build.Expected
	Warm                  []string
	Cached, Once          bool
	ExpectTime            time.Duration

	MaxPrice, Budget, ValueAtRisk, Priority, WorthPerMinute *escrow.Credits
}

// Terms returns the terms that the requester signs, and the chosen pool. The fields that depend on the upload are left
// unset. If ExpectTime is 0, Terms assumes a run time of one second.
func (r *Request) Terms(info *gavelv1.InfoResponse, logKey [32]byte) (*build.Terms, *gavelv1.Pool, error) {
	pool, err := ChoosePool(info.Pools, r.Pool)
	if err != nil {
		return nil, nil, err
	}
	// In a pool that pays by time, a guess would get validators every time, whatever SamplePPM says.
	e := buildsize.Estimate{Millis: ShortGuess.Milliseconds(), Guess: !buildsize.Rules(pool).PaysByTime()}
	t, err := r.InPool(info, pool, r.EstimateOr(e))
	if t != nil {
		t.LogKey = logKey
	}
	return t, pool, err
}

// InPool is like Terms, for a given pool and expected run time.
func (r *Request) InPool(info *gavelv1.InfoResponse, pool *gavelv1.Pool, e buildsize.Estimate) (*build.Terms, error) {
	t := &build.Terms{
		Pool: pool.Name, Kind: r.Kind, Platform: r.Action.Root, TimeoutMillis: r.Action.TimeoutMillis, Validators: r.Validators,
		SamplePPM: r.SamplePPM, DeadlineMillis: info.FarmMillis + DeadlineMillis, Cached: r.Cached, Vary: r.Vary, Expect: r.Expect,
	}
	if t.SamplePPM == 0 {
		t.SamplePPM = draw.PPM
	}
	house := pool.Lane == build.LaneHouse.String()
	for _, a := range []struct {
		option string
		amount *escrow.Credits
	}{{"max-price", r.MaxPrice}, {"budget", r.Budget}, {"value-at-risk", r.ValueAtRisk}, {"priority", r.Priority}} {
		if house && a.amount != nil {
			return nil, refusal.OfOption(a.option, refusal.Malformed("pool %s is private and has no prices: leave --max-price, --budget, --value-at-risk and --priority out", pool.Name))
		}
		if err := CheckAmount(a.option, amountOrZero(a.amount), 0, MaxAmount); err != nil {
			return nil, err
		}
	}
	if err := r.verifyNever(t, house); err != nil {
		return nil, refusal.OfOption("verify", err)
	}
	if err := r.setWarmDirs(t, house); err != nil {
		return nil, refusal.OfOption("warm", err)
	}
	t.ValueAtRisk, t.Priority = amountOrZero(r.ValueAtRisk), amountOrZero(r.Priority)
	rules := buildsize.Rules(pool)
	farm := buildsize.Params(info)
	caps := buildsize.Caps{Price: r.MaxPrice, Budget: r.Budget}
	if err := buildsize.Declare(t, farm, rules, buildsize.Of(&r.Action, nil), e, caps); err != nil {
		return nil, refusal.Because(TooLowError{Err: err})
	}
	if rules.PaysByTime() {
		if amountOrZero(r.WorthPerMinute) > 0 {
			caps = caps.OfferForSpeed(t)
		}
		caps.Mark(t, farm, rules)
		CoverRisk(t, caps)
		return t, r.setValueOfSpeed(t, pool)
	}
	if r.WorthPerMinute != nil && e.Guess && t.Size.Need() == (build.Need{}) {
		t.Size = build.Size{} // sellers would promise the guessed time, and lose pay if the guess is too short
	}
	if house {
		return t, r.setValueOfSpeed(t, pool)
	}
	price, err := r.maxPrice(pool)
	if err != nil {
		return nil, err
	}
	t.Reserve, t.Value = price, auction.Constant(price)
	t.Budget = rules.DefaultBudget(farm, t, escrow.Credits(pool.SpotRate))
	if r.Budget != nil {
		t.Budget = *r.Budget
	}
	CoverRisk(t, caps)
	return t, r.setValueOfSpeed(t, pool)
}

// ChoosePool returns the pool with this name, or the farm's default pool if name is empty.
func ChoosePool(pools []*gavelv1.Pool, name string) (*gavelv1.Pool, error) {
	if len(pools) == 0 {
		return nil, errors.New("the farm has no pool of workers")
	}
	var names []string
	for _, p := range pools {
		if name == "" || p.Name == name {
			return p, nil
		}
		names = append(names, p.Name)
	}
	return nil, refusal.OfOption("pool", refusal.Malformed("there is no pool %q on this farm: the pools are %s", name, strings.Join(names, ", ")))
}

// maxPrice returns the maximum payment to the builder: the amount in the order, or else a default for the pool's lane. A
// lottery has no prices. In a batch pool the default is the most that the build can cost at the pool's reserve price.
func (r *Request) maxPrice(pool *gavelv1.Pool) (escrow.Credits, error) {
	switch pool.Lane {
	case build.LaneLottery.String():
		if r.MaxPrice != nil {
			return 0, refusal.OfOption("max-price", refusal.Malformed("pool %s has no prices, because a lottery assigns its slots: leave --max-price out", pool.Name))
		}
		return 0, nil
	case build.LaneBatch.String():
		return r.batchPrice(pool.Name, &build.BatchRules{Reserve: escrow.Credits(pool.Reserve), Metered: pool.Metered})
	}
	if r.MaxPrice == nil {
		return DefaultMaxPrice, nil
	}
	return *r.MaxPrice, nil
}

// batchPrice returns the highest price that a build can have in a batch pool, or --max-price if that is higher.
func (r *Request) batchPrice(pool string, rules *build.BatchRules) (escrow.Credits, error) {
	maximum := rules.Most(r.Action.TimeoutMillis)
	why, cheaper := fmt.Sprintf("the reserve price of pool %s", pool), ""
	if rules.Metered {
		timeout := words.LastingMillis(r.Action.TimeoutMillis)
		why = fmt.Sprintf("the most that a build can cost in pool %s (the reserve price of %s per core-second for the full --timeout of %s)", pool, rules.Reserve, timeout)
		cheaper = ", or a shorter --timeout"
	}
	switch {
	case maximum > MaxAmount:
		return 0, refusal.OfOption("timeout", refusal.Malformed("%s is more than %s credits, the highest amount that the farm accepts: give a shorter --timeout", why, MaxAmount))
	case r.MaxPrice == nil:
		return maximum, nil
	case *r.MaxPrice < maximum:
		return 0, refusal.OfOption("max-price", refusal.Malformed("--max-price %s is below %s, which is %s. Give --max-price %s%s", *r.MaxPrice, maximum, why, maximum, cheaper))
	}
	return *r.MaxPrice, nil
}

// CoverRisk raises the budget in t to the amount that the order's ValueAtRisk calls for, unless the user has set a
// budget. A smaller budget would mean a smaller fine for a worker that forges the result.
func CoverRisk(t *build.Terms, caps buildsize.Caps) {
	if caps.Budget == nil {
		t.Budget = max(t.Budget, t.RiskBudget())
	}
}

func amountOrZero(amount *escrow.Credits) escrow.Credits {
	if amount == nil {
		return 0
	}
	return *amount
}

// TooLowError is the error for an order whose maximum price or budget is too low for the build's declared size.
type TooLowError struct{ Err error }

func (e TooLowError) Error() string { return e.Err.Error() }

func (e TooLowError) Unwrap() error { return e.Err }

// EstimateOr returns the order's ExpectTime as an estimate. If ExpectTime is not set, it returns `otherwise`.
func (r *Request) EstimateOr(otherwise buildsize.Estimate) buildsize.Estimate {
	if r.ExpectTime > 0 {
		return buildsize.Estimate{Millis: max(1, r.ExpectTime.Milliseconds())}
	}
	return otherwise
}

// verifyNever implements the flag --verify never. If r.Once is set, it changes the terms t so that no validator runs
// the build again. It returns an error if the pool or the order's other options do not allow that.
func (r *Request) verifyNever(t *build.Terms, private bool) error {
	switch {
	case !r.Once:
		return nil
	case r.Vary != 0 || r.ValueAtRisk != nil:
		return refusal.Malformed("--verify=never cannot be combined with --vary or --value-at-risk, which need rebuilds")
	case !r.Action.Test && !private:
		return refusal.Malformed("pool %s is not private, so it allows --verify=never only for a test (a command without --output). To verify only a sample of your builds, give a share such as --verify 5%%", t.Pool)
	}
	t.SamplePPM, t.Once = 0, !r.Action.Test
	if private { // a pool with prices keeps t.Validators, which sizes the stake and a challenge's panel
		t.Validators = 1
	}
	return nil
}
