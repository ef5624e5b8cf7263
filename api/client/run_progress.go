package client

import (
	"fmt"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
	"gavel/internal/display/words"
)

// Passed formats an elapsed time, such as "for 1m20s".
func Passed(d time.Duration) string { return "for " + words.Lasting(max(0, d).Truncate(time.Second)) }

// describeProgress returns a phrase that says what a build is doing and for how long, or "" if that is not known. farmMillis
// is the current farm time.
func describeProgress(b *gavelv1.Build, farmMillis int64) string {
	what, since := display.Doing(b)
	if what == "" || since <= 0 || farmMillis < since {
		return ""
	}
	return fmt.Sprintf("%s %s", what, Passed(time.Duration(farmMillis-since)*time.Millisecond))
}
