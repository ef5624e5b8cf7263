package reapi

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/api/client"
	"gavel/cas"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/testkit/farmtest"
)

// gateJob is one invocation of a client.
type gateJob struct {
	*remote
	t  *testing.T
	id string
}

func (j gateJob) context(target string) context.Context {
	return assurancepb.WithMetadata(j.t.Context(), &repb.RequestMetadata{ToolInvocationId: j.id, TargetId: target})
}

// ask runs a script with the file "in", unless that is nil. A target that ends in _test is a test, and any other
// writes the file "out". It returns nil if the farm refuses the action.
func (j gateJob) ask(target, script string, in *repb.Digest) (action *repb.Digest, _ *repb.ActionResult) {
	j.t.Helper()
	ctx, root := j.context(target), new(repb.Directory)
	c := &repb.Command{OutputPaths: []string{"out"}, Arguments: []string{"/bin/sh", "-c", script}}
	if strings.HasSuffix(target, "_test") {
		c.OutputPaths, c.EnvironmentVariables = nil, []*repb.Command_EnvironmentVariable{{Name: "TEST_SRCDIR", Value: "a"}, {Name: "TEST_TMPDIR", Value: "b"}}
	}
	if in != nil {
		root.Files = []*repb.FileNode{{Name: "in", Digest: in}}
	}
	a, err := new(repb.Action), error(nil)
	if a.CommandDigest, err = j.put(ctx, c); err == nil {
		if a.InputRootDigest, err = j.put(ctx, root); err == nil {
			action, err = j.put(ctx, a)
		}
	}
	var answer *repb.ExecuteResponse
	if err == nil {
		answer, err = j.run(ctx, action)
	}
	if err != nil || answer.Result == nil && !strings.Contains(answer.Status.GetMessage(), "did not confirm") {
		j.t.Errorf("%s: %v %v", target, err, answer)
	}
	return action, answer.GetResult()
}

// write has the farm write a text, and returns the file that the client got.
func (j gateJob) write(target, text string) (out *repb.Digest, forged bool) {
	j.t.Helper()
	_, r := j.ask(target, "printf "+text+" >out", nil)
	if len(r.GetOutputFiles()) != 1 {
		j.t.Errorf("%s has the result %v", target, r)
		return nil, false
	}
	return r.OutputFiles[0].Digest, r.OutputFiles[0].Digest.Hash != cas.Of([]byte(text)).Hash
}

// gate runs gavel confirm, and wants this exit status.
func gate(t *testing.T, f *farmtest.Farm, want int, invocation string, flags ...string) (found client.Confirmed) {
	t.Helper()
	code, text, stderr := farmtest.Call(t.Context(), append([]string{"confirm", "--farm", f.Dir, "--json", "--invocation", invocation}, flags...)...)
	if err := json.Unmarshal([]byte(text), &found); err != nil || code != want {
		t.Fatalf("the gate of %s ends with %d, want %d: %s%s", invocation, code, want, text, stderr)
	}
	return found
}

// The gate once failed for a flaky test, for a dead coordinator, and for another job of the same key.
func TestTheGateOfAnInvocationStaysGreen(t *testing.T) {
	f := farmtest.New(t, "--private", "--direct", "--workers", "3", "--coordinators", "3")
	first := dial(t, f.File().Endpoints[0])
	gateJob{first, t, "other"}.ask("//:stamp", "date +%N >out", nil)
	if found := confirm(t, f, "--invocation", "other"); len(found.NotReproducible)+len(found.Fallen) != 1 {
		t.Errorf("a result that differs each time: %+v", found)
	}

	proxied := gateJob{dial(t, f.Proxy("--key", filepath.Join(f.Dir, "keys", "local"))), t, "proxied"}
	shared, _ := proxied.ask("//:lib", "printf lib >out", nil)
	var both sync.WaitGroup
	for _, id := range []string{"one", "two"} { // they share one operation
		both.Go(func() { gateJob{proxied.remote, t, id}.ask("//:slow", "sleep 1; printf slow >out", nil) })
	}
	both.Wait()
	if _, err := proxied.results.GetActionResult(gateJob{nil, t, "hit"}.context("//:lib"), &repb.GetActionResultRequest{ActionDigest: shared}); err != nil {
		t.Fatal(err)
	}

	j := gateJob{first, t, "abc"}
	lib, _ := j.write("//:lib", "lib") // from the cache
	var tests sync.WaitGroup
	for run := range 16 { // all three runs of each agree once in four billion times. The proxy waits, because an early pass may stay the only one
		tests.Go(func() {
			gateJob{proxied.remote, t, j.id}.ask("//:coin_test", fmt.Sprintf("head -c 1 /dev/urandom | od -An -tu1 | grep -q '[02468]$'; exit $?; : %d", run), lib)
		})
	}
	tests.Wait()
	const steady = 5
	for i := range steady {
		j.write("//:app", outputText(0, i))
	}
	f.Kill("coordinator-1") // it has not confirmed its last answers
	// By chance one machine never sees a pass that the two others get. The default bar refuses that pass, and nothing else.
	byDefault := confirm(t, f, "--invocation", "abc")
	if len(byDefault.Fallen)+len(byDefault.NotReproducible) > 0 || byDefault.Unfollowed != "" || slices.ContainsFunc(byDefault.NotRebuilt, func(x client.Unconfirmed) bool {
		return x.Target != "//:coin_test" || x.Cause != client.CauseTooFew || !strings.Contains(x.Why, "it has 2 machines")
	}) {
		t.Errorf("without a flag the gate says %+v", byDefault)
	}
	found := gate(t, f, client.ExitDone, "ABC", "--validators", "1")
	if len(found.Flaky) != 1 || found.Flaky[0].Target != "//:coin_test" || found.Answers != 1+16+steady {
		t.Errorf("the gate says %+v", found)
	}
	if text := f.Cli(client.ExitDone, "confirm", "--invocation", "abc", "--validators", "1"); !strings.HasPrefix(text, "all results held") || !strings.Contains(text, "\nflaky: //:coin_test ") {
		t.Errorf("the gate prints %s", text)
	}
	for _, id := range []string{"proxied", "one", "two", "hit"} {
		if found := gate(t, f, client.ExitDone, id); found.Answers != 1 {
			t.Errorf("%s got one answer, and its gate says %+v", id, found)
		}
	}
	if _, err := repb.NewCapabilitiesClient(proxied.conn).GetCapabilities(gateJob{nil, t, "idle"}.context(""), &repb.GetCapabilitiesRequest{}); err != nil {
		t.Fatal(err)
	}
	f.Cli(client.ExitDone, "confirm", "--invocation", "hit", "--invocation", "idle") // Bazel had all results already
	f.Cli(client.ExitUsage, "confirm", "--invocation", "idle")
	if code, _, stderr := farmtest.Call(t.Context(), "confirm", "--farm", f.Dir, "--validators", "1", "--invocation", "abc", "--invocation", "mistyped"); code != client.ExitUsage || !strings.Contains(stderr, `no record of the invocation "mistyped"`) {
		t.Errorf("for an unknown invocation the gate ends with %d: %s", code, stderr)
	}
}

