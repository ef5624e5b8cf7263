package pipeline_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"

	"gavel/api"
	"gavel/api/action"
	"gavel/internal/assurance"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/fakefarm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// rows is the size of the shifts of these tests.
const rows = 16

func TestShortActionsShareAShift(t *testing.T) {
	onFarm(t, nil, func(r *rig) {
		before := r.learn()
		calls := r.beginAll(jobs("a", rows, short))
		r.right(calls...)
		r.built(before, rows)
		b := r.farm.Builds()[before]
		for i, c := range calls {
			id, row, err := pipeline.BuildOf(c.Result.ExecutionMetadata.Worker)
			if err != nil || id != b.ID || row != i || c.Row != i || !r.run(c.job).Cached {
				r.Errorf("action %d names %q, or is not in the cache", i, c.Result.ExecutionMetadata.Worker)
			}
		}
	})
}

func TestAnOrderWithoutShifts(t *testing.T) {
	onFarm(t, func(_ *settings, o *pipeline.Order) { o.Alone = true }, func(r *rig) {
		r.learn()
		r.built(0, slices.Repeat([]int{1}, 41)...)
	})
}

func (r *rig) running() (n int) {
	synctest.Wait()
	for _, b := range r.farm.Builds() {
		if b.View.State == build.Running.String() {
			n++
		}
	}
	return n
}

func TestOneClientFillsEveryFreeSlot(t *testing.T) {
	for _, atFirst := range []int{200, 4} {
		onFarm(t, func(s *settings, _ *pipeline.Order) { s.Slots = atFirst }, func(r *rig) {
			calls := r.beginAll(jobs("a", 200, long))
			time.Sleep(long / 10)
			if got, all := r.running(), len(r.farm.Builds()); got != atFirst || all > 2*atFirst {
				r.Errorf("%d of %d builds run in %d slots", got, all, atFirst)
			}
			r.farm.Set(func(s *settings) { s.Slots = 200 })
			time.Sleep(3 * pipeline.InfoFor)
			if r.running() != 200 {
				r.Errorf("%d actions run after workers have come", r.running())
			}
			r.right(calls...)
		})
	}
}

func TestAnOddRowCostsOnlyItselfASecondTry(t *testing.T) {
	const slow = 2 * action.RowMillis * time.Millisecond
	for name, c := range map[string]struct {
		odd  job
		want []int
	}{
		"slow":             {job{Takes: slow}, []int{rows, 1}},
		"undecided":        {job{Flaky: assurance.Undecided}, []int{rows, 1}},
		"not reproducible": {job{Flaky: assurance.NotReproducible}, []int{rows}},
		"failing":          {job{Exit: 1}, []int{rows}},
		"forged":           {job{Forged: 1}, []int{rows}},
	} {
		t.Run(name, func(t *testing.T) {
			onFarm(t, nil, func(r *rig) {
				before, all := r.learn(), jobs("a", rows, short)
				c.odd.Name = "odd"
				all[5] = c.odd
				calls := r.beginAll(all)
				odd := calls[5].wait()
				if odd.err != nil || odd.Result.ExitCode != int32(c.odd.Exit) || (odd.Assurance.Verdict == assurance.NotReproducible) != (c.odd.Flaky != 0) {
					r.Errorf("the odd row: %+v, %v", odd.Answer, odd.err)
				}
				others := slices.Delete(calls, 5, 6)
				r.right(others...)
				r.built(before, c.want...)
				if is := others[0].Assurance; is.Meets(assurance.Strict()) != nil {
					r.Errorf("another row is %+v", is)
				}
			})
		})
	}
}

// Rules 8 and older judge a shift as a whole, so the odd row must be searched for.
func TestAnOddRowUnderOldRules(t *testing.T) {
	for name, odd := range map[string]job{
		"slow": {Name: "odd", Takes: 2 * action.RowMillis * time.Millisecond}, "flaky": {Name: "odd", Flaky: assurance.NotReproducible}, "forged": {Name: "odd", Forged: 1},
	} {
		onFarm(t, func(s *settings, _ *pipeline.Order) { s.Rules = build.RulesGuarded }, func(r *rig) {
			before := r.learn()
			calls := r.beginAll(append(jobs("a", rows-1, short), odd))
			if got := calls[rows-1].wait(); got.err != nil || r.farm.Output(got.Result) == fakefarm.Forged("odd") {
				r.Errorf("%s: %q, %v", name, r.farm.Output(got.Result), got.err)
			}
			for _, c := range calls[:rows-1] {
				r.right(c)
				if c.Assurance.Meets(assurance.Strict()) != nil {
					r.Errorf("%s: another row is %+v", name, c.Assurance)
				}
			}
			if n := len(r.farm.Builds()) - before; n < 2 || n >= rows {
				r.Errorf("%s: %d builds for %d actions", name, n, rows)
			}
		})
	}
}

func TestAnActionThatDiffersLeavesTheShifts(t *testing.T) {
	onFarm(t, nil, func(r *rig) {
		before := r.learn()
		odd := job{Name: "odd", Takes: short, Flaky: assurance.NotReproducible, NoCache: true}
		for _, round := range []string{"a", "b"} {
			r.right(r.beginAll(append([]job{odd}, jobs(round, rows-1, short)...))[1:]...)
		}
		r.built(before, rows, 1, rows-1)
	})
}

