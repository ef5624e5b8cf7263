package builds

import "testing"

// gavel init offers this machine's tools only if the whole farm runs on this machine.
func TestAFarmWithAnotherMachineIsNotNear(t *testing.T) {
	for _, c := range []struct {
		endpoints []string
		want      bool
	}{
		{[]string{"127.0.0.1:7300", "localhost:7301", "[::1]:7302"}, true},
		{[]string{"127.0.0.1:7300", "[2001:db8::1]:7300"}, false},
		{[]string{"203.0.113.7:7300"}, false},
		{[]string{"farm.example:7300"}, false},
	} {
		if got := near(c.endpoints); got != c.want {
			t.Errorf("%q: %t", c.endpoints, got)
		}
	}
}
