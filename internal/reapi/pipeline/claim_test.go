package pipeline_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/reapi/dedup"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/fakefarm"
	"gavel/raftfsm/build"
)

// colleague starts another pipeline on the farm, which resumes no build. It stops with the test, if not before.
func (r *rig) colleague(change func(*pipeline.Config)) *rig {
	other := &rig{T: r.T, farm: r.farm, config: r.config}
	other.config.Recent = func(context.Context) ([]*gavelv1.Build, error) { return nil, nil }
	if change != nil {
		change(&other.config)
	}
	other.start()
	r.Cleanup(other.stop)
	return other
}

// followed checks that calls get their results from the cache, after they have waited for another's build.
func (r *rig) followed(calls ...*call) {
	r.Helper()
	for _, c := range calls {
		r.right(c)
		if !c.Cached || !c.Followed {
			r.Errorf("%s has not followed", c.job.Name)
		}
	}
}

func (r *rig) cancelled(want int) {
	r.Helper()
	if got := len(fakefarm.Told[*build.Cancel](r.farm)); got != want {
		r.Errorf("%d builds are cancelled, want %d", got, want)
	}
}

func TestTwoPipelinesFollowEachOthersActions(t *testing.T) {
	onFarm(t, nil, func(r *rig) {
		other, all := r.colleague(nil), jobs("a", 2, 10*long)
		first := append(r.beginAll(all[:1]), other.beginAll(all[1:])...)
		r.followed(append(r.beginAll(all[1:]), other.beginAll(all[:1])...)...)
		r.right(first...)
		r.built(0, 1, 1)
	})
}

func TestWhichActionsDoNotFollow(t *testing.T) {
	stricter := func(c *pipeline.Config) {
		lax := c.Order.Terms
		c.Order.Terms = func(info *gavelv1.InfoResponse, a *action.Action) (*build.Terms, error) {
			t, err := lax(info, a)
			t.Validators++
			return t, err
		}
	}
	for name, c := range map[string]struct {
		farm   func(*settings, *pipeline.Order)
		job    job
		second pipeline.Action
		order  func(*pipeline.Config)
	}{
		"in a priced pool":      {farm: priced},
		"with do_not_cache":     {job: job{NoCache: true}},
		"that skips the cache":  {job: job{Test: true}, second: pipeline.Action{Fresh: true}},
		"with a stricter order": {order: stricter},
		"of another instance":   {second: pipeline.Action{Instance: "other"}},
		"a test that must be run again": {
			farm: func(_ *settings, o *pipeline.Order) { o.TestsOnce = true }, job: job{Test: true}, order: func(c *pipeline.Config) { c.Order.TestsOnce = false },
		},
	} {
		onFarm(t, c.farm, func(r *rig) {
			c.job.Name, c.job.Takes = "a", long
			first := r.beginAll([]job{c.job})[0]
			second := r.colleague(c.order).begin(c.job, c.second).wait()
			first.wait()
			if second.err != nil || second.Cached || second.took > first.took+time.Second {
				r.Errorf("%s: it takes %v, ends with %v, and is cached: %t", name, second.took, second.err, second.Cached)
			}
		})
	}
}

func TestFollowersOfAFailureBuildSideBySide(t *testing.T) {
	onFarm(t, nil, func(r *rig) {
		j := job{Name: "a", Takes: long, Exit: 1}
		calls := r.beginAll([]job{j})
		for range 3 {
			calls = append(calls, r.colleague(nil).beginAll([]job{j})...)
		}
		r.right(calls...)
		for _, c := range calls {
			if c.Cached || c.took > 3*long {
				r.Errorf("a failure takes %v, and is cached: %t", c.took, c.Cached)
			}
		}
		r.built(0, 1, 1, 1, 1)
	})
}

func TestABuildGoesOnUntilItsLastFollowerHasGone(t *testing.T) {
	for _, stays := range []bool{true, false} {
		onFarm(t, nil, func(r *rig) {
			j := jobs("a", 1, long)
			first, second := r.beginAll(j)[0], r.colleague(nil).beginAll(j)[0]
			first.cancel(pipeline.ErrCancelled)
			if !errors.Is(first.wait().err, context.Canceled) || first.took > 0 {
				r.Errorf("the first asker ends after %v with %v", first.took, first.err)
			}
			time.Sleep(long / 2)
			r.cancelled(0)
			if stays {
				r.followed(second)
				r.cancelled(0)
			} else {
				second.cancel(pipeline.ErrCancelled)
				time.Sleep(2 * dedup.RenewEvery)
				r.cancelled(1)
			}
			r.built(0, 1)
		})
	}
}

// A load balancer has restarted, and the client waits at another coordinator. The first one takes it for gone.
func TestAResumedBuildIsNotCancelled(t *testing.T) {
	onFarm(t, priced, func(r *rig) {
		first := r.beginAll(jobs("a", 1, long))[0]
		second := r.colleague(func(c *pipeline.Config) { c.Recent = r.farm.Recent }).begin(first.job, pipeline.Action{Resumed: true})
		time.Sleep(long / 4)
		first.cancel(pipeline.ErrCancelled)
		r.right(second)
		r.built(0, 1)
	})
}

func TestOneFollowerTakesOverFromAnAskerWhoHasDied(t *testing.T) {
	onFarm(t, nil, func(r *rig) {
		j, dying := jobs("a", 1, long), r.colleague(nil)
		dying.beginAll(j)
		calls := append(r.colleague(nil).beginAll(j), r.colleague(nil).beginAll(j)...)
		dying.stop()
		r.right(calls...)
		if took := max(calls[0].took, calls[1].took); took > long+2*dedup.Lasts {
			r.Errorf("the followers take %v", took)
		}
		r.built(0, 1, 1)
	})
}

func TestFollowersOutlastAnElection(t *testing.T) {
	onFarm(t, nil, func(r *rig) {
		j := jobs("a", 1, long)
		r.beginAll(j)
		second := r.colleague(nil).beginAll(j)[0]
		time.Sleep(long / 2)
		r.farm.Elect()
		r.followed(second)
		r.built(0, 1)
	})
}

func TestNobodyWaitsLongForABuildThatNeverStarts(t *testing.T) {
	for busy, maximum := range map[bool]time.Duration{false: pipeline.StalledAfter, true: pipeline.QueuedAtMost} {
		onFarm(t, nil, func(r *rig) {
			stuck := r.colleague(func(c *pipeline.Config) {
				c.Recent = func(ctx context.Context) ([]*gavelv1.Build, error) { <-ctx.Done(); return nil, ctx.Err() }
			})
			follower := r.colleague(nil)
			if busy { // it follows another build, which a worker has
				r.beginAll(jobs("slow", 1, later/10))
				follower.beginAll(jobs("slow", 1, later/10))
			}
			c := follower.run(stuck.beginAll(jobs("a", 1, short))[0].job)
			r.right(c)
			if c.took < maximum || c.took > maximum+dedup.Lasts {
				r.Errorf("the follower takes %v, want %v", c.took, maximum)
			}
		})
	}
}

func TestAFollowerGetsTheVerdictAndNoEarlyAnswer(t *testing.T) {
	onFarm(t, func(s *settings, o *pipeline.Order) { s.Early, s.Verify, o.Provisional = true, later, true }, func(r *rig) {
		j := job{Name: "a", Takes: time.Second, Forged: 1}
		if first := r.run(j); first.Final == nil {
			r.Fatal("the first answer is not early")
		}
		second := r.colleague(nil).run(j)
		r.followed(second)
		if second.took > long {
			r.Errorf("the follower waits %v for idle workers", second.took)
		}
	})
}
