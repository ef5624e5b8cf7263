package cli

import (
	"strings"
	"testing"
)

// The error for a number that is too large names the highest one.
func TestTooLargeNumbersNameTheMost(t *testing.T) {
	last := uint8(2)
	n := NumberOf(&last, 1, 4)
	for _, bad := range []string{"300", "5", "0", "-1", "x", "", "99999999999999999999999"} {
		if err := n.Set(bad); err == nil || !strings.Contains(err.Error(), "from 1 to 4") || last != 2 {
			t.Errorf("%q: %v, and it is %d", bad, err, last)
		}
	}
	if err := n.Set("4"); err != nil || last != 4 || n.String() != "4" {
		t.Errorf("4: %v, and it is %d", err, last)
	}
}
