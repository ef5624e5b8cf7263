package reapi

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
)

// cell is a private farm whose worker-1 forges what it builds, and a way in which its actions run.
type cell struct {
	workers int
	way     string // alone, shift, early or direct
	verify  string
}

func (c cell) String() string {
	return fmt.Sprintf("%d workers %s at %s", c.workers, c.way, c.verify)
}

// safe reports whether a client must never get a forgery.
func (c cell) safe() bool { return c.verify == "100%" && (c.way == "alone" || c.way == "shift") }

// bar returns the flags with which honest results pass. Beside a forger, a farm of three has only two honest machines.
func (c cell) bar() []string {
	if c.workers == 3 {
		return []string{"--validators", "1"}
	}
	return nil
}

// No forged file is both delivered and verified. With full verification and no early answers none is delivered.
func TestAForgerOnEveryFarm(t *testing.T) {
	longtest.Long(t)
	var cells []cell
	for workers := 3; workers <= 8; workers++ {
		for _, way := range []string{"alone", "shift", "early", "direct"} {
			for _, verify := range []string{"100%", "5%"} {
				cells = append(cells, cell{workers, way, verify})
			}
		}
	}
	for _, c := range longtest.Some(t, 5, cells) {
		t.Run(c.String(), func(t *testing.T) {
			t.Parallel()
			c.play(t)
		})
	}
}

func (c cell) play(t *testing.T) {
	flags := []string{"--private", "--coordinators", "1", "--workers", fmt.Sprint(c.workers), "--verify", c.verify, "--misbehave", "1=forge"}
	if c.way == "early" || c.way == "direct" {
		flags = append(flags, "--"+c.way)
	}
	f := farmtest.New(t, flags...)
	r := dial(t, f.File().Endpoints[0])
	var right, forged []answered
	for round, tried := 0, false; !tried; round++ {
		if round == 150 {
			t.Fatalf("the forger has built none of %d actions in this way", len(right))
		}
		for _, a := range c.round(t, r, round) {
			if a.forged() {
				forged = append(forged, a)
			} else {
				right = append(right, a)
			}
		}
		tried = slices.ContainsFunc(forged, c.meant)
		if c.safe() {
			tried = c.forgerBuilt(t, f)
		}
		if t.Failed() {
			return
		}
		f.Cli(client.ExitDone, "worker", "reinstate", "worker-1") // or it may get no more work
	}
	if c.safe() && len(forged) > 0 {
		t.Errorf("%s was delivered forged, from %s", forged[0].name, forged[0].from())
	}
	code, text, stderr := farmtest.Call(t.Context(), append([]string{"confirm", "--farm", f.Dir, "--json"}, c.bar()...)...)
	var found client.Confirmed
	if err := json.Unmarshal([]byte(text), &found); err != nil || code != statusOfConfirmed(found) || (code == client.ExitDone) != (len(forged) == 0) {
		t.Fatalf("%d forgeries were delivered, and gavel confirm ends with %d: %s%s", len(forged), code, text, stderr)
	}
	for _, a := range forged {
		if !strings.Contains(text, "printf "+a.name+" ") {
			t.Errorf("gavel confirm does not name %s, from %s: %s", a.name, a.from(), text)
		}
		builds := []string{a.build()}
		for _, x := range found.Fallen {
			builds = append(builds, x.Build)
		}
		for _, x := range found.NotRebuilt {
			if strings.Contains(x.Command[2], "printf "+a.name+" ") {
				builds = append(builds, x.Build)
			}
		}
		for _, id := range slices.Compact(slices.Sorted(slices.Values(builds))) {
			if id != "" && r.verifies(t, f, id, a, c.bar()) {
				t.Errorf("gavel verify passes the forged %s with the summary of %s", a.name, id)
			}
		}
	}
	if c.safe() && !r.verifies(t, f, right[0].build(), right[0], c.bar()) {
		t.Errorf("gavel verify does not pass %s, from %s", right[0].name, right[0].from())
	}
	t.Logf("%d right answers, %d forged", len(right), len(forged))
}

