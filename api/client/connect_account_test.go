package client

import (
	"context"
	"errors"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
)

// rotated returns the identity of an account whose key was replaced.
func rotated(id account) identity {
	return identity{keyID: [32]byte{0xff}, ask: func(context.Context) ([32]byte, error) { return id, nil }}
}

func TestTheFarmIsAskedOnlyIfNoBuildNamesTheKey(t *testing.T) {
	key, other := account{1}, account{2}
	away := errors.New("the farm is away")
	self := identity{keyID: key, ask: func(context.Context) ([32]byte, error) { return [32]byte{}, away }}
	foreign := &gavelv1.Build{Requester: other[:]}
	for _, b := range []*gavelv1.Build{{Requester: key[:]}, {Requester: other[:], Attempts: []*gavelv1.Attempt{{WorkerId: key[:]}}}} {
		if got, err := self.accountFor(t.Context(), foreign, b); got != key || err != nil {
			t.Errorf("%v: %x, %v", b, got, err)
		}
	}
	if _, err := self.accountFor(t.Context(), foreign); !errors.Is(err, away) {
		t.Errorf("without an answer of the farm: %v", err)
	}
	if got, err := rotated(other).accountFor(t.Context(), foreign); err != nil || !got.owns(foreign) {
		t.Errorf("after a rotation: %x, %v", got, err)
	}
}
