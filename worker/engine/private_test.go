package engine

import (
	"testing"

	"gavel/internal/protocol/trialfarm"
)

// An ordinary container has only the weak sandbox, and its project often lies in /usr/src/app.
func TestCheckPrivateKnowsWhatEachSandboxShows(t *testing.T) {
	for _, c := range []struct {
		kind, dir string
		refused   bool
	}{
		{Native, "/usr/src/app/farm", true}, {"", "/usr/src/app/farm", true}, {Docker, "/usr/src/app/farm", true},
		{trialfarm.Sandbox, "/usr/src/app/farm", false}, {trialfarm.Sandbox, "/usr/share/farm", true}, {Native, "/var/lib/gavel", false},
	} {
		if err := CheckPrivate(c.kind, []string{c.dir}); (err != nil) != c.refused {
			t.Errorf("%q in %s: %v", c.kind, c.dir, err)
		}
	}
}