// answered is the answer to an action that writes its name.
type answered struct {
	name   string
	result *repb.ActionResult
}

func (a answered) from() string { return a.result.ExecutionMetadata.Worker }
func (a answered) forged() bool {
	return a.result.OutputFiles[0].Digest.Hash != cas.Of([]byte(a.name)).Hash
}

// build returns the build that the answer names, or "" for a direct answer.
func (a answered) build() string {
	id, _, err := pipeline.BuildOf(a.from())
	if err != nil {
		return ""
	}
	return hex.EncodeToString(id[:])
}

// meant reports whether an answer came in the cell's way.
func (c cell) meant(a answered) bool {
	_, row, err := pipeline.BuildOf(a.from())
	return map[string]bool{"alone": row < 0, "shift": row >= 0, "early": true}[c.way] && err == nil || c.way == "direct" && err != nil
}

// outputText returns what action i of a round writes. A forger changes one byte, so any two texts differ in more.
// Otherwise a forgery could be the honest output of another action.
func outputText(round, i int) string { return fmt.Sprintf("r%[1]d-%[2]d.%[1]d-%[2]d", round, i) }

// round has some actions run at once. The first action of a kind is built alone, and later ones in shifts.
func (c cell) round(t *testing.T, r *remote, round int) (out []answered) {
	var mu sync.Mutex
	var all sync.WaitGroup
	for i := range min(c.workers, 6) {
		all.Go(func() {
			name, kind := outputText(round, i), ""
			if c.way == "alone" {
				kind = name
			}
			a, err := r.named(t, name, kind)
			switch {
			case err != nil || a.Status.GetCode() != 0 || a.Result.ExitCode != 0:
				t.Errorf("%s: %v %v", name, err, a)
			default:
				mu.Lock()
				defer mu.Unlock()
				out = append(out, answered{name, a.Result})
			}
		})
	}
	all.Wait()
	return out
}

// named runs an action of a kind that writes its name.
func (r *remote) named(t *testing.T, name, kind string) (*repb.ExecuteResponse, error) {
	said, err := proto.Marshal(&repb.RequestMetadata{ActionMnemonic: kind})
	if err != nil {
		return nil, err
	}
	d, err := r.action(t.Context(), name, 0)
	if err != nil {
		return nil, err
	}
	return r.run(metadata.AppendToOutgoingContext(t.Context(), "build.bazel.remote.execution.v2.requestmetadata-bin", string(said)), d)
}

// forgerBuilt reports whether the forger was the builder of a build in the cell's way.
func (c cell) forgerBuilt(t *testing.T, f *farmtest.Farm) bool {
	farm, err := client.ConnectKey(t.Context(), f.Dir, filepath.Join(f.Dir, "keys", "local"))
	if err != nil {
		t.Fatal(err)
	}
	defer farm.Close()
	builds, err := farm.Recent(t.Context(), 30)
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(builds, func(b *client.Recent) bool {
		if b.Verdict == build.Agreed.String() || (b.Command[0] == "gavel-shift") != (c.way == "shift") {
			return false
		}
		report := new(client.Report)
		f.Ask(report, "status", b.Build, "--key", filepath.Join(f.Dir, "keys", "local"))
		return report.Winner == "worker-1"
	})
}

