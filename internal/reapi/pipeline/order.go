package pipeline

import (
	"context"
	"sync/atomic"
	"time"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/internal/reapi/batch"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
)

// InfoFor is how long the farm's Info, with its pools and platforms, is cached.
const InfoFor = time.Second

// liveOrder combines an Order with the farm's cached Info, to derive the terms and limits that apply now.
type liveOrder struct {
	Order
	to     Farm
	tasks  *tasks
	heard  atomic.Pointer[heard]
	asking atomic.Bool // a background refresh is running
}

type heard struct {
	info *gavelv1.InfoResponse
	at   time.Time
}

func (s *liveOrder) info(ctx context.Context) (*gavelv1.InfoResponse, error) {
	if h := s.heard.Load(); h != nil && time.Since(h.at) < InfoFor {
		return h.info, nil
	}
	return s.refresh(ctx)
}

func (s *liveOrder) refresh(ctx context.Context) (*gavelv1.InfoResponse, error) {
	info, err := s.to.Info(ctx)
	if err == nil {
		s.heard.Store(&heard{info, time.Now()})
	}
	return info, err
}

// lastInfo returns the cached Info. It never waits for the farm, because the action cache must keep working while the farm
// has no leader. It refreshes an Info older than InfoFor/2 in the background, so that s.info seldom blocks.
func (s *liveOrder) lastInfo() *gavelv1.InfoResponse {
	h := s.heard.Load()
	if time.Since(h.at) >= InfoFor/2 && s.tasks.ctx.Err() == nil && !s.asking.Swap(true) {
		go func() { // the call is cancelled when the pipeline stops
			defer s.asking.Store(false)
			_, _ = s.refresh(s.tasks.ctx)
		}()
	}
	return h.info
}

// defaultTerms returns the terms and the pool for an action that asks for no special platform. If s.Terms fails, it returns
// placeholder terms and a nil pool. No action can be built in that case.
func (s *liveOrder) defaultTerms() (*build.Terms, *gavelv1.Pool) {
	info := s.lastInfo()
	t, err := s.Terms(info, &action.Action{Root: build.PlatformHost, TimeoutMillis: action.ForeignTimeout})
	if err != nil {
		return &build.Terms{Validators: 1, SamplePPM: draw.PPM}, nil
	}
	return t, poolNamed(info, t.Pool)
}

// requiredChecks returns the checks that a result must have passed, such as the number of confirmations.
func (s *liveOrder) requiredChecks() assurance.Order {
	t, _ := s.defaultTerms()
	o := t.Order()
	o.TestsOnce, o.Fitted = s.TestsOnce, s.Validators != nil
	return o
}

// orderNow returns the checks that an earlier build of the action must pass to be reused. These are the checks from
// s.requiredChecks, and one more: a build without an image must have used the tools that the pool's workers have now.
// The tools may have changed since that build ran.
func (s *liveOrder) orderNow(a Action) assurance.Order {
	o := s.requiredChecks().For(a.isTest(), a.Place.Pool, a.Place.Kind)
	o.Tools = poolNamed(s.lastInfo(), o.Pool).GetTools()
	return o
}

func (s *liveOrder) expired() bool {
	return !s.Until.IsZero() && time.Now().After(s.Until.Round(0)) // use the wall clock, which also advances during suspend
}

// givesEarly reports whether a client may get a builder's result before validators have checked it. The order must
// accept such results and must not have expired. The farm must offer them, and the order's pool must be private.
func (s *liveOrder) givesEarly() bool {
	if !s.Provisional || s.expired() {
		return false
	}
	_, pool := s.defaultTerms()
	return s.lastInfo().Early && private(pool)
}

// capacity returns the pool's number of slots, and the runs that each build needs: the builder's and its validators'. Farms on
// earlier releases do not report slots, so the number of workers is used instead.
func (s *liveOrder) capacity() batch.Capacity {
	t, pool := s.defaultTerms()
	return batch.Capacity{Slots: int(max(pool.GetSlots(), pool.GetWorkers())), Runs: 1 + int(uint64(t.Validators)*uint64(t.SamplePPM)/draw.PPM)}
}
