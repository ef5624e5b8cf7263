//go:build linux

package sim

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"gavel/internal/testkit/longtest"
)

var (
	passing = flag.Int("workers", 0, "workers that come and go in this process; 0 has another process try a few")
	atOnce  = flag.Int("at-once", 10, "of them at one time")
)

// TestChurn needs a process of its own, as each of several farms of TestFarms does.
func TestChurn(t *testing.T) {
	longtest.Long(t)
	seed := longtest.Seed(t)
	if *passing == 0 {
		c := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^TestChurn$", "-test.v", "-workers", "30")
		c.Env = append(os.Environ(), fmt.Sprintf("GAVEL_TEST_SEED=%d", seed))
		if out, err := c.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}
	inBubble(t, func(t *testing.T, dir string) {
		r, err := Churn(ChurnOptions{Seed: seed, Dir: dir, Workers: *passing, AtOnce: *atOnce})
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range r.Findings {
			t.Error(f)
		}
		t.Logf("%d workers, %d at once, %d of them killed; builds %v; the longest wait for a gone worker %v; before %+v, after %+v; %d entries in %v of simulated time",
			*passing, *atOnce, r.Killed, r.Verdicts, r.Longest, r.Before, r.After, r.Entries, r.Took)
	})
}
