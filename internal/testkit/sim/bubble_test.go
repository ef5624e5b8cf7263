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

	"gavel/internal/testkit/longtest"
)

var here = flag.Bool("here", false, "run a farm of real workers in this process")

// ranApart runs a test in a process of its own, unless this is that process. A farm of real workers needs one, because
// libraries keep things for later that belong to one simulated time.
func ranApart(t *testing.T) bool {
	if *here {
		return false
	}
	limit := "5m"
	if longtest.Whole() {
		limit = "30m"
	}
	out, err := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^"+t.Name()+"$", "-test.v", "-test.timeout", limit, "-here", "-week-rules", fmt.Sprint(*weekRules)).CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Error(err)
	}
	return true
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
