// Package farmtest is a kit for tests that need a whole farm: it starts one by playing gavel
// with the test's own binary, submits builds, kills nodes, and checks that the ledger
// balances. Only tests import it. Each farm ends with its test, and a process that outlives it
// fails the test.
package farmtest

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/cmd/gavel/account"
	"gavel/internal/farmdir"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
)

const Honest = "echo building; mkdir -p out/sub && echo hello > out/hello && printf x > out/sub/y && chmod 755 out/hello\n"

// A trial farm gives each worker StartStake, and each account StartCredits in all.
const (
	StartStake   = 5_000_000_000
	StartCredits = 10_000_000_000
)

// Farm is a `gavel up` of its own, played by this test binary.
type Farm struct {
	T    *testing.T
	Dir  string
	args []string
	wrap []string // the program that starts gavel up, its first arguments; empty: none
	Up   *exec.Cmd
	Said *SyncBuffer
}

// FarmTimeout bounds everything that a test waits for. It only ends tests of a farm that hangs: with
// many tests at once, one build in containers that a panel judges has taken over two minutes.
const FarmTimeout = 10 * time.Minute

// New starts a farm on free ports and waits until it is ready. One coordinator is
// enough where a test is not about several: three cost a fifth of a processor at rest.
func New(t *testing.T, args ...string) *Farm {
	t.Helper()
	return NewWrapped(t, nil, args...)
}

// NewWrapped starts a farm through another program, which becomes gavel up.
func NewWrapped(t *testing.T, wrap []string, args ...string) *Farm {
	t.Helper()
	NeedSandbox(t)
	return found(t, wrap, args)
}

// NewAnywhere is New for the one farm of a quick make test. Where namespaces are refused, it has the sandbox process.
func NewAnywhere(t *testing.T, args ...string) *Farm {
	t.Helper()
	return found(t, nil, args)
}

// NeedSandbox begins a test with a farm. Only a test that starts its nodes by itself must call it.
func NeedSandbox(t *testing.T) {
	t.Helper()
	longtest.Slow(t)
	machineneeds.Namespaces(t)
}

func found(t *testing.T, wrap, args []string) *Farm {
	t.Helper()
	f := &Farm{T: t, Dir: filepath.Join(t.TempDir(), "farm"), args: append([]string{"--listen", "127.0.0.1:0"}, args...), wrap: wrap}
	f.Start()
	t.Cleanup(f.end)
	return f
}

// Existing starts the farm that a directory has.
func Existing(t *testing.T, dir string) *Farm {
	t.Helper()
	NeedSandbox(t)
	f := &Farm{T: t, Dir: dir}
	f.Start()
	t.Cleanup(f.end)
	return f
}

// end stops the farm at the end of its test.
func (f *Farm) end() {
	if f.Up != nil {
		f.Stop()
	}
	if f.T.Failed() {
		f.ShowLogs()
	}
}

// StartWith starts a stopped farm with more flags, which later starts keep.
func (f *Farm) StartWith(flags ...string) {
	f.T.Helper()
	f.args = append(f.args, flags...)
	f.Start()
}

func (f *Farm) Start() {
	f.T.Helper()
	f.Up, f.Said = Play(context.Background(), append([]string{"up", "--dir", f.Dir}, f.args...)...), &SyncBuffer{}
	if len(f.wrap) > 0 {
		wrapped := exec.Command(f.wrap[0], slices.Concat(f.wrap[1:], f.Up.Args)...)
		wrapped.Env = f.Up.Env
		f.Up = wrapped
	}
	f.Up.Stderr = f.Said
	out, err := f.Up.StdoutPipe()
	if err == nil {
		err = f.Up.Start()
	}
	if err != nil {
		f.T.Fatal(err)
	}
	tooLong := time.AfterFunc(FarmTimeout, func() { _ = f.Up.Process.Kill() })
	defer tooLong.Stop()
	line, err := bufio.NewReader(out).ReadString('\n')
	address, ok := strings.CutPrefix(strings.TrimSpace(line), "ready ")
	if file := f.File(); !ok || address != file.Endpoints[0] {
		f.T.Fatalf("gavel up printed %q (%v), want ready and the first of %v; it said %s", line, err, file.Endpoints, f.Said)
	}
}

