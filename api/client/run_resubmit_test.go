package client

import (
	"testing"
	"testing/synctest"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// A script that founded a farm and submitted at once failed by chance, because the farm had no key yet.
func TestSubmitWaitsBrieflyForANewFarmsKey(t *testing.T) {
	for refusals, taken := range map[int]bool{3: true, 1000: false} {
		synctest.Test(t, func(t *testing.T) {
			_, err := new(Farm).submit(t.Context(), new(build.Terms), nil, func() (*gavelv1.Receipt, error) {
				if refusals--; refusals >= 0 {
					return nil, &api.RefusedError{Code: build.CodeNotReady}
				}
				return new(gavelv1.Receipt), nil
			})
			if (err == nil) != taken {
				t.Errorf("taken must be %v: %v", taken, err)
			}
		})
	}
}
