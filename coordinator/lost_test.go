package coordinator

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"gavel/coordinator/consensus"
)

// A coordinator that lost its directory stops with an error that says what to do, and the
// others continue.
func TestCoordinatorWithoutItsDirectory(t *testing.T) {
	c := newCluster(t, 3)
	for i := range c.configs {
		c.start(i)
	}
	c.ready(0)
	c.stops[1]()
	check(t, os.RemoveAll(c.configs[1].Dir))
	ended := make(chan error, 1)
	go func() { ended <- Run(t.Context(), c.configs[1], Surroundings{}) }()
	select {
	case err := <-ended:
		if !errors.Is(err, consensus.ErrForgotten) || !strings.Contains(err.Error(), "docs/guides/operating/TROUBLE.md") {
			t.Errorf("it ended with %v", err)
		}
	case <-time.After(30 * time.Second):
		t.Fatal("a coordinator without its directory takes part")
	}
	c.ready(2)
}
