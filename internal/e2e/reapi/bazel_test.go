package reapi

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
)

// workspace is a copy of testdata/bazel, with Bazel's own files apart from it.
type workspace struct {
	t         *testing.T
	dir, home string
	rules     int
}

func newWorkspace(t *testing.T, rules int) *workspace {
	t.Helper()
	machineneeds.Programs(t, "bazel")
	w := &workspace{t: t, dir: t.TempDir(), rules: rules}
	var err error
	if w.home, err = os.MkdirTemp("", "bazel-"); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(w.dir, os.DirFS(filepath.Join(farmtest.Root(t), "testdata", "bazel"))); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(w.dir, "size.bzl"), fmt.Appendf(nil, "RULES = %d\n", rules), 0o644); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		w.bazel("shutdown")
		// Bazel takes the right to write away from its directories.
		if out, err := exec.Command("sh", "-c", `chmod -R u+w "$1" && rm -rf "$1"`, "sh", w.home).CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
	})
	return w
}

// bazel runs a command and returns what it says.
func (w *workspace) bazel(args ...string) string {
	w.t.Helper()
	c := w.command(args...)
	out, err := c.CombinedOutput()
	if err != nil {
		w.t.Fatalf("bazel %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

func (w *workspace) command(args ...string) *exec.Cmd {
	c := exec.Command("bazel", append([]string{"--output_user_root=" + w.home}, args...)...)
	c.Dir = w.dir
	return c
}

func (w *workspace) file(name string) string {
	w.t.Helper()
	raw, err := os.ReadFile(filepath.Join(w.dir, "bazel-bin", name))
	if err != nil {
		w.t.Fatal(err)
	}
	return string(raw)
}

// right checks all that was built.
func (w *workspace) right() {
	w.t.Helper()
	if got := w.file("said.txt"); got != "42\n" {
		w.t.Errorf("the C++ program says %q", got)
	}
	for i := range w.rules {
		if got, want := w.file(fmt.Sprintf("d%d/out.txt", i)), fmt.Sprintf("input\n%d\n", i); got != want {
			w.t.Errorf("output %d is %q", i, got)
		}
	}
}

// A plain Bazel builds on the machine of a private farm, and notices neither that the leader dies
// nor a worker. The second time everything is cached.
func TestPrivateFarm(t *testing.T) {
	f := farmtest.New(t, "--private", "--workers", "4", "--coordinators", "3", "--restart")
	w := newWorkspace(t, longtest.Runs(490, 40))
	address := f.File().Endpoints[0]
	// Bazel waits some seconds by default, in which a busy machine may not start a coordinator.
	build := w.command("build", "--jobs=50", "--remote_retries=20", "--remote_executor=grpc://"+address, "//...")
	var said farmtest.SyncBuffer
	build.Stdout, build.Stderr = &said, &said
	if err := build.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- build.Wait() }()
	for !strings.Contains(said.String(), " actions, ") { // a busy machine takes minutes for Bazel's own start
		select {
		case err := <-ended:
			t.Fatalf("Bazel ended before anything was built: %v\n%s", err, said.String())
		case <-time.After(100 * time.Millisecond):
		}
	}
	leader, spoken := f.Leader(), f.File().Nodes[0].Name // to the second Bazel speaks
	f.Kill(leader)
	if spoken != leader {
		f.Kill(spoken)
	}
	f.Kill("worker-2")
	if err := <-ended; err != nil {
		t.Fatalf("while %s, %s and a worker died: %v\n%s", leader, spoken, err, said.String())
	}
	w.right()
	w.bazel("clean")
	web := logInWith(t, f) // the owner's plain login
	again := web.build(w, address, "//...")
	web.shows(again, "passed .* Cache hits "+counted(again, "remote cache hit")+" 100% Built 0 ")
	logIn(t, f, "requester").shows(again, "has no such invocation")
	if !strings.Contains(again, "remote cache hit") || strings.Contains(again, " remote.") {
		t.Errorf("the second build was not all cached:\n%s", again)
	}
	w.right()
	web.shows(web.build(w, address, "//:clock"), "Do not reproduce 1 .* How [^ ]*clock")
	code, out, stderr := farmtest.Call(t.Context(), "flaky", "--farm", f.Dir, "--key", filepath.Join(f.Dir, "keys", "local"))
	if code != client.ExitFailed || !strings.Contains(out, "clock.txt: timestamp") {
		t.Errorf("gavel flaky: %d %s%s", code, out, stderr)
	}
	for _, c := range []struct{ name, command, says string }{
		{"leak", "build", "is a symlink to \"/etc/hostname\""},
		{"hungry", "build", "gavel: killed at its memory limit of 64000000 bytes"},
		{"slow", "test", "TIMEOUT"},
	} {
		out, err := w.command(c.command, "--test_timeout=2", "--remote_executor=grpc://"+address, "//:"+c.name).CombinedOutput()
		if err == nil || !strings.Contains(string(out), c.says) {
			t.Errorf("//:%s ended with %v and does not say %q:\n%s", c.name, err, c.says, out)
		}
		if c.command == "build" {
			web.shows(string(out), "Failed 1 ")
		}
	}
}

// In a pool with prices Bazel builds through a proxy and with tokens, and the audit agrees.
func TestInAMarket(t *testing.T) {
	longtest.Long(t)
	f, w := farmtest.New(t), newWorkspace(t, 4)
	proxyInAMarket(t, f, w)
	tokensInAMarket(t, f, w)
	farmtest.CheckAudit(t, f, 3) // the tokens name a budget, so their builds are auctioned; the proxy's, at a rate, came before
}

// A proxy signs for Bazel, and the account pays. A test runs there too.
func proxyInAMarket(t *testing.T, f *farmtest.Farm, w *workspace) {
	before := f.Account("requester")
	proxy := farmtest.Play(t.Context(), "proxy", "--farm", f.Dir, "--listen", "127.0.0.1:0", "--total", "1000")
	out, err := proxy.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	var said bytes.Buffer
	proxy.Stderr = &said
	if err := proxy.Start(); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	address, ok := strings.CutPrefix(strings.TrimSpace(line), "ready ")
	if err != nil || !ok {
		t.Fatalf("gavel proxy printed %q: %v", line, err)
	}
	web := logIn(t, f, "requester")
	printed := web.build(w, address, "//...")
	web.shows(printed, "passed .* Built "+counted(printed, "remote")+" Failed 0 .* Slowest Action Ran")
	w.right()
	w.bazel("test", "--remote_executor=grpc://"+address, "//:t")
	if log := must(os.ReadFile(filepath.Join(w.dir, "bazel-testlogs", "t", "test.log")))(t); !bytes.Contains(log, []byte("Executing tests from //:t\n")) {
		t.Errorf("the test's log is %q", log)
	}
	if err := proxy.Process.Signal(syscall.SIGTERM); err != nil {
		t.Error(err)
	}
	if err := proxy.Wait(); err != nil {
		t.Errorf("gavel proxy ended with %v: %s", err, &said)
	}
	farmtest.Eventually(t, func() bool {
		for _, a := range f.Conserved().Accounts {
			if a.Role == "escrow" || a.Held != 0 {
				return false
			}
		}
		return true
	}, "the last builds settle")
	if after := f.Account("requester"); after.Available >= before.Available || after.Held != 0 {
		t.Errorf("the requester had %+v and has %+v", before, after)
	}
}
