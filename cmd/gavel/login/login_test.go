package login

import (
	"slices"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
)

func TestALoginKeepsTheAddressesThatAnotherMachineReaches(t *testing.T) {
	var coordinators []*gavelv1.Coordinator
	for _, address := range []string{"192.0.2.1:7300", "127.0.0.1:7301", "[::1]:7302", "localhost:7303", "0.0.0.0:7304", "", "b.example:7300", "[2001:db8::1]:7300"} {
		coordinators = append(coordinators, &gavelv1.Coordinator{Address: address})
	}
	want := []string{"farm.example:7300", "192.0.2.1:7300", "b.example:7300", "[2001:db8::1]:7300"}
	if got := withCoordinators([]string{"farm.example:7300", "192.0.2.1:7300"}, coordinators); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
