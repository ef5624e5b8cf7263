package machineneeds

import (
	"errors"
	"fmt"
	"testing"
)

// noted is a test that notes how it was ended first, and goes on.
type noted struct {
	testing.TB
	end string
}

func (n *noted) note(how, format string, args []any) {
	if n.end == "" {
		n.end = how + ": " + fmt.Sprintf(format, args...)
	}
}

func (n *noted) Skipf(format string, args ...any)  { n.note("skipped", format, args) }
func (n *noted) Fatalf(format string, args ...any) { n.note("failed", format, args) }

func TestARefusalSkipsWithItsNeedOrFails(t *testing.T) {
	refused := errors.New("refused")
	for _, c := range []struct {
		all     string
		refused error
		want    string
	}{
		{"", nil, ""},
		{"1", nil, ""},
		{"", refused, "skipped: this test needs wings: refused"},
		{"1", refused, "failed: this test needs wings, and GAVEL_TEST_NEEDS_ALL is set: refused"},
	} {
		t.Setenv(allVariable, c.all)
		n := &noted{TB: t}
		skipUnless(n, "wings", c.refused)
		if n.end != c.want {
			t.Errorf("%+v: the test ended with %q", c, n.end)
		}
	}
}