// Stop ends the farm as an operator does; nothing of it may stay behind.
func (f *Farm) Stop() {
	f.T.Helper()
	nodes := f.File().Nodes
	if err := errors.Join(f.Up.Process.Signal(syscall.SIGTERM), f.Up.Wait()); err != nil {
		f.T.Errorf("gavel up ended with %v; it said %s", err, f.Said)
	}
	f.Up = nil
	for _, n := range nodes {
		if err := syscall.Kill(n.PID, 0); !errors.Is(err, syscall.ESRCH) {
			f.T.Errorf("%s outlives gavel up: %v", n.Name, err)
		}
		// A panic, or what the race detector found. A worker that a test started by hand says that it runs.
		words, err := os.ReadFile(filepath.Join(f.Dir, n.Name, "output"))
		for bytes.HasPrefix(words, []byte(n.Name+" is running. ")) {
			_, words, _ = bytes.Cut(words, []byte("\n"))
		}
		if err != nil || len(words) > 0 {
			f.T.Errorf("%s printed %s (%v)", n.Name, words, err)
		}
	}
}

func (f *Farm) File() (file farmdir.File) {
	f.T.Helper()
	raw, err := os.ReadFile(filepath.Join(f.Dir, "farm.json"))
	if err == nil {
		err = json.Unmarshal(raw, &file)
	}
	if err != nil {
		f.T.Fatalf("%v; gavel up said %s", err, f.Said)
	}
	return file
}

// Ask runs a subcommand on the farm in this process and decodes its JSON.
func (f *Farm) Ask(into any, args ...string) {
	f.T.Helper()
	ctx, cancel := context.WithTimeout(f.T.Context(), FarmTimeout)
	defer cancel()
	code, stdout, stderr := Call(ctx, append(args, "--farm", f.Dir, "--json")...)
	if code != client.ExitDone {
		f.T.Fatalf("gavel %s: exit status %d: %s", strings.Join(args, " "), code, stderr)
	}
	if err := json.Unmarshal([]byte(stdout), into); err != nil {
		f.T.Fatalf("gavel %s printed %q: %v", strings.Join(args, " "), stdout, err)
	}
}

// Submission is a build under way, by a process of its own.
type Submission struct {
	T      *testing.T
	Cmd    *exec.Cmd
	Stdout bytes.Buffer
	Stderr *SyncBuffer
	Taken  chan string // the build's id, once the farm has it
}

// Submit begins a build of a shell script; outputs are "out".
func (f *Farm) Submit(script string, flags ...string) *Submission {
	f.T.Helper()
	return f.SubmitFiles(script, nil, flags...)
}

// WonBy has builds made until the cheapest worker that may build wins one: on a busy
// machine its bid may come too late. No cheaper one may ever win.
func (f *Farm) WonBy(name string) *client.Report {
	f.T.Helper()
	for range 5 {
		r := f.Submit(Honest).Report(client.ExitDone)
		if r.Winner == name {
			return r
		}
		if r.Winner < name {
			f.T.Fatalf("%s won, which must not build: %+v", r.Winner, r)
		}
	}
	f.T.Fatalf("%s never won", name)
	return nil
}

