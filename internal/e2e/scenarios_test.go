package e2e

import (
	"testing"

	"gavel/internal/testkit/longtest"
)

// scenario is a part of a farm's life. It takes a minute or so, mostly of waiting.
type scenario struct {
	name string
	run  func(*testing.T)
}

// some plays n of them, chosen by the seed; all where tests run whole.
func some(t *testing.T, n int, all []scenario) {
	t.Parallel()
	for _, s := range longtest.Some(t, n, all) {
		t.Run(s.name, s.run)
	}
}

// Each of these farms has a dishonest or broken worker, and the honest workers are paid all
// the same.
func TestCulprits(t *testing.T) {
	longtest.Long(t)
	some(t, 3, []scenario{
		{"dishonest validators", playDishonestValidators},
		{"a copier gains nothing", playCopierGainsNothing},
		{"a parrot confirms nothing", playParrotConfirmsNothing},
		{"withheld outputs come from another", playWithheldOutputsComeFromAnother},
		{"a crashed winner is succeeded", playCrashedWinnerIsSucceeded},
	})
}

// These are the markets besides builds at the second price.
func TestMarkets(t *testing.T) {
	longtest.Long(t)
	some(t, 3, []scenario{
		{"candle auction", playCandleAuction},
		{"lottery", playLottery},
		{"priority is paid and smoothed", playPriorityIsPaidAndSmoothed},
		{"finished results compete with slots", playFinishedResultsCompeteWithSlots},
		{"restarts in the middle", playRestartInTheMiddleOfMarkets},
	})
}

// Results that others have published, or a farm long ago, are made again.
func TestRebuilds(t *testing.T) {
	longtest.Long(t)
	some(t, 1, []scenario{
		{"without the farm", playRebuildWithoutFarm},
		{"a package of Debian's archive", playRebuildDebEqualsTheArchives},
		{"two programs of a toolchain", playRebuildTwoProgramsOfAToolchain},
	})
}

// Images as a farm's users meet them.
func TestImages(t *testing.T) {
	longtest.Long(t)
	some(t, 2, []scenario{
		{"on every kind of sandbox", playImageOnEveryKindOfSandbox},
		{"come and go", playImagesComeAndGo},
		{"a farm of containers", playDockerFarm},
	})
}
