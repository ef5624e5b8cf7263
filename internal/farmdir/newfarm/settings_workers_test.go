package newfarm

import (
	"strings"
	"testing"
)

// A farm that cannot verify as usual says so, and how many workers it needs.
func TestShortage(t *testing.T) {
	for _, c := range []struct {
		workers int
		private bool
		says    string
	}{
		{6, false, ""}, {8, false, ""}, {3, true, ""},
		{5, false, "needs 6 workers of different operators, and this one has 5"}, {1, false, "lacks 5 sellers"},
		{2, true, "submit with --validators 1, or make a farm with --workers 3"}, {1, true, "a private farm needs 3 workers"},
	} {
		s := settings()
		s.Private = c.private
		if got := s.Shortage(c.workers); (got == "") != (c.says == "") || !strings.Contains(got, c.says) {
			t.Errorf("%d workers, private %t: %q", c.workers, c.private, got)
		}
	}
}
