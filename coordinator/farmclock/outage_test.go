package farmclock

import (
	"testing"
	"testing/synctest"
	"time"
)

// A coalition that falls silent with each new assignment gets a pause for each. internal/testkit/sim tests the pauses
// themselves.
func TestACoalitionStopsTheFarmForABoundedShareOfTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var budget waitBudget
		var stood time.Duration
		for began := time.Now(); time.Since(began) < 24*time.Hour; time.Sleep(10 * time.Second) {
			wait := budget.next()
			time.Sleep(wait)
			budget.charge(wait)
			stood += wait
		}
		if limit := 4*time.Hour + maxWaited; stood > limit {
			t.Errorf("farm time stood still for %v of a day, want at most %v", stood, limit)
		}
		time.Sleep(time.Hour)
		if wait := budget.next(); wait != maxPause {
			t.Errorf("an hour later an outage gets %v, want %v", wait, maxPause)
		}
	})
}
