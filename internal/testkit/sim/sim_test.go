//go:build linux

package sim

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"gavel/internal/testkit/longtest"
)

var (
	farms  = flag.Int("farms", 1, "farms to simulate")
	builds = flag.Int("builds", 25, "builds in each")
	breaks = flag.Int("faults", 10, "faults in each")
)

// TestFarms simulates a small farm, and `make sim` some larger ones. Each of several has a
// process of its own, because libraries keep things for later that belong to one simulated time.
func TestFarms(t *testing.T) {
	longtest.Slow(t)
	if *farms == 1 {
		simulate(t, longtest.Seed(t))
		return
	}
	first := longtest.Seed(t)
	turns := make(chan struct{}, runtime.NumCPU())
	for i := range *farms {
		t.Run(fmt.Sprint(i+1), func(t *testing.T) {
			t.Parallel()
			turns <- struct{}{}
			defer func() { <-turns }()
			c := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^TestFarms$", "-test.v", "-test.timeout", "0", "-builds", fmt.Sprint(*builds), "-faults", fmt.Sprint(*breaks))
			c.Env = append(os.Environ(), fmt.Sprintf("GAVEL_TEST_SEED=%d", first+uint64(i)))
			out, err := c.CombinedOutput()
			if err != nil {
				t.Errorf("%v\n%s", err, out)
				return
			}
			for line := range strings.Lines(string(out)) {
				if strings.Contains(line, "simulated time") {
					t.Log(strings.TrimSpace(line))
				}
			}
		})
	}
}

func simulate(t *testing.T, seed uint64) {
	var faults []string
	inBubble(t, func(t *testing.T, dir string) {
		r, err := Run(Options{Seed: seed, Dir: dir, Builds: *builds, Faults: *breaks, Log: func(format string, args ...any) {
			faults = append(faults, fmt.Sprintf(format, args...))
		}})
		if err != nil {
			t.Error(err)
		}
		if r == nil {
			return
		}
		for _, f := range r.Findings {
			t.Error(f)
		}
		if t.Failed() {
			t.Logf("the faults so far:\n%s", strings.Join(faults, "\n"))
			t.Logf("to repeat them: make sim SEED=%d FARMS=1 BUILDS=%d FAULTS=%d", seed, *builds, *breaks)
		}
		t.Logf("%d builds and %d of %d actions, of which %d in shifts, %d results before the verdict, %d faults, %d entries in %v of simulated time: %v", r.Builds, r.Settled-r.Builds, r.Actions, r.Shifted, r.Early, r.Faults, r.Entries, r.Took, r.Verdicts)
	})
}