// verifies reports whether gavel verify passes an answer's file with the summary of a build.
func (r *remote) verifies(t *testing.T, f *farmtest.Farm, id string, a answered, flags []string) bool {
	t.Helper()
	read, err := r.blobs.BatchReadBlobs(t.Context(), &repb.BatchReadBlobsRequest{Digests: []*repb.Digest{a.result.OutputFiles[0].Digest}})
	if err != nil || len(read.Responses[0].Data) != len(a.name) {
		t.Fatalf("reading the output of %s: %v %v", a.name, err, read)
	}
	file := filepath.Join(t.TempDir(), "out")
	if err := os.WriteFile(file, read.Responses[0].Data, 0o600); err != nil {
		t.Fatal(err)
	}
	report := new(client.Report)
	farmtest.Eventually(t, func() bool {
		f.Ask(report, "status", id, "--key", filepath.Join(f.Dir, "keys", "local"))
		return report.Summary != ""
	}, "build %s has no summary", id)
	code, text, stderr := farmtest.Call(t.Context(), append([]string{"verify", report.Summary, file, "--farm", f.Dir}, flags...)...)
	if code != client.ExitDone && code != client.ExitFailed && code != client.ExitUnverified {
		t.Fatalf("gavel verify ends with %d: %s%s", code, text, stderr)
	}
	return code == client.ExitDone
}

// A proxy waits for verdicts, also on a farm that gives early answers. So gavel confirm has nothing against its results.
func TestAProxyGetsNoEarlyForgery(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--private", "--early", "--coordinators", "1", "--workers", "4", "--misbehave", "1=forge")
	c, r := cell{4, "alone", "100%"}, dial(t, f.Proxy("--key", filepath.Join(f.Dir, "keys", "local")))
	for round := 0; !t.Failed() && (round == 0 || !c.forgerBuilt(t, f)); round++ {
		if slices.ContainsFunc(c.round(t, r, round), answered.forged) {
			t.Error("the proxy has given a forgery")
		}
	}
	f.Cli(client.ExitDone, "confirm")
}

