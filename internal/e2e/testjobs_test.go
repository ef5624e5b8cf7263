package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
)

// job runs a script on a farm of the benchmarks' kind, and returns its report.
func (f *benchFarm) job(ctx context.Context, t *testing.B, dir, script string, change func(*client.Order), outputs ...string) *client.Report {
	t.Helper()
	o, err := client.NewOrder(dir, []string{"sh", "-c", script}, outputs...)
	if err != nil {
		t.Fatal(err)
	}
	change(o)
	id, err := f.Submit(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	r, err := f.Wait(ctx, id, nil)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestReportsAndLimits(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--private", "--workers", "3")
	const junit = `echo "<testsuite time='$(date +%N)'><testcase name='a'/><testcase name='b'><failure/></testcase></testsuite>" >junit.xml`
	r := f.Submit(junit+"; echo 1 >out", "--report", "junit.xml", "--report", "absent").Report(client.ExitFailed)
	if r.Verdict != "agreed" || r.Tests == nil || r.Tests.Total != 2 || !slices.Equal(r.Tests.Failing, []string{"b"}) || !slices.Equal(r.MissingReports, []string{"absent"}) {
		t.Errorf("a build with a report: %+v", r)
	}
	if r = f.Submit(junit, "--report", "junit.xml", "--verify", "never").Report(client.ExitFailed); r.Verdict != "unsampled" || !slices.Equal(r.MissingOutputs, []string{"out"}) {
		t.Errorf("a report must not excuse a missing output: %+v", r)
	}
	const writes = "head -c 100M /dev/zero >/tmp/a && head -c 100M /dev/zero >b && ! head -c 100M /dev/zero >c && rm c && echo 1 >out"
	f.Submit(writes, "--memory", "128MiB", "--disk", "220MiB", "--verify", "never").Report(client.ExitDone)
}

// A flaky test passed on the builder and failed on another machine. The run was red, and its only log said PASS.
func TestARedRunShowsTheFailingMachine(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--private", "--workers", "3")
	dir := t.TempDir()
	const suite = `[ $(od -An -N1 -tu1 /dev/urandom) -lt 128 ] && f='<failure/>'
echo "<testsuite><testcase name='queue'>$f</testcase></testsuite>" >junit.xml
[ -z "$f" ] && echo PASS || { echo the queue lost an item; exit 1; }`
	if err := os.WriteFile(filepath.Join(dir, "suite.sh"), []byte(suite), 0o644); err != nil {
		t.Fatal(err)
	}
	for range 60 { // a third of the builds end in this way
		_, text, said := farmtest.Call(t.Context(), "submit", "--farm", f.Dir, "--json", "--download", "--report", "junit.xml", dir, "--", "sh", "suite.sh")
		var r client.Report
		if err := json.Unmarshal([]byte(text), &r); err != nil {
			t.Fatalf("%v: %s%s", err, text, said)
		}
		x := r.FailingRun
		if x == nil || x.Worker == r.Winner && !x.SecondTry {
			continue
		}
		if x.Differences == nil || !slices.Equal(x.Differences.OnlyHere, []string{"queue"}) || !slices.Equal(r.LogEnd, []string{"the queue lost an item"}) {
			t.Errorf("the report is %s", text)
		}
		if written, err := os.ReadFile(filepath.Join(dir, "junit.xml")); !bytes.Contains(written, []byte("<failure/>")) {
			t.Errorf("the project got the report %q, %v", written, err)
		}
		for args, want := range map[string]string{"logs": "lost an item", "status": "lost an item", "diff": ": queue", "logs --run " + r.Winner: "PASS"} {
			_, text, said := farmtest.Call(t.Context(), append(strings.Fields(args), r.Build, "--farm", f.Dir)...)
			if !strings.Contains(text, want) || !strings.Contains(text+said, x.Name()) {
				t.Errorf("gavel %s lacks %q or the name %s: %s%s", args, want, x.Name(), text, said)
			}
		}
		return
	}
	t.Error("no red build has passed on its builder")
}

// A test without rebuilds asked for one validator, which a small pool with prices refuses.
func TestTestJobsOnAPricedFarm(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--workers", "6")
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "in"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	for script, want := range map[string]int{"true": client.ExitDone, "exit 3": client.ExitFailed} {
		code, text, said := farmtest.Call(t.Context(), "submit", "--farm", f.Dir, "--json", "--verify", "never", dir, "--", "sh", "-c", script)
		var r client.Report
		if err := json.Unmarshal([]byte(text), &r); err != nil || code != want || len(r.Validators) > 0 || r.Payment == nil {
			t.Fatalf("%s: exit status %d, want %d, no validator and a paid builder: %s%s", script, code, want, text, said)
		}
		// Nobody else has measured the run, so it is paid for the declared minute.
		f.CheckBuilderPay(&r, "worker-2", 6)
		if l := f.Line(&r, r.Winner); l.PaidMillis != 60_000 || r.Bill.Total != l.Paid+farmtest.AuctioneerFee {
			t.Errorf("%s: the bill is %+v", script, r.Bill)
		}
	}
}

// A job poisons the caches of all workers alike, and a later one those of some.
func TestPoisonedCacheChangesNoColdResult(t *testing.T) {
	t.Parallel()
	for name, wrap := range map[string][]string{"with root": nil, "without root": {"unshare", "--map-user=1000", "--map-group=1000"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			poisonCaches(t, farmtest.NewWrapped(t, wrap, "--coordinators", "1", "--private", "--workers", "3"))
		})
	}
}

func poisonCaches(t *testing.T, f *farmtest.Farm) {
	const compile = "cat /tmp/c/object >out || echo right >out"
	warm := []string{"--warm", "/tmp/c", "--disk", "64MiB"}
	right := f.Submit(compile).Report(client.ExitDone).Outputs[0].Digest
	f.Submit("echo wrong >/tmp/c/object; echo 1 >out", warm...).Report(client.ExitDone)
	if r := f.Submit(compile, warm...).Report(client.ExitDone); !r.WarmOnly || len(r.Warm) != 3 || r.Outputs[0].Digest == right {
		t.Fatalf("the caches were not kept, or the report does not say so: %+v", r)
	}
	if r := f.Submit(compile, "--cache", "--disk", "64MiB").Report(client.ExitDone); len(r.Warm) > 0 || r.Outputs[0].Digest != right {
		t.Errorf("a cold build got a warm result: %+v", r)
	}
	f.Submit("rm /tmp/c/object; echo 1 >out", append(warm, "--verify", "never")...).Report(client.ExitDone)
	if r := f.Submit(compile, warm...).Report(client.ExitDone); len(r.Poisoned) != 2 || r.WarmOnly || r.Outputs[0].Digest != right {
		t.Errorf("two poisoned caches: %+v", r)
	}
	if r := f.Submit(compile, warm...).Report(client.ExitDone); len(r.Poisoned) > 0 || r.Outputs[0].Digest != right {
		t.Errorf("the poisoned caches were not removed: %+v", r)
	}
	f.Audits()
}

// BenchmarkWarmEdit changes a line in one of the 50 packages of a Go program. It compares the processor time of the whole farm
// for each warm run with that of the same command on this machine.
func BenchmarkWarmEdit(b *testing.B) {
	ctx, cancel := context.WithTimeout(b.Context(), 5*benchTimeout)
	defer cancel()
	dir, cache := b.TempDir(), b.TempDir()
	write := func(name, text string) {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			b.Fatal(err)
		}
	}
	edit := func(p, n int) {
		write(fmt.Sprintf("p%d/p.go", p), fmt.Sprintf("package p\n\nimport \"fmt\"\n\nfunc init() { fmt.Println(%d, %d) }\n", p, n))
	}
	main := "package main\n\n"
	for p := range 50 {
		edit(p, 0)
		main += fmt.Sprintf("import _ \"app/p%d\"\n", p)
	}
	write("go.mod", "module app\n\ngo 1.22\n")
	write("main.go", main+"\nfunc main() {}\n")
	const runs = 2 // the builder's and a validator's
	f := startBenchFarm(ctx, b, "--private", "--coordinators", "1", "--workers", strconv.Itoa(runs))
	const script = "CGO_ENABLED=0 GOFLAGS= GOGC= go build -trimpath -o app ."
	edits := 0
	rebuild := func() (local, farm time.Duration) {
		edits++
		edit(7, edits)
		here := exec.CommandContext(ctx, "sh", "-c", script)
		here.Dir, here.Env = dir, append(os.Environ(), "GOCACHE="+cache)
		if out, err := here.CombinedOutput(); err != nil {
			b.Fatalf("%v: %s", err, out)
		}
		want, err := os.ReadFile(filepath.Join(dir, "app"))
		if err := errors.Join(err, os.Remove(filepath.Join(dir, "app"))); err != nil {
			b.Fatal(err)
		}
		before := farmTime(b)
		r := f.job(ctx, b, dir, script, func(o *client.Order) { o.Warm, o.Validators = []string{"~/.cache/go-build"}, runs-1 }, "app")
		if len(r.Warm) != runs || len(r.Outputs) != 1 || r.Outputs[0].Digest != digest.FromBytes(want) {
			b.Fatalf("the run was cold, or its program is not the local one: %+v", r)
		}
		return here.ProcessState.UserTime() + here.ProcessState.SystemTime(), (farmTime(b) - before) / runs
	}
	_, cold := rebuild() // it fills all caches
	var local, farm time.Duration
	for b.Loop() {
		here, there := rebuild()
		local, farm = local+here, farm+there
	}
	b.ReportMetric(cold.Seconds(), "cpu-s/first-run")
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(farm.Seconds()/float64(b.N), "cpu-s/run")
	b.ReportMetric(farm.Seconds()/local.Seconds(), "x-local")
}

// farmTime returns the processor time of all living processes below this one, with that of their ended children.
func farmTime(b *testing.B) time.Duration {
	const tick = 10 * time.Millisecond // USER_HZ
	var total time.Duration
	for queue := []string{"self"}; len(queue) > 0; queue = queue[1:] {
		lists, _ := filepath.Glob("/proc/" + queue[0] + "/task/*/children") // the pattern is well-formed
		for _, list := range lists {
			children, _ := os.ReadFile(list) // a thread may have ended
			queue = append(queue, strings.Fields(string(children))...)
		}
		stat, err := os.ReadFile("/proc/" + queue[0] + "/stat")
		if err != nil || queue[0] == "self" {
			continue
		}
		for _, field := range strings.Fields(string(stat[bytes.LastIndexByte(stat, ')'):]))[12:16] { // utime to cstime
			ticks, err := strconv.Atoi(field)
			if err != nil {
				b.Fatal(err)
			}
			total += time.Duration(ticks) * tick
		}
	}
	return total
}
