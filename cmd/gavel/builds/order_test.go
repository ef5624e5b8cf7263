package builds

import (
	"testing"

	"gavel/api/client"
)

func TestWorstExitStatus(t *testing.T) {
	for _, c := range [][3]int{{client.ExitDone, client.ExitFailed, client.ExitFailed}, {client.ExitFailed, client.ExitUnverified, client.ExitUnverified}, {client.ExitUnexpected, client.ExitFailed, client.ExitFailed}, {client.ExitNoFarm, client.ExitUnverified, client.ExitNoFarm}, {client.ExitDone, client.ExitDone, client.ExitDone}} {
		if got := Worst(c[0], c[1]); got != c[2] {
			t.Errorf("of %d and %d %d is the worst", c[0], c[1], got)
		}
	}
}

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
