package native

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
	"gavel/sandbox"
	"gavel/sandbox/timerslack"
)

// accountShell runs a script for an account and returns its output and its Result.
func accountShell(t testing.TB, r *Runner, account, script string, change ...func(*sandbox.Spec)) (string, sandbox.Result) {
	t.Helper()
	var log bytes.Buffer
	s := sandbox.Spec{Root: sandbox.HostRoot, Argv: []string{"/bin/sh", "-c", script}, InputDir: t.TempDir(), OutputDir: t.TempDir(), Log: &log, Account: account}
	for _, f := range change {
		f(&s)
	}
	res, err := r.Run(context.Background(), s)
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, log.String())
	}
	return log.String(), res
}

// box shows which box a command runs in.
const inBox = "readlink /proc/self/ns/ipc"

func needKept(t testing.TB, r *Runner) bool {
	t.Helper()
	kept := r.mayKeepBox(sandbox.Spec{Account: "a", Root: sandbox.HostRoot})
	if !kept {
		t.Log("this worker keeps no boxes, because it is not root or has no cgroups")
	}
	return kept
}

func TestCommandsOfAnAccountShareABox(t *testing.T) {
	r := newRunner(t)
	if !needKept(t, r) {
		return
	}
	first, _ := accountShell(t, r, "a", inBox)
	if again, _ := accountShell(t, r, "a", inBox); again != first {
		t.Errorf("the next command ran in %s, not in %s", again, first)
	}
	for name, got := range map[string]string{
		"another account": func() string { s, _ := accountShell(t, r, "b", inBox); return s }(),
		"no account":      func() string { s, _ := accountShell(t, r, "", inBox); return s }(),
		"another limit": func() string {
			s, _ := accountShell(t, r, "a", inBox, func(s *sandbox.Spec) { s.Limits.MemoryBytes = 100 << 20 })
			return s
		}(),
	} {
		if got == first {
			t.Errorf("%s: the same box", name)
		}
	}
}

// What a command leaves must not be there for the next one, whether it is cleared or costs a
// new box.
func TestNothingIsLeftForTheNextCommand(t *testing.T) {
	longtest.Slow(t)
	r := newRunner(t)
	for _, c := range []struct{ leave, find, want string }{
		{"echo x >/tmp/x; echo x >/build/x; echo x >/dev/shm/x", "ls -A /tmp /build /dev/shm | tr -d '\n'", "/build:/dev/shm:/tmp:"},
		{"chmod 700 /tmp /dev/shm 2>/dev/null; umask 077; ulimit -n 10; cd /", "umask; ulimit -n; pwd; stat -c %a /tmp", "0022\n16384\n/build\n1777\n"},
		{"sleep 1000 & setsid sleep 1000 & (setsid sh -c 'trap \"\" TERM HUP; sleep 1000' &)", "set /proc/[0-9]*; echo $#", "2\n"},
		{"ipcmk -M 100 >/dev/null; ipcmk -Q >/dev/null; ipcmk -S 1 >/dev/null", "ipcs | grep -c 0x; ipcmk -M 100", "0\nShared memory id: 0\n"},
		{"for i in 1 2 3; do true & done; wait", "echo $$", "100\n"},
		{"kill -9 -1", "echo $$; true & echo $!; true & echo $!", "100\n101\n102\n"},
		{"yes | head -c 30m | sort >/dev/null", "echo $$; true & echo $!; true & echo $!", "100\n101\n102\n"},
	} {
		accountShell(t, r, "a", c.leave)
		if got, _ := accountShell(t, r, "a", c.find); got != c.want {
			t.Errorf("after %s: %s says %q, want %q", c.leave, c.find, got, c.want)
		}
	}
}

// Whatever happens to a box, the account's next command runs.
func TestABoxThatEndedIsReplaced(t *testing.T) {
	r := newRunner(t)
	if !needKept(t, r) {
		return
	}
	for what, end := range map[string]func(){
		"its time limit": func() {
			if _, res := accountShell(t, r, "a", "sleep 1000", func(s *sandbox.Spec) { s.Limits.TimeMillis = 100 }); res.Status != sandbox.Timeout {
				t.Errorf("%+v", res)
			}
		},
		"its memory limit": func() {
			hungry := func(s *sandbox.Spec) { s.Limits.MemoryBytes = 64 << 20 }
			if _, res := accountShell(t, r, "a", "head -c 200m /dev/zero >/tmp/x", hungry); res.Status != sandbox.OOM {
				t.Errorf("%+v", res)
			}
			if _, res := accountShell(t, r, "a", "true", hungry); res.Status != sandbox.Exited {
				t.Errorf("the next: %+v", res)
			}
		},
		"a killed spawner": func() { killSpawner(t, r) },
		"a killed box": func() {
			for _, c := range r.kept {
				c.kill()
				c.awaitDeath()
				c.killed = false // as if another program had done it
			}
		},
	} {
		accountShell(t, r, "a", "true")
		end()
		if got, res := accountShell(t, r, "a", "echo ok"); got != "ok\n" || res.ExitCode != 0 {
			t.Errorf("after %s: %q %+v", what, got, res)
		}
	}
}

