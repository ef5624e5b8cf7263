package reapi

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"

	"gavel/api"
	"gavel/api/client"
	"gavel/cas"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/ports"
	"gavel/internal/testkit/promtext"
	"gavel/raftfsm/wire"
	"gavel/verify/audit"
	"gavel/verify/keys"
)

const directly = "gavel direct answer of "

// told is the answer to a script that writes the file out.
type told struct {
	action *repb.Digest
	result *repb.ActionResult
	worker string // if it is a direct answer
}

func (a told) out() *repb.Digest { return a.result.OutputFiles[0].Digest }

// script has the farm run a script. It returns false after an error.
func (r *remote) script(t *testing.T, script string) (a told, ok bool) {
	t.Helper()
	command, err := r.put(t.Context(), &repb.Command{OutputPaths: []string{"out"}, Arguments: []string{"/bin/sh", "-c", script}})
	if err == nil {
		a.action, err = r.put(t.Context(), &repb.Action{CommandDigest: command, InputRootDigest: r.root})
	}
	var answer *repb.ExecuteResponse
	if err == nil {
		answer, err = r.run(t.Context(), a.action)
	}
	if err != nil || answer.Status.GetCode() != 0 || len(answer.Result.OutputFiles) != 1 {
		t.Errorf("%s: %v %v", script, err, answer)
		return a, false
	}
	a.result = answer.Result
	if worker, direct := strings.CutPrefix(a.result.ExecutionMetadata.Worker, directly); direct {
		a.worker = worker
	}
	return a, true
}

// direct repeats a script until it has a direct answer.
func (r *remote) direct(t *testing.T, script string) (a told) {
	t.Helper()
	n := 0
	farmtest.Eventually(t, func() bool {
		n++
		var ok bool
		if a, ok = r.script(t, fmt.Sprintf("%s; : %d", script, n)); !ok {
			t.FailNow()
		}
		return a.worker != ""
	}, "%s gets no direct answer", script)
	return a
}

// atOnce runs as many actions at once as there are workers. The i-th writes name-i.
func (r *remote) atOnce(t *testing.T, round int) []told {
	t.Helper()
	answers := make([]told, 4)
	var all sync.WaitGroup
	for i := range answers {
		all.Go(func() { answers[i], _ = r.script(t, fmt.Sprintf("sleep 0.05; printf %s >out", outputText(round, i))) })
	}
	all.Wait()
	if t.Failed() {
		t.FailNow()
	}
	return answers
}

// round returns the answers of atOnce that worker-4 has given directly. These must be wrong, and all others right.
func (r *remote) round(t *testing.T, round int) (forged []told) {
	t.Helper()
	for i, a := range r.atOnce(t, round) {
		if text := outputText(round, i); (a.out().Hash == cas.Of([]byte(text)).Hash) == (a.worker == "worker-4") {
			t.Fatalf("%s has the output %s from %q", text, a.out().Hash, a.result.ExecutionMetadata.Worker)
		}
		if a.worker == "worker-4" {
			forged = append(forged, a)
		}
	}
	return forged
}

// misled returns the first direct answer of worker-4.
func (r *remote) misled(t *testing.T) (forged []told) {
	t.Helper()
	n := 0
	farmtest.Eventually(t, func() bool {
		n++
		forged = r.round(t, n)
		return len(forged) > 0
	}, "worker-4 gives no direct answer")
	return forged
}

// statusOfConfirmed returns the exit status that gavel confirm must have with these findings.
func statusOfConfirmed(found client.Confirmed) int {
	switch {
	case len(found.Fallen) > 0:
		return client.ExitFailed
	case len(found.NotRebuilt)+len(found.NotReproducible)+len(found.Uploads) > 0:
		return client.ExitUnverified
	}
	return client.ExitDone
}

