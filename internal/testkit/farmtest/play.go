package farmtest

import (
	"bytes"
	"context"
	"flag"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"gavel/cmd/gavel/commands"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/raftfsm/build"
)

// Play is this binary as gavel.
func Play(ctx context.Context, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, os.Args[0], args...)
	c.Env = append(os.Environ(), PlayVariable+"=1")
	return c
}

// PlayVariable makes this test binary play gavel, so that tests start real
// nodes, and under the race detector nodes that it watches.
const PlayVariable = "GAVEL_TEST_PLAYS"

// Farms of tests share the processors, and some tests need a certain winner. So there is more
// time for bids than the default of 300 ms.
const testBiddingMillis = 1500

// rulesVariable has the number of the rules under which a played gavel founds a farm.
const rulesVariable = "GAVEL_TEST_RULES"

// Under returns the variable with which a played gavel founds a farm under the given rules.
func Under(rules build.Rules) string { return rulesVariable + "=" + strconv.Itoa(int(rules)) }

// farmsAtOnce is how many tests with a farm run side by side: most of the time they wait.
const farmsAtOnce = 3

// Main runs the tests of a package that starts farms. Where this process was started
// as a node of one, or as gavel itself, it is that instead.
func Main(m *testing.M) {
	commands.MaybeInit() // a sandbox of a node that this binary plays starts this binary again
	if os.Getenv(PlayVariable) != "" {
		newfarm.FoundingParams = func() build.Params {
			p := build.DefaultParams()
			p.BiddingMillis = testBiddingMillis
			return p
		}
		if n, err := strconv.ParseUint(os.Getenv(rulesVariable), 10, 32); err == nil {
			newfarm.FoundingRules = build.Rules(n)
		}
		commands.Main()
	}
	if err := flag.Set("test.parallel", strconv.Itoa(farmsAtOnce)); err != nil { // what the command line says holds
		panic(err)
	}
	os.Exit(m.Run())
}

// Call runs gavel in this process.
func Call(ctx context.Context, args ...string) (code int, stdout, stderr string) {
	var out, err bytes.Buffer
	code = commands.Run(ctx, args, &out, &err)
	return code, out.String(), err.String()
}

// Restart stops the farm, changes its up.json, and starts it again. It returns when each worker has stated its new offer,
// because the farm counts as ready with the former ones.
func (f *Farm) Restart(change func(*newfarm.Settings)) {
	f.T.Helper()
	f.Stop()
	dir := farmdir.Dir(f.Dir)
	s, err := newfarm.ReadSettings(dir)
	if err != nil {
		f.T.Fatal(err)
	}
	change(s)
	if err := farmdir.WriteJSON(dir.Settings(), s); err != nil {
		f.T.Fatal(err)
	}
	from := map[string]int64{}
	for i := range s.Workers {
		from[newfarm.WorkerName(i+1)] = f.LogEnd(newfarm.WorkerName(i + 1))
	}
	f.Start()
	deadline := time.Now().Add(FarmTimeout)
	for name, end := range from {
		for !f.Log(name, end).Works() {
			if time.Now().After(deadline) {
				f.T.Fatalf("%s has not come back", name)
			}
			time.Sleep(20 * time.Millisecond) // a poll of another process
		}
	}
}
