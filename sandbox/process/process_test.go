package process

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/sandboxtest"
	"gavel/internal/testkit/threadtest"
	"gavel/sandbox"
	"gavel/sandbox/proc"
)

func TestMain(m *testing.M) {
	threadtest.MaybeReport()
	MaybeInit()
	os.Exit(m.Run())
}

func newRunner(t testing.TB) *Runner {
	t.Helper()
	machineneeds.Landlock(t)
	r, err := New(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	})
	return r
}

// script runs a shell script with arguments, and returns its result and its log.
func script(t *testing.T, r *Runner, limits sandbox.Limits, text string, args ...string) (sandbox.Result, string) {
	t.Helper()
	var log strings.Builder
	res, err := r.Run(t.Context(), sandbox.Spec{
		Root: sandbox.HostRoot, Argv: append([]string{"sh", "-c", text, "sh"}, args...), Env: []string{"DEPS=file:///build/deps"},
		InputDir: t.TempDir(), OutputDir: t.TempDir(), Log: &log, Limits: limits,
	})
	if err != nil {
		t.Fatal(err)
	}
	return res, log.String()
}

func TestContract(t *testing.T) {
	var r *Runner
	sandboxtest.Contract(t, sandboxtest.Config{
		New:  func(t testing.TB) sandbox.Runner { r = newRunner(t); return r },
		Root: sandbox.HostRoot, ForeignRoot: "sha256:" + strings.Repeat("0", 64), ForeignRootSays: `the sandbox "process" has no images`,
		// These ask for namespaces or cgroups. The tests below check what stands in their place.
		Lacks: []string{
			"isolation", "variation", "yielding", "inputs/seen", "inputs/not shared between runs", "lifetime/zombies",
			"environment/variables", "environment/user", "environment/host name", "environment/shared memory", "environment/directory",
			"environment/temporaries", "environment/working directory", "environment/date of the build directory", "environment/same twice",
			"limits/processes", "limits/fork bomb", "limits/disk of /build", "limits/disk of /tmp", "limits/on disk",
		},
		Leftovers: func(testing.TB) []string { return r.directories() },
	})
}

func TestACommandHasItsOwnDirectoriesAndEnvironment(t *testing.T) {
	t.Setenv("SECRET", "of the worker")
	r := newRunner(t)
	_, log := script(t, r, sandbox.Limits{}, `umask; echo "$SECRET"; test "$DEPS" = "file://$PWD/deps" && test "$HOME" = "$TMPDIR" && mkdir d && : >d/f && mv d/f "$HOME" && ls "$HOME"
		grep -E '^(CapEff|CapPrm|NoNewPrivs)' /proc/self/status`)
	if want := "0022\n\nf\nCapPrm:\t0000000000000000\nCapEff:\t0000000000000000\nNoNewPrivs:\t1\n"; log != want {
		t.Errorf("the log is %q, want %q", log, want)
	}
}

// The command has the worker's user, so only Landlock keeps it from that user's files and processes.
func TestACommandDoesNotReachItsUsersThings(t *testing.T) {
	r := newRunner(t)
	key := filepath.Join(t.TempDir(), "worker.key")
	other := exec.Command("sleep", "1000")
	if err := errors.Join(os.WriteFile(key, []byte("secret"), 0o600), other.Start()); err != nil {
		t.Fatal(err)
	}
	defer other.Wait()
	defer other.Process.Kill()
	attempts := []string{
		`cat "$1"`, `echo x >>"$1"`, `ls "${1%/*}"`, `: >"$1.new"`, `rm "$1"`, `ln "$1" link`, `mv "$1" .`, `ls ..`,
		`cat "/proc/$2/environ"`, `cat "/proc/$2/root$1"`, `cat /proc/$PPID/environ`, `cat /etc/shadow`,
	}
	if r.landlock >= landlockSignals {
		attempts = append(attempts, `kill -0 "$2"`, `kill -0 $PPID`)
	}
	for _, attempt := range attempts {
		if res, log := script(t, r, sandbox.Limits{}, attempt, key, fmt.Sprint(other.Process.Pid)); res.Status != sandbox.Exited || res.ExitCode == 0 || res.ExitCode >= sandbox.ExitNotExecutable {
			t.Errorf("%s: %+v\n%s", attempt, res, log)
		}
	}
	if b, err := os.ReadFile(key); string(b) != "secret" {
		t.Errorf("the key is %q: %v", b, err)
	}
}