// SubmitFiles begins a build of a shell script with other files beside it.
func (f *Farm) SubmitFiles(script string, files map[string]string, flags ...string) *Submission {
	f.T.Helper()
	project := f.T.TempDir()
	write := func(name, content string) {
		f.T.Helper()
		path := filepath.Join(project, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644)); err != nil {
			f.T.Fatal(err)
		}
	}
	write("build.sh", script)
	for name, content := range files {
		write(name, content)
	}
	ctx, cancel := context.WithTimeout(context.Background(), FarmTimeout)
	f.T.Cleanup(cancel)
	args := append([]string{"submit", "--json", "--output", "out"}, flags...)
	if !slices.Contains(flags, "--farm") {
		args = append(args, "--farm", f.Dir)
	}
	s := &Submission{T: f.T, Cmd: Play(ctx, append(args, project, "--", "sh", "build.sh")...), Stderr: &SyncBuffer{}, Taken: make(chan string, 1)}
	s.Cmd.Stdout = &s.Stdout
	s.Stderr.OnLine = func(line string) {
		if id, ok := strings.CutPrefix(line, "build "); ok {
			select {
			case s.Taken <- id:
			default: // it was submitted again, and nobody has asked for the first id
			}
		}
	}
	s.Cmd.Stderr = s.Stderr
	if err := s.Cmd.Start(); err != nil {
		f.T.Fatal(err)
	}
	return s
}

// AnyExit is for report where the caller looks at the exit status itself.
const AnyExit = -1

// Report waits for the end, and checks the exit status.
func (s *Submission) Report(code int) *client.Report {
	s.T.Helper()
	_ = s.Cmd.Wait() // its status is looked at below
	if got := s.Cmd.ProcessState.ExitCode(); got != code && code != AnyExit {
		s.T.Fatalf("gavel submit: exit status %d, want %d: %s%s", got, code, &s.Stdout, s.Stderr)
	}
	r := new(client.Report)
	if err := json.Unmarshal(s.Stdout.Bytes(), r); err != nil {
		s.T.Fatalf("gavel submit printed %q: %v", &s.Stdout, err)
	}
	return r
}

// Balanced checks the invariant, and that no escrow is left over. On a new farm the first asks of the rate pool hold
// their bonds for a moment, so it waits while only workers hold something.
func (f *Farm) Balanced() *account.LedgerReport {
	f.T.Helper()
	var r *account.LedgerReport
	Eventually(f.T, func() bool {
		r = f.Conserved()
		return slices.ContainsFunc(r.Accounts, func(a account.AccountReport) bool { return a.Role == "escrow" }) ||
			!slices.ContainsFunc(r.Accounts, func(a account.AccountReport) bool { return a.Role == "worker" && a.Held != 0 })
	}, "the workers' bonds return")
	for _, a := range r.Accounts {
		if a.Role == "escrow" || a.Held != 0 {
			f.T.Errorf("something is still held: %+v", a)
		}
	}
	return r
}

// Conserved checks that all credits are there, held ones included.
func (f *Farm) Conserved() *account.LedgerReport {
	f.T.Helper()
	r := new(account.LedgerReport)
	f.Ask(r, "account")
	if !r.Balanced() {
		f.T.Errorf("the ledger does not balance: %+v", r)
	}
	return r
}

func (f *Farm) ShowLogs() {
	for _, n := range f.File().Nodes {
		for _, name := range []string{"log", "output"} {
			raw, err := os.ReadFile(filepath.Join(f.Dir, n.Name, name))
			if err == nil && len(raw) > 0 {
				f.T.Logf("%s/%s:\n%s", n.Name, name, raw[max(0, len(raw)-4000):])
			}
		}
	}
}

// SyncBuffer is a buffer that a process writes to while a test reads it.
type SyncBuffer struct {
	mu     sync.Mutex
	text   bytes.Buffer // guarded by mu
	line   []byte       // guarded by mu; what came after the last newline
	OnLine func(string)
}

func (b *SyncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.line = append(b.line, p...)
	for b.OnLine != nil {
		line, rest, ok := bytes.Cut(b.line, []byte("\n"))
		if !ok {
			break
		}
		b.OnLine(string(line))
		b.line = rest
	}
	return b.text.Write(p)
}

func (b *SyncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func Eventually(t *testing.T, holds func() bool, format string, args ...any) {
	t.Helper()
	for deadline := time.Now().Add(FarmTimeout); !holds(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf(format+": not in time", args...)
		}
	}
}

func ReadJSON(t *testing.T, path string, into any) {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(raw, into)
	}
	if err != nil {
		t.Fatalf("reading %s: %v", path, err)
	}
}
