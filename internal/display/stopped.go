package display

import (
	"fmt"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// WhyStopped says which limit ended a build that its pool has stopped. The text follows the word "because".
func WhyStopped(b *gavelv1.Build) string {
	rules := build.DefaultRateRules() // those of every spot pool
	unpriced := build.Terms{TimeoutMillis: build.MaxTimeoutMillis, Size: build.Size{Millis: b.Size.GetMillis()}}
	if b.Lane == build.LaneSpot.String() && b.LimitMillis < rules.LimitMillis(&unpriced) {
		return fmt.Sprintf("the maximum price of %s credits pays for no longer run", escrow.Credits(b.MaximumPrice))
	}
	return "the command was expected to take only " + words.LastingMillis(b.Size.GetMillis())
}
