package reapi

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/api/client"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
	"gavel/verify/dossier"
)

// steadyRows is how many ordinary actions are sent together with an odd one, and machines how often a farm runs each.
const steadyRows, machines = 30, 3

// cost is what a farm did for some actions.
type cost struct {
	answered map[string]int // builds that gave answers, and how many
	builds   int            // that any worker ran
	runs     int            // of actions, on all workers
	build    string         // that answered the odd action
	row      int            // its number there, or -1
}

var beginsLine = regexp.MustCompile(`msg="(?:shift|command) begins".* build=(\w+) lease=(\w+)(?:.* runs=(\d+))?`)

// among has the farm execute a script at the same time as ordinary actions, and waits for all verdicts. The script
// prints its output, whose name is new because the front end knows an odd action by it.
func (r *remote) among(t *testing.T, f *farmtest.Farm, name, script string) cost {
	t.Helper()
	from := map[string]int64{}
	for i := range machines {
		worker := fmt.Sprint("worker-", i+1)
		from[worker] = f.LogEnd(worker)
	}
	command, err := r.put(t.Context(), &repb.Command{OutputPaths: []string{name}, Arguments: []string{"/bin/sh", "-c", script + " >" + name}})
	if err != nil {
		t.Fatal(err)
	}
	odd, err := r.put(t.Context(), &repb.Action{CommandDigest: command, InputRootDigest: r.root})
	if err != nil {
		t.Fatal(err)
	}
	var c cost
	var steady sync.WaitGroup
	uploaded := make(chan struct{}, steadyRows)
	steady.Go(func() { c.answered = r.batchWith(t, name, steadyRows, func() { uploaded <- struct{}{} }) })
	for range steadyRows / 2 { // an action that comes well before the others is built alone
		<-uploaded
	}
	a, err := r.run(t.Context(), odd)
	steady.Wait()
	if err != nil || a.Status.GetCode() != 0 || a.Result.ExitCode != 0 || len(a.Result.OutputFiles) != 1 || t.Failed() {
		t.Fatalf("%s: %v %v", name, err, a)
	}
	id, row, err := pipeline.BuildOf(a.Result.ExecutionMetadata.GetWorker())
	if err != nil {
		t.Fatal(err)
	}
	c.build, c.row = hex.EncodeToString(id[:]), row
	c.answered[c.build]++
	f.Cli(client.ExitDone, "confirm", "--strict=false", "--key", filepath.Join(f.Dir, "keys", "local")) // the odd action may be flaky
	builds, assignments := map[string]bool{}, map[string]int{}                                          // an assignment may begin in an extra slot first
	for worker, at := range from {
		for _, m := range beginsLine.FindAllStringSubmatch(string(f.Log(worker, at)), -1) {
			builds[m[1]], assignments[m[2]] = true, 1
			if m[3] != "" {
				assignments[m[2]], _ = strconv.Atoi(m[3])
			}
		}
	}
	for _, n := range assignments {
		c.runs += n
	}
	c.builds = len(builds)
	return c
}

// A flaky or slow row once made the farm build all rows of its shift again, in some 17 builds.
func TestAnOddRowCostsOnlyItself(t *testing.T) {
	longtest.Long(t)
	f := farmtest.New(t, "--private", "--workers", fmt.Sprint(machines), "--coordinators", "1")
	r, key := dial(t, f.File().Endpoints[0]), filepath.Join(f.Dir, "keys", "local")
	const once = machines * (steadyRows + 1)
	// until repeats a try until the odd action has been a row among others.
	until := func(name, script string, shared func(cost) bool) cost {
		for round := range 5 {
			r.batch(t, fmt.Sprint(name, "-short-", round), 2*steadyRows) // the front end learns that such actions are short
			f.Cli(client.ExitDone, "confirm", "--strict=false", "--key", key)
			c := r.among(t, f, fmt.Sprint(name, round), script)
			t.Logf("%s: %d builds, %d runs, %v", name, c.builds, c.runs, c.answered)
			if shared(c) {
				return c
			}
		}
		t.Fatalf("the %s action never shared a shift", name)
		return cost{}
	}

	flaky := until("flaky", "head -c 16 /dev/urandom", func(c cost) bool { return c.answered[c.build] > 2 || c.row < 0 && c.runs > once+machines })
	if flaky.builds != len(flaky.answered) || flaky.runs != once+machines {
		t.Errorf("a flaky row: %+v, want no build without an answer, and %d runs", flaky, once+machines)
	}
	var named []client.Flaky
	if err := json.Unmarshal([]byte(f.Cli(client.ExitFailed, "flaky", "--key", key, "--json")), &named); err != nil {
		t.Fatal(err)
	}
	if len(named) == 0 || slices.ContainsFunc(named, func(x client.Flaky) bool {
		return len(x.Outputs) != 1 || !strings.HasPrefix(x.Outputs[0], "flaky") || !strings.Contains(x.Command[len(x.Command)-1], "urandom")
	}) {
		t.Errorf("gavel flaky names %+v", named)
	}
	var confirmed client.Confirmed
	if err := json.Unmarshal([]byte(f.Cli(client.ExitUnverified, "confirm", "--key", key, "--json")), &confirmed); err != nil {
		t.Fatal(err)
	}
	if len(confirmed.Fallen) > 0 || len(confirmed.NotReproducible) != len(named) {
		t.Errorf("gavel confirm names %+v", confirmed)
	}
	f.Audits()
	out, inputs := filepath.Join(t.TempDir(), "out"), filepath.Join(t.TempDir(), "inputs")
	if code, _, said := farmtest.Call(t.Context(), "download", flaky.build, "--farm", f.Dir, "--key", key, "-o", out); code != client.ExitUnverified && code != client.ExitFailed { // a row may have failed
		t.Errorf("gavel download of a flaky shift ends with %d: %s", code, said)
	}
	f.Cli(client.ExitDone, "download", flaky.build, "--key", key, "--inputs", inputs)
	files, _ := filepath.Glob(filepath.Join(out, "outputs", "*", "*"))
	passed := 0
	for _, file := range files {
		code, text, stderr := farmtest.Call(t.Context(), "verify", filepath.Join(inputs, client.AttestationsDir, dossier.FileSummary), file, "--farm", f.Dir)
		if code == client.ExitDone {
			passed++
		}
		if odd := filepath.Base(file) != "out"; odd == (code == client.ExitDone) && !strings.Contains(text, "the failed command of row") {
			t.Errorf("gavel verify %s: exit status %d and\n%s%s", file, code, text, stderr)
		}
	}
	if passed == 0 {
		t.Errorf("none of the %d files of the flaky shift is verified", len(files))
	}

	slow := until("slow", "sleep 10.5; echo", func(c cost) bool { return c.runs > once })
	if slow.builds > len(slow.answered)+1 || slow.runs != once+1 || slow.row >= 0 { // its shift may have had no other row
		t.Errorf("a slow row: %+v, want one build of its own, and %d runs", slow, once+1)
	}
	f.Audits()
}
