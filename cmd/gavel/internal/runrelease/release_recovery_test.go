package runrelease

import (
	"fmt"
	"strings"
	"testing"

	"gavel/internal/release/jobfile"
	"gavel/internal/release/recipe"
)

// After a restore, gavel release said that anybody can check a release which failed for every stranger.
func TestARecoveryThatTheCommitLacksIsNamed(t *testing.T) {
	old, newest := [32]byte{1}, [32]byte{2}
	line := fmt.Sprintf(`recoveries = ["%x", "%x"]`, old, newest)
	for _, c := range []struct {
		recipe          uint8
		farm            [32]byte
		refused, warned bool
	}{{2, [32]byte{}, false, false}, {2, old, false, false}, {2, newest, true, false}, {0, newest, false, true}} {
		rel, said := &release{commit: &recipe.Commit{Release: &jobfile.Release{Recipe: c.recipe, Recoveries: [][32]byte{old}}}}, ""
		err := rel.checkRecovery(c.farm, func(format string, args ...any) { said = fmt.Sprintf(format, args...) })
		if strings.HasSuffix(fmt.Sprint(err), line) != c.refused || (err != nil) != c.refused || strings.HasSuffix(said, line) != c.warned {
			t.Errorf("%+v: got %v, and it said %q", c, err, said)
		}
	}
}