func confirm(t *testing.T, f *farmtest.Farm, flags ...string) (found client.Confirmed) {
	t.Helper()
	code, text, stderr := farmtest.Call(t.Context(), append([]string{"confirm", "--farm", f.Dir, "--key", filepath.Join(f.Dir, "keys", "local"), "--json"}, flags...)...)
	if err := json.Unmarshal([]byte(text), &found); err != nil || code != statusOfConfirmed(found) {
		t.Fatalf("gavel confirm ends with %d: %s%s (%v)", code, text, stderr, err)
	}
	return found
}

// Honest direct answers hold, whatever their actions do, and reach the cache with a verdict.
func TestDirectAnswersHold(t *testing.T) {
	f := farmtest.New(t, "--private", "--direct", "--verify", "50%", "--workers", "4", "--coordinators", "3")
	r := dial(t, f.File().Endpoints[0])
	small := r.direct(t, "echo said; printf small >out")
	if small.out().Hash != cas.Of([]byte("small")).Hash || string(small.result.StdoutRaw) != "said\n" {
		t.Errorf("the answer is %v", small.result)
	}
	if p := f.Inquirer("local", 1).Producer(small.out().Hash); !p.Own || p.Refuted { // its build may not even be submitted yet
		t.Errorf("the answer was made by %+v", p)
	}
	large := r.direct(t, "head -c 3000000 /dev/zero >out") // more than comes with an answer
	if large.out().Hash != cas.Of(make([]byte, 3_000_000)).Hash {
		t.Errorf("the answer is %v", large.result)
	}
	for _, a := range []told{small, large, r.direct(t, "date +%N >out"), r.direct(t, "date +%s >out")} {
		if copied, err := r.copy(t.Context(), a.out()); err != nil || copied.Status.GetCode() != 0 || copied.Result.OutputFiles[0].Digest.SizeBytes != 2*a.out().SizeBytes {
			t.Errorf("a copy of %v: %v %v", a.out(), err, copied)
		}
	}
	// All workers have a file of another account in their caches. Its digest is not enough to read it.
	for range 3 {
		f.SubmitFiles("cp secret out", map[string]string{"secret": "of the requester"}).Report(client.ExitDone)
	}
	if stolen, err := r.copy(t.Context(), cas.Of([]byte("of the requester")).Proto()); err != nil || stolen.Status.GetCode() != int32(codes.FailedPrecondition) {
		t.Errorf("a copy of another account's file: %v %v", err, stolen)
	}
	if a, ok := r.script(t, ": >out; exit 3"); ok && (a.worker != "" || a.result.ExitCode != 3) {
		t.Errorf("a failure is told as %v, want it with a verdict", a.result)
	}
	// The draw decides whether anybody finds that the nanoseconds differ. They count as confirmed in neither case.
	nanoseconds := func(u client.Unconfirmed) bool { return strings.Contains(strings.Join(u.Command, " "), "date +%N") }
	// A second may end between two rebuilds of the seconds. The later one then contradicts an unsampled one, which is no answer.
	wrong := func(x client.Fallen) bool {
		return x.Direct != nil || x.Verdict != "unsampled" || !strings.Contains(strings.Join(x.Command, " "), "date +%s")
	}
	if found := confirm(t, f); slices.ContainsFunc(found.Fallen, wrong) || !found.Early || !slices.ContainsFunc(slices.Concat(found.NotReproducible, found.NotRebuilt), nanoseconds) {
		t.Errorf("gavel confirm says %+v", found)
	}
	for _, a := range []told{small, large} {
		cached, err := r.results.GetActionResult(t.Context(), &repb.GetActionResultRequest{ActionDigest: a.action})
		if err != nil || cached.OutputFiles[0].Digest.Hash != a.out().Hash || strings.HasPrefix(cached.ExecutionMetadata.Worker, directly) {
			t.Errorf("the cache has %v (%v), want the result of a build", cached, err)
		}
	}
	f.Audits()
}