func TestAMissingInputFailsOnlyItsRow(t *testing.T) {
	onFarm(t, nil, func(r *rig) {
		r.learn()
		calls := r.beginAll(jobs("a", rows, short))
		input := calls[3].job.Blobs()[3]
		r.farm.Lose(input)
		if err := calls[3].wait().err; !names(err, input) {
			r.Errorf("%v, which names %q", err, missing(err))
		}
		r.right(slices.Delete(calls, 3, 4)...)
	})
}

func TestCancellingRows(t *testing.T) {
	for name, c := range map[string]struct {
		after   time.Duration
		rows    int
		want    []int
		cancels int
	}{
		"one that waits":         {0, 1, []int{rows - 1}, 0},
		"all that wait":          {0, rows, nil, 0},
		"one at the farm":        {long / 2, 1, []int{rows}, 0},
		"all that are at it":     {long / 2, rows, []int{rows}, 1},
		"all but one of a shift": {long / 2, rows - 1, []int{rows}, 0},
	} {
		onFarm(t, func(s *settings, _ *pipeline.Order) { s.Verify = long }, func(r *rig) {
			before := r.learn()
			calls := r.beginAll(jobs("a", rows, short))
			time.Sleep(c.after)
			for _, gone := range calls[:c.rows] {
				gone.cancel(pipeline.ErrCancelled)
				if gone.wait().err == nil || gone.took != c.after {
					r.Errorf("%s: a row ends after %v with %v", name, gone.took, gone.err)
				}
			}
			r.right(calls[c.rows:]...)
			time.Sleep(later)
			r.built(before, c.want...)
			if len(fakefarm.Told[*build.Cancel](r.farm)) != c.cancels {
				r.Errorf("%s: the farm is not told of %d cancellations", name, c.cancels)
			}
		})
	}
}

const price = escrow.One

// A build holds twice its price until it has settled.
func TestTotalHoldsInShifts(t *testing.T) {
	var spent atomic.Bool
	onFarm(t, func(s *settings, o *pipeline.Order) {
		s.Price, o.Total, o.Spent = price, 19*price, func(escrow.Credits) { spent.Store(true) }
	}, func(r *rig) {
		before := r.learn()
		r.right(r.beginAll(jobs("a", rows, short))...)
		r.built(before, rows)
		early := spent.Load()
		var calls []*call
		for _, j := range jobs("b", 20, long) {
			j.Tool = "ld"
			calls = append(calls, r.begin(j, pipeline.Action{}))
		}
		answered := 0
		for _, c := range calls {
			if c.wait().err == nil {
				answered++
			}
		}
		for _, c := range r.beginAll(jobs("c", rows, short)) {
			r.fails(c, codes.FailedPrecondition, "--total")
		}
		if early || !spent.Load() {
			r.Errorf("the total counts as spent: at first %t, at last %t", early, spent.Load())
		}
		if n := len(r.farm.Builds()); n != 18 || answered != n-before-1 {
			r.Errorf("%d builds are paid, and %d long actions answered; 19 credits are enough for 18", n, answered)
		}
	})
}

// A submission whose outcome is unknown may have cost all its budget.
func TestAnUnknownOutcomeCountsInFull(t *testing.T) {
	onFarm(t, func(s *settings, o *pipeline.Order) { s.Price, s.NoReceipts, o.Total = price, true, 3*price }, func(r *rig) {
		r.run(job{Name: "a"})
		r.fails(r.run(job{Name: "b"}), codes.FailedPrecondition, "--total")
	})
}

func TestUntilHoldsInShifts(t *testing.T) {
	onFarm(t, func(s *settings, o *pipeline.Order) { s.Price, o.Until = price, time.Now().Add(2*later) }, func(r *rig) {
		before := r.learn()
		r.farm.Set(func(s *settings) { s.Refuse = &api.RefusedError{Code: build.CodeBusy} })
		calls := r.beginAll(jobs("a", rows, short))
		for _, c := range calls { // they came in time, and the farm had no room
			r.fails(c, codes.FailedPrecondition, "expired")
		}
		r.built(before)
	})
}

func TestAnAccountWithoutFundsWaitsForItsOtherBuilds(t *testing.T) {
	onFarm(t, func(s *settings, _ *pipeline.Order) { s.Price = price }, func(r *rig) {
		first := r.beginAll(jobs("a", 1, long))[0]
		r.farm.Set(func(s *settings) { s.Refuse = &api.RefusedError{Code: build.CodeFunds, Detail: "no funds"} })
		second := r.begin(job{Name: "b", Tool: "ld"}, pipeline.Action{})
		r.fails(second, codes.FailedPrecondition, "no funds")
		if second.took < first.wait().took {
			r.Errorf("it fails after %v, while the other build holds credits", second.took)
		}
	})
}

// Each of many actions that were refused for lack of funds took the credits that the others held for their own tries
// as a reason to wait, so they failed one by one.
func TestActionsWithoutFundsDoNotWaitForEachOther(t *testing.T) {
	onFarm(t, func(s *settings, o *pipeline.Order) {
		s.Price, s.Slots, s.Consensus, s.Refuse, o.Alone = price, 100, 100*time.Millisecond, &api.RefusedError{Code: build.CodeFunds, Detail: "no funds"}, true
	}, func(r *rig) {
		for _, c := range r.beginAll(jobs("a", 100, long)) {
			r.fails(c, codes.FailedPrecondition, "no funds")
			if c.took > 10*time.Second {
				r.Fatalf("%s fails after %v", c.job.Name, c.took)
			}
		}
	})
}
