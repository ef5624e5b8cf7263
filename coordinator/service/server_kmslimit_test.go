package service

import (
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
)

// Callers without a key cannot have a coordinator call its KMS as often as they like.
func TestFewChallengesAreSignedInAKMS(t *testing.T) {
	s := New(newFarm(t).server.Config)
	now := time.Now()
	s.now = func() time.Time { return now }
	signed := func(tries int) (n int) {
		for range tries {
			info, err := s.Info(t.Context(), &gavelv1.InfoRequest{Challenge: make([]byte, 32)})
			switch {
			case err == nil && len(info.Signature) > 0:
				n++
			case status.Code(err) != codes.Unavailable: // with which a client tries again
				t.Fatal(info, err)
			}
		}
		return n
	}
	const many = 2 * greetingsInTurn
	if n := signed(many); n != many {
		t.Errorf("%d of %d signed with a key in a file", n, many)
	}
	s.greetings = new(greetings)
	if n := signed(many); n != greetingsInTurn {
		t.Errorf("%d signed, want %d", n, greetingsInTurn)
	}
	now = now.Add(3 * greetingEvery)
	if n := signed(many); n != 3 {
		t.Errorf("%d signed in the time for 3", n)
	}
	if _, err := s.Info(t.Context(), &gavelv1.InfoRequest{}); err != nil {
		t.Errorf("without a challenge: %v", err)
	}
	now = now.Add(time.Hour)
	for range greetingsAtOnce {
		if _, err := s.greetings.enter(now); err != nil {
			t.Fatal(err)
		}
	}
	if n := signed(1); n != 0 {
		t.Errorf("another one while %d are being signed", greetingsAtOnce)
	}
}
