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

// InfoFor is how long the farm's word about its pools and its platforms is used.
const InfoFor = time.Second

// standing says what an order means on the farm as it is now.
type standing struct {
	Order
	to     Farm
	tasks  *tasks
	heard  atomic.Pointer[heard]
	asking atomic.Bool // in the background
}

// heard is what the farm has said about itself, and when.
type heard struct {
	info *gavelv1.InfoResponse
	at   time.Time
}

// info returns an answer of at most InfoFor.
func (s *standing) info(ctx context.Context) (*gavelv1.InfoResponse, error) {
	if h := s.heard.Load(); h != nil && time.Since(h.at) < InfoFor {
		return h.info, nil
	}
	info, err := s.to.Info(ctx)
	if err == nil {
		s.heard.Store(&heard{info, time.Now()})
	}
	return info, err
}

// lastInfo returns the last answer without waiting, because cached results are served while the farm has no leader.
// If that answer is old, the next one is asked for.
func (s *standing) lastInfo() *gavelv1.InfoResponse {
	h := s.heard.Load()
	if time.Since(h.at) >= InfoFor && s.tasks.ctx.Err() == nil && !s.asking.Swap(true) {
		go func() { // it ends with the pipeline
			defer s.asking.Store(false)
			_, _ = s.info(s.tasks.ctx)
		}()
	}
	return h.info
}

// usual returns the terms of an ordinary action, and their pool. Without them nothing is built either.
func (s *standing) usual() (*build.Terms, *gavelv1.Pool) {
	info := s.lastInfo()
	t, err := s.Terms(info, &action.Action{Root: build.PlatformHost, TimeoutMillis: action.ForeignTimeout})
	if err != nil {
		return &build.Terms{Validators: 1, SamplePPM: draw.PPM}, nil
	}
	return t, poolNamed(info, t.Pool)
}

// order returns how well a result must be checked.
func (s *standing) order() assurance.Order {
	t, _ := s.usual()
	o := t.Order()
	o.TestsOnce, o.Fitted = s.TestsOnce, s.Validators != nil
	return o
}

// orderNow is order for a build from before, whose tools may have changed since.
func (s *standing) orderNow(a Action) assurance.Order {
	o := s.order().For(a.isTest(), a.Place.Pool, a.Place.Kind)
	o.Tools = poolNamed(s.lastInfo(), o.Pool).GetTools()
	return o
}

func (s *standing) expired() bool { return !s.Until.IsZero() && time.Now().After(s.Until) }

// givesEarly reports whether the order takes answers before the verdict and its pool gives them.
func (s *standing) givesEarly() bool {
	if !s.Provisional || s.expired() {
		return false
	}
	_, pool := s.usual()
	return s.lastInfo().Early && private(pool)
}

// capacity returns the pool's slots. A farm of an earlier release names only its workers.
func (s *standing) capacity() batch.Capacity {
	t, pool := s.usual()
	return batch.Capacity{Slots: int(max(pool.GetSlots(), pool.GetWorkers())), Runs: 1 + int(uint64(t.Validators)*uint64(t.SamplePPM)/draw.PPM)}
}
