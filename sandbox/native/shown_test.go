package native

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"gavel/sandbox"
)

func runShell(t *testing.T, r *Runner, script string, change func(*sandbox.Spec)) string {
	t.Helper()
	var log bytes.Buffer
	s := sandbox.Spec{Root: sandbox.HostRoot, Argv: []string{"/bin/sh", "-c", script}, InputDir: t.TempDir(), OutputDir: t.TempDir(), Log: &log}
	change(&s)
	res, err := r.Run(context.Background(), s)
	if err != nil || res.Status != sandbox.Exited {
		t.Fatalf("%+v %v\n%s", res, err, log.String())
	}
	return log.String()
}

// interfaces cuts the names out of /proc/net/dev.
func interfaces(dev string) []string {
	var names []string
	for line := range strings.Lines(dev) {
		if name, _, ok := strings.Cut(line, ":"); ok {
			names = append(names, strings.TrimSpace(name))
		}
	}
	return names
}

func TestNetworkIsTheMachinesWhenAskedFor(t *testing.T) {
	r := newRunner(t)
	machine, err := os.ReadFile("/proc/net/dev")
	if err != nil {
		t.Fatal(err)
	}
	got := runShell(t, r, "cat /proc/net/dev", func(s *sandbox.Spec) { s.Network = true })
	if a, b := strings.Join(interfaces(got), " "), strings.Join(interfaces(string(machine)), " "); a != b {
		t.Errorf("sees interfaces %s, the machine has %s", a, b)
	}
	names, err := os.ReadFile("/etc/resolv.conf")
	if err != nil {
		names = nil // a machine without has an empty one inside
	}
	if got := runShell(t, r, "cat /etc/resolv.conf", func(s *sandbox.Spec) { s.Network = true }); got != string(names) {
		t.Errorf("resolv.conf is %q", got)
	}
	if got := runShell(t, r, "cat /etc/resolv.conf", func(*sandbox.Spec) {}); got != "" {
		t.Errorf("without network resolv.conf is %q", got)
	}
}

func TestGorootElsewhereIsShownAtAFixedPlace(t *testing.T) {
	root := t.TempDir()
	if err := os.Mkdir(filepath.Join(root, "bin"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(root, "bin", "gotool"), []byte("#!/bin/sh\necho $0; touch $0 2>/dev/null || echo read-only\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	r := newRunner(t)
	r.goroot = goroot{outside: root, inside: shownGoroot}
	if got := runShell(t, r, "gotool", func(*sandbox.Spec) {}); got != "/opt/go/bin/gotool\nread-only\n" {
		t.Errorf("log %q", got)
	}
}

// A seller was slashed for a tar of /etc/passwd, which had the time at which its worker had started.
func TestEtcHasFixedTimes(t *testing.T) {
	got := runShell(t, newRunner(t), "stat -c %Y /etc /etc/passwd /etc/os-release /etc/ld.so.cache", func(*sandbox.Spec) {})
	if got != strings.Repeat("315705600\n", 4) {
		t.Errorf("log %q", got)
	}
}

func TestEtcIsFiltered(t *testing.T) {
	r := newRunner(t)
	got := runShell(t, r, "cat /etc/passwd /etc/hostname; for f in shadow machine-id ssh sudoers; do test -e /etc/$f && echo $f; done; true", func(*sandbox.Spec) {})
	if got != etcWritten["passwd"]+"gavel\n" {
		t.Errorf("log %q", got)
	}
}

// A result does not show the CPU limit, but the command's own accounting does.
func TestCPULimitSlowsDown(t *testing.T) {
	r := newRunner(t)
	if r.cgroups == nil {
		t.Log("without cgroups CPU is not bounded, as the runner's notes say")
		return
	}
	var log bytes.Buffer
	s := sandbox.Spec{Root: sandbox.HostRoot, Argv: []string{"/bin/sh", "-c", "i=0; while [ $i -lt 100000 ]; do i=$((i+1)); done; times"},
		InputDir: t.TempDir(), OutputDir: t.TempDir(), Log: &log, Limits: sandbox.Limits{CPUMillis: 100}}
	res, err := r.Run(context.Background(), s)
	if err != nil || res.Status != sandbox.Exited {
		t.Fatalf("%+v %v", res, err)
	}
	// Its own processor time is the same however busy the machine is: "0m0.08s 0m0.00s".
	user, _, _ := strings.Cut(log.String(), " ")
	used, err := time.ParseDuration(user)
	if err != nil || used <= 0 {
		t.Fatalf("the shell says that it used %q: %v", log.String(), err)
	}
	if took := time.Duration(res.RunNanos); took < 5*used {
		t.Errorf("with a tenth of a CPU %v of processor time took %v", used, took)
	}
}

// Earlier, if a worker was started by a shell with open descriptors, commands inherited
// these. If one was a directory, they could reach the whole machine.
func TestDescriptorsOfTheWorkerStayOutside(t *testing.T) {
	fd, err := unix.Open("/", unix.O_RDONLY|unix.O_DIRECTORY, 0) // inherited by whatever this process starts
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	if got := runShell(t, newRunner(t), "ls /proc/self/fd | tr '\\n' ' '", func(*sandbox.Spec) {}); got != "0 1 2 3 " {
		t.Errorf("a command starts with descriptors %s(3 is ls's own)", got)
	}
}
