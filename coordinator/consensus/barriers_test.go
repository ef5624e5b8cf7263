package consensus

import (
	"testing"
	"testing/synctest"
	"time"
)

// A stranger who asked for unknown builds in a loop added an entry to the log with each question.
func TestBarriersAreBoundedAndDelayNoCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := barriers{hurry: make(chan struct{}, 1)}
		took := func(c *call, times int) time.Duration {
			began := time.Now()
			for range times {
				b.awaitTurn(t.Context(), c)
			}
			return time.Since(began)
		}
		barrier, command := &call{}, &call{commands: commands(1)}
		if got := took(barrier, barrierBurst+1); got != 0 {
			t.Errorf("the first barriers took %v", got)
		}
		if got := took(barrier, 100); got != 100*barrierEvery {
			t.Errorf("100 more took %v", got)
		}
		if got := took(command, 100) + took(&call{direct: true}, 100); got != 0 {
			t.Errorf("commands and forwarded barriers waited %v", got)
		}
		b.queued(barrier)
		time.AfterFunc(time.Millisecond, func() { b.queued(command) })
		if got := took(barrier, 1); got != time.Millisecond {
			t.Errorf("a barrier with a command behind it waited %v", got)
		}
		time.Sleep(time.Hour)
		if got := took(barrier, barrierBurst+2); got != barrierEvery {
			t.Errorf("after a pause the barriers took %v", got)
		}
	})
}