// A command's outputs are read after its box may have begun the next one.
func TestOutputsOfManyCommandsAtOnce(t *testing.T) {
	longtest.Slow(t)
	r := newRunner(t)
	failed := make(chan error, 4)
	for worker := range 4 {
		go func() {
			for n := range 25 {
				out, in := t.TempDir(), t.TempDir()
				want := fmt.Sprintf("%d %d\n", worker, n)
				s := sandbox.Spec{Root: sandbox.HostRoot, Argv: []string{"/bin/sh", "-c", "test ! -e out && cat in >out"}, InputDir: in, OutputDir: out, Outputs: []string{"out"}, Account: "a"}
				err := os.WriteFile(in+"/in", []byte(want), 0o644)
				if err == nil {
					var res sandbox.Result
					if res, err = r.Run(context.Background(), s); err == nil && (res.Status != sandbox.Exited || res.ExitCode != 0) {
						err = fmt.Errorf("%+v", res)
					}
				}
				if err == nil {
					var got []byte
					if got, err = os.ReadFile(out + "/out"); err == nil && string(got) != want {
						err = fmt.Errorf("%q instead of %q", got, want)
					}
				}
				if err != nil {
					failed <- err
					return
				}
			}
			failed <- nil
		}()
	}
	for range 4 {
		if err := <-failed; err != nil {
			t.Error(err)
		}
	}
}

func TestKeptBoxesEndWithTheirRunner(t *testing.T) {
	r := openRunner(t, Config{ScratchDir: t.TempDir()})
	accountShell(t, r, "a", "true")
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	var left string
	for range 50 { // a spawner that is killed takes a moment on a busy machine
		out, err := exec.Command("ps", "-eo", "ppid=,args=").Output()
		if err != nil {
			t.Fatal(err)
		}
		left = ""
		for line := range strings.Lines(string(out)) {
			if strings.Fields(line)[0] == fmt.Sprint(os.Getpid()) && strings.Contains(line, "gavel-") {
				left += line
			}
		}
		if left == "" {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	t.Errorf("left: %s", left)
}

// The first process is root inside, but what a command may execute is decided by its own user.
func TestProgramsAreFoundWithTheCommandsRights(t *testing.T) {
	r := newRunner(t)
	if !r.ranged {
		t.Log("without root there is one user")
		return
	}
	got, res := accountShell(t, r, "a", "", func(s *sandbox.Spec) {
		for dir, mode := range map[string]os.FileMode{"first": 0o700, "second": 0o755} {
			if err := os.Mkdir(s.InputDir+"/"+dir, 0o755); err != nil {
				t.Fatal(err)
			}
			tool := s.InputDir + "/" + dir + "/tool"
			if err := os.WriteFile(tool, []byte("#!/bin/sh\necho "+dir+"\n"), mode); err != nil {
				t.Fatal(err)
			}
			if err := os.Chown(tool, IDBase, IDBase); err != nil {
				t.Fatal(err)
			}
		}
		s.Argv, s.Env = []string{"tool"}, []string{"PATH=/build/first:/build/second:/usr/bin:/bin"}
	})
	if got != "second\n" || res.ExitCode != 0 {
		t.Errorf("%q %+v", got, res)
	}
}

func TestStandardInputIsEmptyAndReadOnly(t *testing.T) {
	if got, _ := accountShell(t, newRunner(t), "a", "wc -c; echo x >&0 || echo read-only"); !strings.HasPrefix(got, "0\n") || !strings.HasSuffix(got, "read-only\n") {
		t.Errorf("%q", got)
	}
}

// The first process's own memory counts against the command's limit, so it must not grow.
func TestLongCommandsDoNotFillTheBox(t *testing.T) {
	longtest.Slow(t)
	r := newRunner(t)
	long := strings.Repeat("x", 100_000)
	for range 60 {
		_, res := accountShell(t, r, "a", "", func(s *sandbox.Spec) {
			s.Argv, s.Limits.MemoryBytes = []string{"true", long, long, long, long, long, long, long, long, long, long}, 64<<20
		})
		if res.Status != sandbox.Exited {
			t.Fatalf("%+v", res)
		}
	}
}

// Workers sleep less exactly than other programs, and what they start would do so, too.
func TestCommandsHaveTheUsualTimerSlack(t *testing.T) {
	machineneeds.Namespaces(t)
	if os.Getuid() == 0 {
		if err := timerslack.All(timerslack.Node); err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := timerslack.All(timerslack.Usual); err != nil {
				t.Error(err)
			}
		}()
	}
	r := newRunner(t)
	for _, account := range []string{"a", "a", ""} {
		if got, _ := accountShell(t, r, account, "cat /proc/self/timerslack_ns"); got != "50000\n" {
			t.Errorf("a command of account %q has %s", account, got)
		}
	}
}

// A box serves commands with one pipe and with two, and none after a grace.
func TestStreamsInAKeptBox(t *testing.T) {
	r := newRunner(t)
	if !needKept(t, r) {
		return
	}
	first, _ := accountShell(t, r, "a", inBox)
	for _, word := range []string{"one", "two"} {
		var stdout, stderr bytes.Buffer
		accountShell(t, r, "a", inBox+"; echo "+word+" >&2", func(s *sandbox.Spec) { s.Stdout, s.Stderr = &stdout, &stderr })
		if stdout.String() != first || stderr.String() != word+"\n" {
			t.Errorf("standard output %q, want %q; standard error %q", &stdout, first, &stderr)
		}
	}
	_, res := accountShell(t, r, "a", "exec sleep 1000", func(s *sandbox.Spec) { s.Limits.TimeMillis, s.Grace = 50, time.Second })
	if _, next := accountShell(t, r, "a", "exit 3"); res.Status != sandbox.Timeout || next.ExitCode != 3 {
		t.Errorf("%+v, then %+v", res, next)
	}
}

func TestALimitIsNamedOnlyToTheCommandThatReachedIt(t *testing.T) {
	r := newRunner(t)
	few := func(s *sandbox.Spec) { s.Limits.Pids = 5 }
	const many = "for i in $(seq 50); do sleep 100 & done"
	for i, script := range []string{many, "exit 1", many} {
		if _, res := accountShell(t, r, "a", script, few); strings.Contains(res.Detail, "limit of 5 processes") != (script == many) {
			t.Errorf("command %d, %s: %q", i, script, res.Detail)
		}
	}
}
