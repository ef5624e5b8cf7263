package client

import (
	"slices"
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

func TestATryThatCannotReplaceItsBuildBecomesARequestOfItsOwn(t *testing.T) {
	terms := &build.Terms{Replaces: build.ID{1}}
	var named []build.ID
	_, err := new(Farm).submit(t.Context(), terms, nil, func() (*gavelv1.Receipt, error) {
		named = append(named, terms.Replaces)
		if len(named) == 1 {
			return nil, &api.RefusedError{Code: build.CodeWrongState}
		}
		return new(gavelv1.Receipt), nil
	})
	if err != nil || !slices.Equal(named, []build.ID{{1}, {}}) {
		t.Errorf("the submissions have named %x, and ended with %v", named, err)
	}
}
