package pipeline_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/reapi/pipeline"
)

func priced(s *settings, _ *pipeline.Order) { s.Price, s.Verify = price, long }

// mixed is a lone action and the rows of a shift.
func mixed() []job {
	return append([]job{{Name: "lone", Tool: "ld", Takes: time.Second}}, jobs("a", rows, short)...)
}

func TestANewPipelinePaysNothingTwice(t *testing.T) {
	for name, away := range map[string]time.Duration{"running": 0, "just settled": long} {
		t.Run(name, func(t *testing.T) {
			onFarm(t, priced, func(r *rig) {
				before := r.learn()
				r.beginAll(mixed())
				time.Sleep(long / 2)
				r.stop()
				time.Sleep(away)
				r.start()
				r.right(r.beginAll(mixed())...)
				r.built(before, 1, rows)
				if !r.run(mixed()[1]).Cached {
					r.Error("the result is not in the cache")
				}
			})
		})
	}
}

func TestNothingIsPaidTwiceAfterTheFarmWasOutOfReach(t *testing.T) {
	for want, outage := range map[error]func(*settings){
		api.ErrOutcomeUnknown: func(s *settings) { s.NoReceipts = true },
		api.ErrNoCluster:      func(*settings) {},
	} {
		onFarm(t, priced, func(r *rig) {
			before := r.learn()
			r.farm.Set(outage)
			calls := r.beginAll(mixed())
			time.Sleep(long / 2)
			r.farm.Set(func(s *settings) { s.Away = true })
			for _, c := range calls {
				if !errors.Is(c.wait().err, want) {
					r.Errorf("%s: %v, want %v", c.job.Name, c.err, want)
				}
			}
			r.farm.Set(func(s *settings) { s.Away, s.NoReceipts = false, false })
			r.right(r.beginAll(mixed())...)
			r.built(before, 1, rows)
		})
	}
}

func TestWhichEarlierBuildsCount(t *testing.T) {
	const old = 2 * pipeline.TailMillis * time.Millisecond
	for name, c := range map[string]struct {
		exit   uint32
		away   time.Duration
		again  pipeline.Action
		builds int
	}{
		"a running one, for a client that wants it new": {0, 0, pipeline.Action{Fresh: true}, 1},
		"no settled one for such a client":              {0, 2 * long, pipeline.Action{Fresh: true}, 2},
		"a failure, for its own client":                 {1, 2 * long, pipeline.Action{Resumed: true}, 1},
		"no failure for another":                        {1, 2 * long, pipeline.Action{}, 2},
		"none long before the account's last":           {0, old, pipeline.Action{}, 2},
	} {
		onFarm(t, priced, func(r *rig) {
			j := job{Name: "a", Exit: c.exit}
			r.beginAll([]job{j})
			r.restart()
			time.Sleep(c.away)
			r.beginAll([]job{{Name: "other", Tool: "ld"}})
			r.restart()
			r.right(r.begin(j, c.again))
			if len(r.farm.Builds())-1 != c.builds {
				r.Errorf("%s: the action has %d builds, want %d", name, len(r.farm.Builds())-1, c.builds)
			}
		})
	}
}

// Two requests for a test that skip the cache, or for an action with do_not_cache, want two runs.
func TestWhichRunningBuildsAnswerAClientThatWantsItsOwnRun(t *testing.T) {
	for name, c := range map[string]struct {
		job    job
		away   time.Duration
		again  []pipeline.Action
		builds int
	}{
		"a test, for its own client":          {job{Test: true}, 0, []pipeline.Action{{Resumed: true}}, 1},
		"no test for another":                 {job{Test: true}, 0, []pipeline.Action{{Fresh: true}}, 2},
		"do_not_cache, for its own client":    {job{NoCache: true}, 0, []pipeline.Action{{Resumed: true}}, 1},
		"do_not_cache, for one client only":   {job{NoCache: true}, 0, []pipeline.Action{{Resumed: true}, {Resumed: true}}, 2},
		"do_not_cache, for no other":          {job{NoCache: true}, 0, []pipeline.Action{{}}, 2},
		"do_not_cache, not when it has ended": {job{NoCache: true}, 2 * long, []pipeline.Action{{Resumed: true}}, 2},
	} {
		onFarm(t, priced, func(r *rig) {
			c.job.Name = "a"
			r.beginAll([]job{c.job})
			r.restart()
			time.Sleep(c.away)
			var calls []*call
			for _, a := range c.again {
				calls = append(calls, r.begin(c.job, a))
			}
			r.right(calls...)
			if len(r.farm.Builds()) != c.builds {
				r.Errorf("%s: the action has %d builds, want %d", name, len(r.farm.Builds()), c.builds)
			}
		})
	}
}

// The client of another coordinator comes here when that one dies.
func TestAnExecutionOfAnotherProcessIsFound(t *testing.T) {
	onFarm(t, priced, func(r *rig) {
		before := r.learn()
		other := &rig{T: r.T, farm: r.farm, config: r.config}
		other.start()
		j := other.beginAll(jobs("a", 1, long))[0].job
		other.stop()
		r.right(r.begin(j, pipeline.Action{Resumed: true}))
		r.built(before, 1)
	})
}

// A client that left an earlier build and came back paid for a second one.
func TestAnEarlierBuildWaitsForItsClient(t *testing.T) {
	onFarm(t, priced, func(r *rig) {
		j := r.beginAll(jobs("a", 1, long))[0].job
		r.restart()
		c := r.beginAll([]job{j})[0]
		c.cancel(pipeline.ErrCancelled)
		c.wait()
		r.right(r.run(j))
		r.built(0, 1)
	})
}

// While one action asked a silent farm for earlier builds, the others could not be cancelled.
func TestCancellingWhileTheFarmIsAskedForEarlierBuilds(t *testing.T) {
	onFarm(t, nil, func(r *rig) {
		r.config.Recent = func(ctx context.Context) ([]*gavelv1.Build, error) { <-ctx.Done(); return nil, ctx.Err() }
		r.restart()
		second := r.beginAll(jobs("a", 2, short))[1]
		second.cancel(pipeline.ErrCancelled)
		synctest.Wait()
		if !errors.Is(second.wait().err, context.Canceled) {
			r.Error(second.err)
		}
	})
}