func TestALimitIsNamedOnlyIfItWasReached(t *testing.T) {
	r := newRunner(t)
	for name, c := range map[string]struct {
		limits       sandbox.Limits
		script, want string
	}{
		"processes at once":      {sandbox.Limits{Pids: 20}, "i=0; while [ $i -lt 40 ]; do sleep 1000 & i=$((i+1)); done; wait", "reached its limit of 20 processes"},
		"the launcher's threads": {sandbox.Limits{Pids: 1}, "exec sleep 0.3", ""},
		"one after the other":    {sandbox.Limits{Pids: 20}, "i=0; while [ $i -lt 100 ]; do (:); i=$((i+1)); done; exit 1", ""},
		"disk, and waiting":      {sandbox.Limits{DiskBytes: 1 << 20}, `head -c 2000000 /dev/urandom >"$TMPDIR/f"; sleep 1000`, "reached its disk limit"},
		"disk, and quick":        {sandbox.Limits{DiskBytes: 1 << 20}, "head -c 2000000 /dev/urandom >f", "reached its disk limit"},
		"less disk":              {sandbox.Limits{DiskBytes: 1 << 20}, "head -c 500000 /dev/urandom >f; exit 1", ""},
	} {
		res, log := script(t, r, c.limits, c.script)
		if killed := res.Status == sandbox.Signaled; killed != (c.want != "") || !strings.Contains(res.Detail, c.want) || c.want == "" && res.Detail != "" {
			t.Errorf("%s: %+v, want %q\n%s", name, res, c.want, log)
		}
	}
}

func TestWhatNeedsAFullSandboxIsRefusedByName(t *testing.T) {
	r := newRunner(t)
	for want, s := range map[string]sandbox.Spec{
		"variation": {Variation: sandbox.Variation{Umask: 0o077}}, "network": {Network: true}, "warm directories": {Warm: &sandbox.Warm{}},
	} {
		s.Root, s.Argv, s.InputDir, s.OutputDir = sandbox.HostRoot, []string{"true"}, t.TempDir(), t.TempDir()
		if _, err := r.Run(t.Context(), s); !errors.Is(err, sandbox.ErrRefused) || !strings.Contains(err.Error(), "has no "+want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

func TestVariablesNameTheRealDirectories(t *testing.T) {
	got := environment(sandbox.Spec{Env: []string{"HOME=/tmp", "TZ=GMT", "LIB=/build/lib"}}, "/build/tmp/1/build", "/build/tmp/1/tmp")
	for _, want := range []string{"HOME=/build/tmp/1/tmp", "TMPDIR=/build/tmp/1/tmp", "TZ=GMT", "LIB=/build/tmp/1/build/lib"} {
		if !slices.Contains(got, want) {
			t.Errorf("%q lacks %s", got, want)
		}
	}
}

// awaited is a log that says when it gets its first line.
type awaited chan struct{}

func (a awaited) Write(p []byte) (int, error) { close(a); return len(p), nil }

// A user may end all of gavel's processes by name. The command must end too, and its end is no result.
func TestASignalToTheSupervisorEndsTheCommand(t *testing.T) {
	r, printed := newRunner(t), make(awaited)
	var below []proc.Process
	_, err := r.Run(t.Context(), sandbox.Spec{
		Root: sandbox.HostRoot, Argv: []string{"sh", "-c", "sleep 1000 & echo; wait"}, InputDir: t.TempDir(), OutputDir: t.TempDir(), Log: printed,
		Started: func(supervisor int) {
			<-printed
			below = proc.Descendants(supervisor)
			_ = unix.Kill(supervisor, unix.SIGTERM)
		},
	})
	if !errors.Is(err, sandbox.ErrUnavailable) || len(below) != 2 {
		t.Errorf("with %d processes: %v", len(below), err)
	}
	for _, p := range below {
		if unix.Kill(p.ID, 0) != unix.ESRCH {
			t.Errorf("process %d lives on", p.ID)
		}
	}
}