// Exactly the invocations fail that got a forged answer, or built on one. The forged file may be a verified one too.
func TestTheGateOfAnInvocationCatchesForgeries(t *testing.T) {
	for _, c := range []struct{ way, misbehaviour string }{{"--early", "forge"}, {"--direct", "mislead"}} {
		t.Run(c.way, func(t *testing.T) {
			f := farmtest.New(t, "--private", c.way, "--workers", "4", "--coordinators", "3", "--misbehave", "4="+c.misbehaviour)
			r := dial(t, f.File().Endpoints[0])
			var honest, misled string
			var wrong *repb.Digest
			for round := 0; misled == "" || honest == ""; round++ {
				if round == 100 || t.Failed() {
					t.Fatal("no invocation got a forged answer")
				}
				var mu sync.Mutex
				var all sync.WaitGroup
				for i := range 4 {
					all.Go(func() {
						id := outputText(round, i)
						out, forged := gateJob{r, t, id}.write("//:lib", id)
						mu.Lock()
						defer mu.Unlock()
						if forged {
							misled, wrong = id, out
						} else {
							honest = id
						}
					})
				}
				all.Wait()
			}
			_, tested := gateJob{r, t, "later"}.ask("//:lib_test", "test -s in", wrong)
			f.Kill("coordinator-1")
			caught := func() {
				t.Helper()
				found := gate(t, f, client.ExitFailed, misled)
				if len(found.Fallen) != 1 || found.Fallen[0].Target != "//:lib" || (found.Fallen[0].Direct != nil) != (c.way == "--direct") {
					t.Errorf("the gate says %+v", found)
				}
			}
			caught()
			gate(t, f, client.ExitDone, honest)
			if tested != nil && c.way == "--early" { // the log shows a forged early answer also to a later invocation
				if found := gate(t, f, client.ExitFailed, "later"); len(found.Fallen) != 1 || found.Fallen[0].With != "in" {
					t.Errorf("the gate of a test says %+v", found)
				}
			}

			second := dial(t, f.File().Endpoints[1])
			read, err := second.blobs.BatchReadBlobs(t.Context(), &repb.BatchReadBlobsRequest{Digests: []*repb.Digest{wrong}})
			if err != nil {
				t.Fatal(err)
			}
			var octal strings.Builder
			for _, b := range read.Responses[0].Data {
				fmt.Fprintf(&octal, `\%03o`, b)
			}
			_, twin := gateJob{dial(t, f.Proxy("--key", filepath.Join(f.Dir, "keys", "local"))), t, "twin"}.ask("//:twin", "printf '"+octal.String()+"' >out", nil)
			if twin.GetOutputFiles()[0].Digest.Hash != wrong.Hash {
				t.Fatalf("the verified twin of the forged file is %v", twin)
			}
			gate(t, f, client.ExitDone, "twin")
			caught()
		})
	}
}

// The manual tells teams with flaky tests to run them once, and each form of the gate failed for that.
func TestTestsThatRunOncePassTheGate(t *testing.T) {
	f := farmtest.New(t, "--private", "--workers", "3", "--coordinators", "1")
	keys := f.Colleagues("team", "ann", "ben")
	for i, key := range keys { // ben gets both from the cache
		j := gateJob{dial(t, f.Proxy("--key", key, "--tests", "once")), t, "job"}
		app, _ := j.write("//:app", "app")
		j.ask("//:app_test", "test -s in", app)
		for _, form := range [][]string{nil, {"--invocation", "job"}} {
			if text := f.Cli(client.ExitDone, slices.Concat([]string{"confirm", "--key", key}, form)...); !strings.Contains(text, "1 test action ran once") {
				t.Errorf("member %d, %v: gavel confirm says %s", i, form, text)
			}
		}
	}
	j := gateJob{dial(t, f.Proxy("--key", keys[0], "--verify", "0.0001%")), t, "sampled"}
	j.ask("//:other_test", "true", nil)
	f.Cli(client.ExitUnverified, "confirm", "--key", keys[0], "--invocation", "sampled")
	f.Cli(client.ExitUnverified, "confirm", "--key", keys[0])
}
