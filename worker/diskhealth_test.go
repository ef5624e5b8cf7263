package worker

import (
	"math"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

func TestAWorkerWithAFullDiskOffersAndRenewsNothing(t *testing.T) {
	b := newBench(t, nil)
	b.w.disk.Spare = math.MaxUint64
	b.w.told = b.w.offer
	b.loop()
	b.farm.feed <- &gavelv1.Assignments{Registered: true}
	b.farm.await(t, "an offer of nothing", func() bool {
		for _, m := range b.farm.of(build.TypeUpdate) {
			if len(m.(*build.Update).Platforms) == 0 {
				return true
			}
		}
		for _, m := range b.farm.of(build.TypeRegister) {
			if len(m.(*build.Register).Platforms) == 0 {
				return true
			}
		}
		return false
	})
	_, err := diskBound{b.farm, &b.w.disk}.Do(t.Context(), build.TypeHeartbeat, &build.LeaseRef{})
	if err == nil || !strings.Contains(err.Error(), "is full") {
		t.Errorf("a heartbeat ends with %v", err)
	}
}
