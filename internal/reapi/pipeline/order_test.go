package pipeline

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	gavelv1 "gavel/api/gavel/v1"

	"gavel/internal/testkit/faults"
)

// farInfo is a farm whose Info takes a round trip.
type farInfo struct{ Farm }

func (farInfo) Info(context.Context) (*gavelv1.InfoResponse, error) {
	time.Sleep(InfoFor / 20) // the bubble's clock
	return &gavelv1.InfoResponse{}, nil
}

func TestABusyPipelineNeverWaitsForInfo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &liveOrder{to: farInfo{}, tasks: &tasks{ctx: t.Context()}}
		s.heard.Store(&heard{&gavelv1.InfoResponse{}, time.Now()})
		for i := range 20 {
			s.lastInfo()
			asked := time.Now()
			if _, err := s.info(t.Context()); err != nil || time.Since(asked) > 0 {
				t.Errorf("action %d waited %v: %v", i, time.Since(asked), err)
			}
			time.Sleep(InfoFor / 5)
		}
	})
}

func TestAnOrderExpiresDuringASleep(t *testing.T) {
	var s liveOrder
	s.Until = faults.AddSleep(t, time.Now().Add(time.Hour), -2*time.Hour)
	if !s.expired() {
		t.Error("an order for an hour is valid after a sleep of two")
	}
}
