package daemon

import (
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// A worker that had lost its farm said nothing for minutes.
func TestEachOutageIsSaidOnceAndAShortOneNotAtAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said []string
		c := Contact{Host: Host{Say: func(s string) { said = append(said, s) }}, Log: slog.New(slog.DiscardHandler)}
		for _, seconds := range []int{2, 60, 2, 5} {
			for range seconds {
				c.Failed("nobody\x1banswers")
				time.Sleep(time.Second)
			}
			c.Reached()
		}
		want := []string{"nobody answers", "it reaches the farm again, after 1m0s", "nobody answers", "it reaches the farm again, after 5s"}
		if !slices.Equal(said, want) {
			t.Errorf("it has said %q", said)
		}
	})
}