// runs returns how many commands the workers of a farm with one coordinator have started.
func runs(t *testing.T, metrics string, workers int) (n int) {
	t.Helper()
	first := netip.MustParseAddrPort(metrics)
	for i := range uint16(workers) {
		answer, err := http.Get("http://" + netip.AddrPortFrom(first.Addr(), first.Port()+1+i).String() + "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(answer.Body)
		values, malformed := promtext.Read(string(text))
		if err := errors.Join(err, malformed, answer.Body.Close()); err != nil {
			t.Fatal(err)
		}
		n += int(values["gavel_worker_sandbox_start_seconds_count"])
	}
	return n
}

// The direct answer is the builder's run, and two validators make the others.
func TestAnsweredActionRunsThreeTimes(t *testing.T) {
	metrics := ports.Free(t, 4)
	f := farmtest.New(t, "--private", "--direct", "--workers", "3", "--coordinators", "1", "--metrics-listen", metrics)
	r := dial(t, f.File().Endpoints[0])
	r.direct(t, "printf first >out")
	confirm(t, f)
	const actions = 10
	before, direct := runs(t, metrics, 3), 0
	for i := range actions {
		if a, _ := r.script(t, fmt.Sprintf("printf %d >out", i)); a.worker != "" {
			direct++
		}
	}
	if found := confirm(t, f); statusOfConfirmed(found) != client.ExitDone || direct == 0 {
		t.Fatalf("after %d direct answers gavel confirm says %+v", direct, found)
	}
	if n := runs(t, metrics, 3) - before; n != 3*actions {
		t.Errorf("%d actions, %d of them with direct answers, ran %d times", actions, direct, n)
	}
	f.Audits()
}

// outvoted waits until gavel worker list and gavel audit say that direct answers of worker-4, and of no other, were
// outvoted. It returns the last such build.
func outvoted(t *testing.T, f *farmtest.Farm) (shift client.Report) {
	t.Helper()
	var found audit.Report
	state := filepath.Join(t.TempDir(), "state")
	farmtest.Eventually(t, func() bool {
		_, text, _ := farmtest.Call(t.Context(), "audit", "--farm", f.Dir, "--state", state, "--json") // it fails until an epoch has ended
		return json.Unmarshal([]byte(text), &found) == nil && len(found.Outvoted) > 0
	}, "the log outvotes nobody")
	if !found.Clean() || len(found.Outvoted) != 1 || found.Outvoted[0].Worker != "worker-4" {
		t.Fatalf("the audit says %s", &found)
	}
	if _, _, text := farmtest.Call(t.Context(), "worker", "list", "--farm", f.Dir); strings.Count(text, "gave direct answers") != 1 || !strings.Contains(text, "worker-4 gave direct answers that were outvoted") {
		t.Errorf("gavel worker list says %s", text)
	}
	f.Ask(&shift, "status", found.Outvoted[0].Last, "--key", filepath.Join(f.Dir, "keys", "local"))
	return shift
}

// A worker stands by its forged answers. The verdict about their shift outvotes it.
func TestForgedAnswersAreOutvoted(t *testing.T) {
	f := farmtest.New(t, "--private", "--direct", "--workers", "4", "--coordinators", "1", "--misbehave", "4=forge")
	r := dial(t, f.File().Endpoints[0])
	var forged []told
	n := 0
	farmtest.Eventually(t, func() bool {
		n++
		forged = slices.DeleteFunc(r.atOnce(t, n), func(a told) bool { return a.worker != "worker-4" })
		return len(forged) > 0
	}, "worker-4 gives no direct answer")
	named := slices.DeleteFunc(confirm(t, f).Fallen, func(x client.Fallen) bool { return x.Direct == nil }) // it forges early answers too
	if len(named) != len(forged) || named[0].Direct.Worker != "worker-4" || named[0].Verdict != "judged" {
		t.Errorf("%d answers were forged; named are %+v", len(forged), named)
	}
	refutes(t, f, "worker-4", forged[0].out().Hash)
	if shift := outvoted(t, f); shift.Verdict != "judged" || shift.Winner != "worker-4" || !shift.Undrawn {
		t.Errorf("the shift is %+v", shift)
	}
}

// A worker dies after its answer. Others build the action, and the answer holds only if it was true.
func TestDirectAnswersOutliveTheirWorker(t *testing.T) {
	f := farmtest.New(t, "--private", "--direct", "--workers", "5", "--coordinators", "1", "--misbehave", "4=mislead")
	r := dial(t, f.File().Endpoints[0])
	forged := r.misled(t)
	f.Kill("worker-4")
	honest := r.direct(t, "printf honest >out")
	f.Kill(honest.worker)
	found := confirm(t, f)
	if len(found.Fallen) != len(forged) || found.Fallen[0].Direct.Worker != "worker-4" || found.Fallen[0].Build == "" {
		t.Errorf("%d answers were forged; named are %+v", len(forged), found.Fallen)
	}
	if cached, err := r.results.GetActionResult(t.Context(), &repb.GetActionResultRequest{ActionDigest: honest.action}); err != nil || cached.OutputFiles[0].Digest.Hash != honest.out().Hash {
		t.Errorf("the cache has %v (%v)", cached, err)
	}
	outvoted(t, f)
}

// A worker tells the client one thing and the farm another. gavel confirm names it with what it has signed, and what
// was built with that. It is refuted in the log, and not asked again.
func TestMisleadingAnswersAreNamed(t *testing.T) {
	f := farmtest.New(t, "--private", "--direct", "--workers", "4", "--coordinators", "3", "--misbehave", "4=mislead")
	r := dial(t, f.File().Endpoints[1]) // gavel confirm may ask any other
	forged := r.misled(t)
	copied, err := r.copy(t.Context(), forged[0].out())
	if err != nil {
		t.Fatal(err)
	}
	refused := strings.Contains(copied.Status.GetMessage(), "did not confirm")
	found := confirm(t, f)
	named, heirs := 0, 0
	for _, x := range found.Fallen {
		switch {
		case x.With == "out" && x.Direct == nil:
			heirs++
		case x.Direct != nil && x.Direct.Worker == "worker-4" && x.Build != "":
			signedBy(t, f, x.Direct)
			if x.Command[2] == "cat in in >out" { // the copy was forged too
				heirs++
			} else {
				named++
			}
		default:
			t.Errorf("%+v fell", x)
		}
	}
	if named != len(forged) || heirs > 1 || heirs == 0 != refused {
		t.Errorf("%d answers were forged, and a copy was refused: %v; named are %+v", len(forged), refused, found.Fallen)
	}
	if again, err := r.copy(t.Context(), forged[0].out()); err != nil || !strings.Contains(again.Status.GetMessage(), "did not confirm") && !again.CachedResult {
		t.Errorf("an action builds on a refuted answer: %v %v", err, again)
	}
	if text := f.Cli(client.ExitFailed, "confirm", "--key", filepath.Join(f.Dir, "keys", "local")); !strings.Contains(text, "worker-4 gave Bazel a result that this build does not have") {
		t.Errorf("gavel confirm says %s", text)
	}
	if a := refutes(t, f, "worker-4", forged[0].out().Hash); len(a.Answer) == 0 {
		t.Error("the evidence lacks the worker's signature")
	}
	for _, o := range copied.GetResult().GetOutputFiles() {
		f.Inquirer("local", 0).Producer(o.Digest.Hash) // it waits until the copy has settled
		if _, listed := f.Recalled("--worker", "worker-4")[o.Digest.Hash]; !listed {
			t.Error("the recall of worker-4 lacks the copy of its answer")
		}
	}
	for i := range 5 {
		if more := r.round(t, -1-i); len(more) > 0 { // misled has used the positive rounds
			t.Fatal("worker-4 is asked again")
		}
	}
	if shift := outvoted(t, f); shift.Verdict != "agreed" {
		t.Errorf("the shift is %+v", shift)
	}
}

// signedBy checks that the named worker has signed an answer.
func signedBy(t *testing.T, f *farmtest.Farm, a *client.DirectAnswer) {
	t.Helper()
	var c struct {
		Key string `json:"key_file"`
	}
	farmtest.ReadJSON(t, filepath.Join(f.Dir, a.Worker, a.Worker+".json"), &c)
	if !filepath.IsAbs(c.Key) {
		c.Key = filepath.Join(f.Dir, a.Worker, c.Key)
	}
	key, err := keys.Load(t.Context(), c.Key)
	if err != nil {
		t.Fatal(err)
	}
	raw := func(text string) []byte {
		b, err := hex.DecodeString(text)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	farm, err := client.ConnectKey(t.Context(), f.Dir, filepath.Join(f.Dir, "keys", "local"))
	if err != nil {
		t.Fatal(err)
	}
	defer farm.Close()
	signed := api.DirectAnswerBytes(farm.Cluster(), [32]byte(raw(a.WorkerID)), [32]byte(raw(a.Action)), [32]byte(raw(a.Manifest)))
	if err := wire.VerifySignature(key.Public, signed, raw(a.Signature)); err != nil {
		t.Errorf("%+v: %v", a, err)
	}
}

var keep = flag.String("keep", "", "write the farm whose coordinator was killed to this `FILE`, a .tar.xz for testdata/released/direct")

// A coordinator dies right after an answer. gavel confirm says so, and after the next start the answer is checked,
// even without --direct.
func TestDirectAnswersOutliveTheirCoordinator(t *testing.T) {
	flags := []string{"--private", "--direct", "--workers", "4", "--coordinators", "3", "--misbehave", "4=mislead"}
	if *keep != "" {
		flags = append(flags, "--listen", "127.0.0.1:8620") // no other test has these ports
	}
	f := farmtest.New(t, flags...)
	forged := dial(t, f.File().Endpoints[0]).misled(t)
	f.Kill("coordinator-1")
	code, _, stderr := farmtest.Call(t.Context(), "confirm", "--farm", f.Dir, "--key", filepath.Join(f.Dir, "keys", "local"))
	if code == client.ExitDone || !strings.Contains(stderr, "coordinator-1 did not report which of its direct answers were confirmed") {
		t.Errorf("gavel confirm ends with %d: %s", code, stderr)
	}
	f.Stop()
	if *keep != "" {
		if out, err := exec.Command("tar", "--numeric-owner", "-cJf", *keep, "-C", filepath.Dir(f.Dir), "farm").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	f.StartWith("--direct=false")
	if found := confirm(t, f); len(found.Fallen) != len(forged) || found.Fallen[0].Direct.Worker != "worker-4" || found.Fallen[0].Build == "" {
		t.Errorf("%d answers were forged; named are %+v", len(forged), found.Fallen)
	}
}

// A farm that an earlier release left with direct answers and no verdicts about them has them built.
func TestReleasedDirectAnswersAreConfirmed(t *testing.T) {
	archives, err := filepath.Glob(filepath.Join(farmtest.Root(t), "testdata", "released", "direct", "*.tar.xz"))
	if err != nil || len(archives) == 0 {
		t.Fatalf("no farm with direct answers (%v)", err)
	}
	for _, archive := range archives {
		f := farmtest.Unpack(t, archive)
		found := confirm(t, f, "--since", "1000h")
		if len(found.Fallen) == 0 || found.Fallen[0].Direct.Worker != "worker-4" || found.Fallen[0].Build == "" {
			t.Errorf("%s: named are %+v, want the answer of worker-4", archive, found.Fallen)
		}
		f.Audits()
		f.Stop()
	}
}
