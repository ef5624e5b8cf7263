package members

import (
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestPatiently(t *testing.T) {
	lost, refused := status.Error(codes.Unavailable, "EOF"), status.Error(codes.PermissionDenied, "no")
	for _, c := range []struct {
		name        string
		first       time.Duration // of the first call; the others end at once
		fails, then error
		calls       int
	}{
		{"an answer", 0, nil, nil, 1},
		{"a refusal", 0, refused, nil, 1},
		{"a short call loses its connection", 0, lost, nil, 2},
		{"a long call loses its connection", time.Minute, lost, nil, 2},
		{"the peer stays away", time.Minute, lost, lost, 2 + int(timeout/askPause)},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var calls int
				var last error
				err := Patiently(t.Context(), func() error {
					if calls, last = calls+1, c.then; calls == 1 {
						time.Sleep(c.first)
						last = c.fails
					}
					return last
				})
				if calls != c.calls || err != last {
					t.Errorf("%d calls end with %v, want %d and %v", calls, err, c.calls, last)
				}
			})
		})
	}
}
