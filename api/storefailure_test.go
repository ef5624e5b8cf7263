package api

import (
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
)

var errFullStore = &cas.StoreError{Store: "NAME", Full: true}

func TestStreamsLeaveACoordinatorWhoseStoreFails(t *testing.T) {
	farms := startFarm(t, 2)
	var full atomic.Pointer[fakeFarm] // the first that is asked
	for _, f := range farms {
		f.logs = func(int, grpc.ServerStreamingServer[gavelv1.LogChunk]) error {
			full.CompareAndSwap(nil, f)
			if full.Load() == f {
				return errFullStore
			}
			return nil
		}
	}
	for _, err := range dialFarm(t, farms[0].address, farms[1].address).ReadLog(t.Context(), cluster, false) {
		t.Error(err)
	}
}

// A worker goes on waiting only if it can still tell why the call has failed.
func TestFailingStoreIsKnownWhenPatienceEnds(t *testing.T) {
	err := new(failover).giveUp(errFullStore.GRPCStatus().Err())
	if !cas.StoreFailed(err) || !strings.Contains(err.Error(), "cannot act now: the store NAME is full") {
		t.Error(err)
	}
}
