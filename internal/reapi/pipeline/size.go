package pipeline

import (
	"fmt"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/annex"
	"gavel/internal/sizing"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
)

// unknownTakes is declared for an action of a kind that has never run. Most actions are short, and a guess is sampled,
// so its pay follows the true time.
const unknownTakes = time.Second

// stoppedError says that a rate pool has stopped a build after so long. No client ever sees it.
type stoppedError struct{ after time.Duration }

func (e stoppedError) Error() string { return fmt.Sprintf("the pool stopped it after %v", e.after) }

// expect returns how long the rows of one build will run together. b.mu is held.
func (b *batcher) expect(rows []*row) sizing.Estimate {
	if outran := rows[0].outran; outran > 0 && len(rows) == 1 {
		return sizing.After(outran.Milliseconds())
	}
	var sum, guessed time.Duration
	for _, r := range rows {
		took, sure := b.means.Mean(keyOf(r.Action))
		if took == 0 {
			took = unknownTakes
		}
		if sum += took; !sure {
			guessed += took
		}
	}
	return sizing.Estimate{Millis: sum.Round(time.Millisecond).Milliseconds(), Guess: 2*guessed > sum}
}

// learnTimes notes how long the rows of a build ran. The annex has each row's time with its sandbox, and the builder's
// opening their sum without, by which a pool pays. Both are the builder's word, so they are weighed by the times of the
// validators. b.mu is held.
func (b *batcher) learnTimes(rows []*row, whole Answer, out []outcome) {
	took := func(r *annex.Run) float64 { return float64(min(r.TookMillis, build.MaxTimeoutMillis)) }
	var all, ran float64
	for i := range whole.runs {
		if t := took(&whole.runs[i]); t > 0 {
			all, ran = all+t, ran+1
		}
	}
	if ran == 0 { // rules without an annex have no sizes either
		return
	}
	own := all
	for _, a := range whole.Build.Attempts {
		if a.Seat == 0 && a.Round == build.RoundFirst.String() && a.WorkedMillis > 0 {
			own = float64(a.WorkedMillis)
		}
	}
	command := func(r *annex.Run) float64 { return max(min(1, took(r)), took(r)-max(0, all-own)/ran) }
	var commands float64
	for i := range whole.runs {
		commands += command(&whole.runs[i])
	}
	weight := own / commands * b.means.Weigh(whole.Build.Winner, time.Duration(own)*time.Millisecond, time.Duration(othersRan(whole.Build))*time.Millisecond)
	for i, r := range rows {
		run := out[i].answer.run
		if whole.Build.Status == sizing.Stopped && i < len(whole.runs) && !whole.runs[i].EndedShift { // it has no answer, but ran to its end
			run = &whole.runs[i]
		}
		if run != nil && run.TookMillis > 0 {
			b.means.Ran(keyOf(r.Action), time.Duration(weight*command(run)*float64(time.Millisecond)))
		}
	}
}

// othersRan returns the mean time of the validators that got a build's result, or 0. One of them can overstate its
// time, so each counts at most twice the shortest.
func othersRan(b *gavelv1.Build) (sum int64) {
	var times []int64
	var least int64
	for _, a := range b.Attempts {
		if a.Seat > 0 && a.Agreed && a.WorkedMillis > 0 {
			if times = append(times, a.WorkedMillis); least == 0 || a.WorkedMillis < least {
				least = a.WorkedMillis
			}
		}
	}
	for _, t := range times {
		sum += min(t, 2*least)
	}
	return sum / int64(max(1, len(times)))
}

// declare puts the size of an action into its terms, and the amounts that follow from it. from is the order's own pool.
func (o *Order) declare(info *gavelv1.InfoResponse, t *build.Terms, from string, a Action) error {
	pool, caps := sizing.Rules(poolNamed(info, t.Pool)), o.Caps
	switch own := poolNamed(info, from); {
	case pool.Lane == 0 || !build.Rules(info.Rules).Has(build.RuleDeclaredSize):
		return nil
	case own.GetLane() != build.LaneRate.String(): // the amounts of a flat order never rise
		caps = sizing.Caps{Price: new(t.Reserve), Budget: new(t.Budget)}
	case pool.Lane != build.LaneRate && pool.Lane != build.LaneHouse:
		flatTerms(t, pool, sizing.Params(info), caps)
	}
	if o.Total > 0 && (caps.Budget == nil || *caps.Budget > o.Total) {
		caps.Budget = &o.Total
	}
	t.Size = build.Size{}
	if err := sizing.Declare(t, pool, sizing.Of(a.Action, a.rows), a.expected, caps); err != nil {
		return fmt.Errorf("%w: give gavel proxy or gavel keys token a larger --max-price, --budget or --total", err)
	}
	return nil
}

// flatTerms gives terms of a rate pool's order the amounts that they need in a flat pool.
func flatTerms(t *build.Terms, pool *build.Pool, farm *build.Params, caps sizing.Caps) {
	switch t.Reserve = sizing.FlatPrice; {
	case pool.Lane == build.LaneLottery:
		t.Reserve = 0
	case caps.Price != nil:
		t.Reserve = *caps.Price
	}
	if t.Value, t.Budget = auction.Constant(t.Reserve), pool.LeastBudget(farm, t); caps.Budget != nil {
		t.Budget = min(t.Budget, *caps.Budget)
	}
}

// limitsOf returns what the actions of one shift must have in common in a rate pool, where each row is paid for the
// cores and the memory of the largest.
func (s *standing) limitsOf(a Action) (size build.Size) {
	_, pool := s.usual()
	if a.Place.Pool != "" {
		pool = poolNamed(s.lastInfo(), a.Place.Pool)
	}
	if pool.GetLane() == build.LaneRate.String() {
		size = sizing.Of(a.Action, nil)
	}
	return size
}
