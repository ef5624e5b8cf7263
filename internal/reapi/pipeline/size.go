package pipeline

import (
	"fmt"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// unknownTakes is the run time that is assumed for an action if no action of its kind, such as CppCompile, has ever
// run. The value is low because most actions are short.
//
// A low guess does not underpay the builder in a pool that pays by run time. A build whose time was guessed gets
// validators, unless its sampling rate is 0. The builder of a validated build is paid for the actual time.
const unknownTakes = time.Second

// stoppedError says that a build was stopped after the given time, because it ran far longer than declared. Only a pool
// that pays workers by run time does this. Clients never see this error.
type stoppedError struct{ after time.Duration }

func (e stoppedError) Error() string {
	return fmt.Sprintf("the pool stopped the build after %v", e.after)
}

// expect estimates the total run time of one build's rows. The caller holds b.mu.
func (b *batcher) expect(rows []*row) buildsize.Estimate {
	if outran := rows[0].outran; outran > 0 && len(rows) == 1 {
		return buildsize.After(outran.Milliseconds())
	}
	var sum, guessed time.Duration
	for _, r := range rows {
		took, sure := b.means.Mean(keyOf(r.Action))
		if took == 0 {
			took = unknownTakes
		}
		sum += took
		if !sure {
			guessed += took
		}
	}
	return buildsize.Estimate{Millis: sum.Round(time.Millisecond).Milliseconds(), Guess: 2*guessed > sum}
}

// learnTimes adds the run times of a build's actions to the averages in b.means. The caller holds b.mu.
//
// The builder reports a time for each action, which includes the sandbox's overhead. It also reports the total time
// without that overhead, and the pool pays for this total. So each action's time is scaled to fit the total. The
// builder could lie about both numbers, so the times that the validators report are used to correct them.
func (b *batcher) learnTimes(rows []*row, whole Answer, out []outcome) {
	took := func(r *sideoutputs.Run) float64 { return float64(min(r.TookMillis, build.MaxTimeoutMillis)) }
	var all, ran float64
	for i := range whole.runs {
		if t := took(&whole.runs[i]); t > 0 {
			all, ran = all+t, ran+1
		}
	}
	if ran == 0 { // no times are known; rules that lack side outputs do not use time estimates anyway
		return
	}
	own := all
	for _, a := range whole.Build.Attempts {
		if a.Seat == 0 && a.Round == build.RoundFirst.String() && a.WorkedMillis > 0 {
			own = float64(a.WorkedMillis)
		}
	}
	command := func(r *sideoutputs.Run) float64 { return max(min(1, took(r)), took(r)-max(0, all-own)/ran) }
	var commands float64
	for i := range whole.runs {
		commands += command(&whole.runs[i])
	}
	weight := own / commands * b.means.Weigh(whole.Build.Winner, time.Duration(own)*time.Millisecond, time.Duration(othersRan(whole.Build))*time.Millisecond)
	for i, r := range rows {
		run := out[i].answer.run
		if whole.Build.Status == buildsize.Stopped && i < len(whole.runs) && !whole.runs[i].EndedShift { // the row finished before the shift was stopped
			run = &whole.runs[i]
		}
		if run != nil && run.TookMillis > 0 {
			b.means.Ran(keyOf(r.Action), time.Duration(weight*command(run)*float64(time.Millisecond)))
		}
	}
}

// othersRan returns the mean run time of the validators that agreed with the result, or 0. A validator can overstate its
// time, so each time is capped at twice the shortest.
func othersRan(b *gavelv1.Build) (sum int64) {
	var times []int64
	var least int64
	for _, a := range b.Attempts {
		if a.Seat > 0 && a.Agreed && a.WorkedMillis > 0 {
			times = append(times, a.WorkedMillis)
			if least == 0 || a.WorkedMillis < least {
				least = a.WorkedMillis
			}
		}
	}
	for _, t := range times {
		sum += min(t, 2*least)
	}
	return sum / int64(max(1, len(times)))
}

// declare writes the action's size (cores, memory and expected run time) into the terms t. It also sets the price and
// the budget that depend on that size. The argument `from` is the order's pool. It differs from t.Pool if the action
// asked for another pool.
func (o *Order) declare(info *gavelv1.InfoResponse, t *build.Terms, from string, a Action) error {
	pool, caps := buildsize.Rules(poolNamed(info, t.Pool)), o.Caps
	switch own := poolNamed(info, from); {
	case pool.Lane == 0:
		return nil
	case !buildsize.Rules(own).PaysByTime(): // the order is for a flat-price pool, so its price and budget are the caps
		caps = buildsize.Caps{Price: new(t.Reserve), Budget: new(t.Budget)}
	case !pool.PaysByTime() && pool.Lane != build.LaneHouse:
		flatTerms(t, pool, buildsize.Params(info), caps)
	}
	if o.Total > 0 && (caps.Budget == nil || *caps.Budget > o.Total) {
		caps.Budget = &o.Total
	}
	t.Size = build.Size{}
	size := buildsize.Of(a.Action, a.rows)
	err := buildsize.Declare(t, buildsize.Params(info), pool, size, a.expected, caps)
	if err != nil && a.recalled { // the time may be wrong, and only a run can correct it
		err = buildsize.Declare(t, buildsize.Params(info), pool, size, buildsize.Estimate{Millis: unknownTakes.Milliseconds(), Guess: true}, caps)
	}
	if err != nil {
		return fmt.Errorf("%w: run gavel proxy or gavel keys token with a larger --max-price, --budget or --total", err)
	}
	if rate := escrow.Credits(poolNamed(info, t.Pool).SpotRate); rate > 0 && !pool.PaysByTime() {
		o.coverValidatorsTime(t, pool, buildsize.Params(info), rate)
	}
	return nil
}

// coverValidatorsTime sets the budget in a spot pool with flat fees. It pays the validators' time as far as the order's limits allow.
func (o *Order) coverValidatorsTime(t *build.Terms, pool *build.Pool, farm *build.Params, spotRate escrow.Credits) {
	budget := max(t.Budget, pool.DefaultBudget(farm, t, spotRate))
	if o.Caps.Budget != nil {
		budget = min(budget, *o.Caps.Budget)
	}
	if o.Total > 0 {
		budget = min(budget, o.Total)
	}
	t.Budget = max(budget, min(t.Budget, pool.LeastBudget(farm, t))) // a limit below the flat fees stays, and the farm names it
}

// flatTerms sets a price and a budget in t that do not depend on the run time. It is needed when the order's pool pays
// workers by run time, but an action is sent to another pool that does not.
func flatTerms(t *build.Terms, pool *build.Pool, farm *build.Params, caps buildsize.Caps) {
	t.Reserve = buildsize.FlatPrice
	switch {
	case pool.Lane == build.LaneLottery:
		t.Reserve = 0
	case caps.Price != nil:
		t.Reserve = *caps.Price
	}
	t.Value, t.Budget = auction.Constant(t.Reserve), pool.LeastBudget(farm, t)
	if caps.Budget != nil {
		t.Budget = min(t.Budget, *caps.Budget)
	}
}

// limitsOf returns the size (cores and memory) to declare for an action, if the action's pool pays workers by run time.
// For other pools it returns the zero size. Only actions of equal size may be batched into one build, because such a
// pool charges each action of a batch for the cores and memory of the largest one.
func (s *liveOrder) limitsOf(a Action) (size build.Size) {
	_, pool := s.defaultTerms()
	if a.Place.Pool != "" {
		pool = poolNamed(s.lastInfo(), a.Place.Pool)
	}
	if buildsize.Rules(pool).PaysByTime() {
		size = buildsize.Of(a.Action, nil)
	}
	return size
}
