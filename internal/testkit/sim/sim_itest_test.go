//go:build itest || race

package sim

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"gavel/internal/testkit/part"
)

var (
	farms  = flag.Int("farms", 1, "farms to simulate")
	builds = flag.Int("builds", 25, "builds in each")
	breaks = flag.Int("faults", 10, "faults in each")
)

// TestFarms simulates a small farm, and `make sim` some larger ones. Each of several has a
// process of its own, because libraries keep things for later that belong to one simulated time.
func TestFarms(t *testing.T) {
	if *farms == 1 {
		simulate(t, part.Seed(t))
		return
	}
	first := part.Seed(t)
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

// inBubble runs a simulation in simulated time, with an empty directory.
func inBubble(t *testing.T, run func(t *testing.T, dir string)) {
	dir, err := os.MkdirTemp(memory(), "gavel-sim-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	ended := false
	defer func() {
		if r := recover(); r != nil && !(ended && onlyForgotten()) {
			panic(r)
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		defer func() { ended = true }()
		run(t, dir)
	})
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

// memory is a directory in memory, where there is one.
func memory() string {
	if info, err := os.Stat("/dev/shm"); err == nil && info.IsDir() {
		return "/dev/shm"
	}
	return ""
}

// onlyForgotten reports whether nothing is left of the simulation but goroutines that libraries forget. gRPC does so
// now and then when a connection is closed while it is being made. Raft leaves a future unanswered when it shuts down.
func onlyForgotten() bool {
	stacks := make([]byte, 16<<20)
	stacks = stacks[:runtime.Stack(stacks, true)]
	for one := range strings.SplitSeq(string(stacks), "\n\n") {
		first, _, _ := strings.Cut(one, "\n")
		forgotten := strings.Contains(one, "grpcsync.NewCallbackSerializer") || strings.Contains(one, "consensus.(*Node).await.func1")
		if strings.Contains(first, "synctest bubble") && !forgotten {
			return false
		}
	}
	return true
}