// An unsampled forgery is in the cache. A stricter order does not get it, gavel confirm names each use of it, and
// after a challenge nobody gets it.
func TestAnUnsampledForgeryInTheCache(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--private", "--coordinators", "3", "--workers", "5", "--verify", "0.01%", "--misbehave", "1=forge")
	key, r := filepath.Join(f.Dir, "keys", "local"), dial(t, f.File().Endpoints[0])
	var forged []answered
	for round := 0; len(forged) < 3; round++ {
		forged = append(forged, slices.DeleteFunc(cell{workers: 5, way: "alone"}.round(t, r, round), func(a answered) bool { return !a.forged() })...)
		if t.Failed() {
			return
		}
	}
	again := func(r *remote, a answered) answered {
		got, err := r.named(t, a.name, "")
		if err != nil || got.Status.GetCode() != 0 {
			t.Fatalf("%s: %v %v", a.name, err, got)
		}
		return answered{a.name, got.Result}
	}
	cached := func(r *remote, a answered) bool {
		d, err := r.action(t.Context(), a.name, 0)
		if err != nil {
			t.Fatal(err)
		}
		got, _ := r.results.GetActionResult(t.Context(), &repb.GetActionResultRequest{ActionDigest: d})
		return got.GetExecutionMetadata().GetWorker() == a.from()
	}
	full := dial(t, f.Proxy("--key", key))
	if sampling := dial(t, f.Proxy("--key", key, "--verify", "5%")); !cached(sampling, forged[0]) || cached(full, forged[0]) {
		t.Error("the cache must give an unsampled result to the proxy that samples, and to no other")
	}
	if a := again(full, forged[0]); a.forged() {
		t.Errorf("an order at 100%% gets the forgery of %s", a.from())
	}

	// Only a hit at another coordinator is in the time that gavel confirm looks at.
	farm, err := client.ConnectKey(t.Context(), f.Dir, key)
	if err != nil {
		t.Fatal(err)
	}
	defer farm.Close()
	var since time.Time
	given := func() (*gavelv1.GivenBuilds, error) {
		return farm.Given(t.Context(), &gavelv1.GivenRequest{WindowMillis: time.Since(since).Milliseconds()})
	}
	farmtest.Eventually(t, func() bool {
		f.Submit(farmtest.Honest).Report(client.ExitDone) // another account's, since farm time stands still on an idle farm
		since = time.Now()
		list, err := given()
		return err == nil && !list.Some
	}, "the account's results stay in the time that is looked at")
	if a := again(dial(t, f.File().Endpoints[2]), forged[1]); a.from() != forged[1].from() {
		t.Fatalf("an order that samples gets %s, want the cached %s", a.from(), forged[1].from())
	}
	if list, err := given(); err != nil || !slices.ContainsFunc(list.Builds, func(g *gavelv1.GivenBuild) bool { return hex.EncodeToString(g.Id) == forged[1].build() }) {
		t.Errorf("after a hit of %s the account was given %v (%v)", forged[1].from(), list, err)
	}
	// The first forgery has a verified rival by now, and the others have none.
	if text := f.Cli(client.ExitFailed, "confirm"); strings.Count(text, "no other machine has this result") != 1 || !strings.Contains(text, "nobody built it again") {
		t.Errorf("gavel confirm says %s", text)
	}
	if code, _, stderr := farmtest.Call(t.Context(), "confirm", "--farm", f.Dir, "--key", filepath.Join(f.Dir, "keys", "admin")); code != client.ExitUsage || !strings.Contains(stderr, "keys/local") {
		t.Errorf("with a key that Bazel did not use, gavel confirm ends with %d: %s", code, stderr)
	}
	requester := farmtest.Play(t.Context(), "confirm", "--farm", f.File().Endpoints[0])
	requester.Env = append(requester.Env, "GAVEL_ALLOW_TRIAL=1", "GAVEL_KEY="+strings.TrimSpace(f.Cli(client.ExitDone, "keys", "export", filepath.Join(f.Dir, "keys", "requester"))))
	if out, _ := requester.CombinedOutput(); requester.ProcessState.ExitCode() != client.ExitUsage || !strings.Contains(string(out), "keys/local") {
		t.Errorf("without --key and without the farm's directory, gavel confirm says %s", out)
	}

	report := new(client.Report)
	farmtest.Eventually(t, func() bool {
		f.Ask(report, "status", forged[1].build(), "--key", key)
		return report.Summary != ""
	}, "the forgery has no summary")
	if _, text, stderr := farmtest.Call(t.Context(), "challenge", report.Summary, "--farm", f.Dir, "--key", key); !strings.Contains(text+stderr, "withdrawn") {
		t.Fatalf("gavel challenge says %s%s", text, stderr)
	}
	if text := f.Cli(client.ExitFailed, "confirm"); !strings.Contains(text, "has withdrawn the result") {
		t.Errorf("gavel confirm says %s", text)
	}
	for _, a := range forged[:2] { // one has a verified rival, and one is withdrawn
		refutes(t, f, "worker-1", a.result.OutputFiles[0].Digest.Hash)
	}
	if a := again(r, forged[1]); a.from() == forged[1].from() {
		t.Errorf("the withdrawn %s is given again", a.from())
	}
	f.Stop()
	f.StartWith("--verify", "100%")
	if again(dial(t, f.File().Endpoints[0]), forged[2]).forged() {
		t.Errorf("Bazel without a proxy has ordered 100%%, and gets the forgery of %s", forged[2].from())
	}
	f.Kill("coordinator-3")
	if code, _, stderr := farmtest.Call(t.Context(), "confirm", "--farm", f.Dir); code != client.ExitUsage || !strings.Contains(stderr, "coordinator-3 did not report the results that it served") {
		t.Errorf("without a coordinator gavel confirm ends with %d: %s", code, stderr)
	}
	if code, text, stderr := farmtest.Call(t.Context(), "recall", "--worker", "worker-1", "--farm", f.Dir); code != client.ExitUsage || !strings.Contains(stderr, "coordinator-3") || !strings.Contains(text, "directly") {
		t.Errorf("without a coordinator gavel recall ends with %d: %s%s", code, text, stderr)
	}
}
